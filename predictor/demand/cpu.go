package demand

import (
	"slices"
	"sync"
	"time"
)

// CPUMetric is the edges' metric of their CPU time.
const CPUMetric = "process_cpu_seconds_total"

// CPU time is averaged over up to cpuWindow. It is counted in hundredths of a second, so a short interval says little.
const (
	cpuWindow      = 35 * time.Second
	minCPUInterval = 5 * time.Second
)

// Usage is what some edges carry together.
type Usage struct {
	Edges              int
	Cores, Connections float64
}

// A CPUReader is a Source that reads the edges' CPU time with their connections.
type CPUReader interface {
	// Usage covers the edges that the last Now has read, except those that have just started.
	Usage() (Usage, error)
}

// A reading is the metrics of one edge.
type reading struct {
	at          time.Time
	connections float64
	cpu         float64 // seconds; negative if the edge does not report it
	started     float64 // changes when the edge restarts

	// Negative if the edge does not report them.
	capacity        float64
	connectionCores float64
}

// cpuRates keeps the recent readings of each edge.
type cpuRates struct {
	mu     sync.Mutex
	byPage map[string][]reading // the oldest first
}

func (c *cpuRates) record(readings map[string]reading) {
	c.mu.Lock()
	defer c.mu.Unlock()

	byPage := make(map[string][]reading, len(readings))
	for page, r := range readings {
		// Readings from before a restart of the edge cannot be compared with the new one.
		earlier := slices.DeleteFunc(c.byPage[page], func(e reading) bool { return e.started != r.started || e.cpu > r.cpu })
		for len(earlier) > 1 && r.at.Sub(earlier[0].at) > cpuWindow {
			earlier = earlier[1:]
		}
		byPage[page] = append(earlier, r)
	}
	c.byPage = byPage
}

// Usage implements CPUReader.
func (c *cpuRates) Usage() (u Usage, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for page, readings := range c.byPage {
		first, last := readings[0], readings[len(readings)-1]
		if !(last.cpu >= 0) {
			return Usage{}, errorf(Empty, "edge %s has no %s", page, CPUMetric)
		}
		if interval := last.at.Sub(first.at); interval >= minCPUInterval && first.cpu >= 0 {
			u.Edges++
			u.Cores += (last.cpu - first.cpu) / interval.Seconds()
			u.Connections += last.connections
		}
	}

	u.Cores, err = checkLoad(u.Cores)
	return u, err
}
