package predictor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/predictor/demand"
	"github.com/barrage-im/barrage/predictor/series"
)

// CPU makes the predictor forecast CPU time whenever that runs out before the connections do.
type CPU struct {
	PerPod float64 `yaml:"per_pod" help:"cores that one edge should use: its request times the autoscaler's target; they count as a load of plan.per_pod; 0: only connections count"`
	Query  string  `yaml:"query" help:"PromQL for the cores that the edges use together; needed with demand.prometheus"`
}

// maxCores catches a value in millicores.
const maxCores = 256

func (c Config) validateCPU() error {
	switch {
	case c.CPU.PerPod == 0:
	case !(c.CPU.PerPod > 0 && c.CPU.PerPod <= maxCores):
		return fmt.Errorf("cpu.per_pod %v: use cores, such as 0.7, and at most %d", c.CPU.PerPod, maxCores)
	case c.Plan.PerPod == 0:
		return errors.New("cpu.per_pod: set plan.per_pod too, which converts CPU time to a load")
	case (c.Demand.Prometheus == "") != (c.CPU.Query == ""):
		return fmt.Errorf(`cpu.query: set it if and only if demand.prometheus is set, such as sum(rate(%s{job="edge"}[2m]))`, demand.CPUMetric)
	}
	return nil
}

// A cpuLoad converts the edges' CPU time to the connections that would fill as many edges. So the history and the
// autoscaler's target have one unit, whichever runs out first.
type cpuLoad struct {
	perCore float64 // the load that one core counts as; 0 if CPU time does not count
	timeout time.Duration
	edges   demand.CPUReader  // nil with Prometheus
	query   demand.Source     // nil without Prometheus
	reports demand.CostReader // nil if the source cannot read the capacity of the edges
	cost    *connectionCost
	log     *slog.Logger
	errors  prometheus.Counter

	last     series.Point // the newest load by CPU time
	failures int          // in a row
}

// cpuRetention is how long the last CPU time applies while it cannot be read from all edges.
const cpuRetention = 5 * time.Minute

func openCPU(cfg Config, source demand.Source, cost *connectionCost, log *slog.Logger, m *metrics) (c *cpuLoad, err error) {
	c = &cpuLoad{timeout: cfg.Tick, cost: cost, log: log, errors: m.errors.WithLabelValues(errorCPU)}
	if cfg.CPU.PerPod == 0 {
		return c, nil
	}

	c.perCore = cfg.Plan.PerPod / cfg.CPU.PerPod
	c.reports, _ = source.(demand.CostReader)
	if edges, ok := source.(demand.CPUReader); ok {
		c.edges = edges
		return c, nil
	}

	cfg.Demand.Query = cfg.CPU.Query
	cfg.Demand.Complete = ""
	c.query, err = demand.Open(cfg.Demand)
	return c, err
}

func (c *cpuLoad) Close() {
	if c.query != nil {
		c.query.Close()
	}
}

// raise returns the connections or the load by CPU time, whichever is higher. serving is the number of edges that have
// these connections; 0 if it is not known. partial means that some edges could not be read.
func (c *cpuLoad) raise(ctx context.Context, at time.Time, connections float64, serving int, partial bool) float64 {
	if c.perCore == 0 {
		return connections
	}

	var err error
	u := demand.Usage{Connections: connections}
	if !partial { // otherwise the connections are assumed, so their cost cannot be measured
		u.Edges = serving
	}
	if c.edges != nil {
		u, err = c.edges.Usage()
	} else {
		inner, cancel := context.WithTimeout(ctx, c.timeout)
		defer cancel()
		u.Cores, err = c.query.Now(inner, at)
	}

	if err != nil {
		c.failed(err)
	} else if u.Edges > 0 || u.Cores > 0 {
		c.failures = 0
		c.cost.observe(u, func() demand.Cost { return c.readCost(ctx, at) })
		// If some edges are missing from the reading, it may raise the retained load, but not lower it.
		lowerBound := partial || u.Connections < connections
		if load := c.convert(u.Cores); !lowerBound || load >= c.retained(at) {
			c.last = series.Point{At: at, Value: load}
		}
	}
	return max(connections, c.retained(at))
}

func (c *cpuLoad) readCost(ctx context.Context, at time.Time) demand.Cost {
	if c.reports == nil {
		return demand.Cost{}
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return c.reports.Cost(ctx, at)
}

// retained returns the newest load by CPU time, or 0 if it is older than cpuRetention.
func (c *cpuLoad) retained(at time.Time) float64 {
	if at.Sub(c.last.At) > cpuRetention {
		return 0
	}
	return c.last.Value
}

// resume continues with a stored sample, because the CPU time of an edge is known only from its second reading on.
func (c *cpuLoad) resume(at time.Time, load float64) { c.last = series.Point{At: at, Value: load} }

// raisePast reads the past CPU time from Prometheus, and raises each point of connections, in place, to the
// load by CPU time if that is higher. Without Prometheus it does nothing.
func (c *cpuLoad) raisePast(ctx context.Context, connections []series.Point, from, end time.Time, step time.Duration) {
	if c.query == nil {
		return
	}
	past, err := c.query.History(ctx, from, end, step)
	if err != nil {
		c.failed(err)
		return
	}

	cores := make(map[int64]float64, len(past))
	for _, p := range past {
		cores[p.At.Unix()] = p.Value
	}
	for i, p := range connections {
		if load := c.convert(cores[p.At.Unix()]); load > 0 && load > p.Value {
			connections[i].Value = load
		}
	}
}

// convert returns the load that a number of cores counts as. It rounds, because whole numbers compress well in the history.
func (c *cpuLoad) convert(cores float64) float64 {
	return min(math.Round(cores*c.perCore), series.MaxLoad)
}

func (c *cpuLoad) failed(err error) {
	c.errors.Inc()
	c.failures++
	if c.failures&(c.failures-1) == 0 { // log only the 1st, 2nd, 4th, 8th … failure
		c.log.Warn("cannot read the CPU time of the edges, so only their connections are forecast; check cpu.query, or set cpu.per_pod to 0", "failures", c.failures, "error", err)
	}
}
