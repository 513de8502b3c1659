package plot

import (
	"image/color"
	"math"
)

// HeartbeatData has the results of heartbeat rules in simulated networks.
type HeartbeatData struct {
	Timeout float64  // seconds of silence after which the network in the upper panel drops a connection
	Names   []string // of the rules
	// Hours and Seconds follow one client that searches for its interval. For each rule and heartbeat,
	// they have its time and the silence before it.
	Hours, Seconds [][]float64
	// For each rule and setting, Beats has the heartbeats per hour, and Dark the percentage of the time
	// in which a client cannot be reached.
	Beats, Dark [][]float64
}

// Heartbeats draws how the rules search for the longest interval that works. It also
// draws, for each setting, the number of beats and how long clients cannot be reached.
func Heartbeats(file string, d HeartbeatData) error {
	colors := []color.RGBA{blue, green, orange, grey}
	search := newPanel("one client whose network forgets an idle connection after the dashed line", panelHeight)
	search.x.label, search.y.label = "hours", "silence before a beat, s"

	cost := newPanel("what the rules cost, by setting", panelHeight*1.2)
	cost.x.label, cost.y.label = "beats an hour", "time without reach, %"
	cost.x.log, cost.y.log = true, true
	cost.x.ticks, cost.y.ticks = powerTicks, powerTicks
	cost.legendRight = true

	end := 0.0
	for i, name := range d.Names {
		c := colors[i%len(colors)]
		if hours := d.Hours[i]; len(hours) > 0 {
			beats := points(hours, d.Seconds[i])
			search.add(shape{kind: line, points: beats, color: c, size: 0.7, name: name})
			search.add(shape{kind: dots, points: beats, color: c, size: 1.5})
			end = max(end, hours[len(hours)-1])
		}
		if len(d.Beats[i]) > 0 {
			cost.add(shape{kind: dots, points: points(d.Beats[i], d.Dark[i]), color: c, size: 3, name: name})
		}
	}

	search.add(shape{kind: dashes, points: []point{{0, d.Timeout}, {end, d.Timeout}}, color: black, size: 0.7})
	search.y.include(0)
	search.y.max *= 1.35 // space for the legend
	for _, a := range []*axis{&cost.x, &cost.y} {
		a.min, a.max = a.min/1.2, a.max*1.2 // no dot on an edge
	}
	return write(file, []*panel{search, cost})
}

// points pairs x and y. It raises values to a small positive number, because a
// logarithmic axis cannot show 0.
func points(x, y []float64) []point {
	const lowest = 1e-4
	p := make([]point, len(x))
	for i := range p {
		p[i] = point{math.Max(x[i], lowest), math.Max(y[i], lowest)}
	}
	return p
}
