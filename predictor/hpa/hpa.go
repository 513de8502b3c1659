// Package hpa models the decisions of Kubernetes' HorizontalPodAutoscaler controller, and has the rules that a fleet
// and the chart give it. It covers metrics with an AverageValue target. CPU utilisation behaves the same while all pods
// are ready. The package is pure: no clock, no I/O.
package hpa

import (
	"math"
	"time"
)

// A Metric is one reading of one of an autoscaler's metrics.
type Metric struct {
	Value  float64 // the total over all pods; NaN: it could not be read
	Target float64 // per pod
}

// A Controller decides for one autoscaler. It is not safe for concurrent use.
type Controller struct {
	rules     Rules
	proposals []record // the end of each run of equal proposals, oldest first
	changes   []record // made by this controller; those of other writers do not count against its policies
}

// A record is a proposed number of pods, or in Controller.changes the number that was added (negative: removed).
type record struct {
	at   time.Duration
	pods int
}

// New returns a controller that has not decided anything yet.
func New(rules Rules) *Controller { return &Controller{rules: rules} }

// Step returns the number of replicas that the controller sets. now counts from any fixed time. replicas is the
// current scale, which somebody else may have changed since the last step.
func (c *Controller) Step(now time.Duration, replicas int, metrics ...Metric) int {
	r := &c.rules
	if c.proposals == nil { // a new controller removes nothing for one window
		c.proposals = []record{{now, replicas}}
	}
	if replicas == 0 { // scaling to zero turns an autoscaler off
		return 0
	}

	c.changes = after(c.changes, now-max(r.Up.Period, r.Down.Period))
	want := replicas
	if replicas >= r.Min && replicas <= r.Max {
		if proposal, ok := c.propose(replicas, metrics); ok {
			want = c.limit(now, replicas, c.stabilize(now, replicas, proposal))
		}
	}

	want = min(max(want, r.Min), r.Max)
	if want != replicas {
		c.changes = append(c.changes, record{now, want - replicas})
	}
	return want
}

// propose returns the most pods that any metric asks for. While a metric fails, the others cannot remove pods.
func (c *Controller) propose(replicas int, metrics []Metric) (pods int, ok bool) {
	complete := len(metrics) > 0
	for _, m := range metrics {
		switch ratio := m.Value / (m.Target * float64(replicas)); {
		case math.IsNaN(ratio):
			complete = false
		case ratio >= 1-c.rules.Down.Tolerance && ratio <= 1+c.rules.Up.Tolerance:
			pods = max(pods, replicas)
		default:
			pods = max(pods, int(min(math.Ceil(m.Value/m.Target), math.MaxInt32)))
		}
	}
	return pods, complete || pods >= replicas
}

// stabilize moves from replicas only as far as all proposals within the window agree.
func (c *Controller) stabilize(now time.Duration, replicas, proposal int) int {
	up, down := now-c.rules.Up.Window, now-c.rules.Down.Window
	c.proposals = after(c.proposals, min(up, down))

	lowest, highest := proposal, proposal
	for _, p := range c.proposals {
		if p.at > up {
			lowest = min(lowest, p.pods)
		}
		if p.at > down {
			highest = max(highest, p.pods)
		}
	}

	if n := len(c.proposals); n > 0 && c.proposals[n-1].pods == proposal {
		c.proposals = c.proposals[:n-1]
	}
	c.proposals = append(c.proposals, record{now, proposal})
	return min(max(replicas, lowest), highest)
}

// limit applies the scaling policies.
func (c *Controller) limit(now time.Duration, replicas, want int) int {
	switch up, down := &c.rules.Up, &c.rules.Down; {
	case want > replicas:
		from := c.replicasAt(now-up.Period, replicas)
		byPercent := int(math.Ceil(float64(from)*(1+float64(up.Percent)/100))) - from
		return min(want, max(replicas, from+up.allowed(byPercent)))
	case want < replicas:
		from := c.replicasAt(now-down.Period, replicas)
		byPercent := from - int(float64(from)*(1-float64(down.Percent)/100))
		return max(want, min(replicas, from-down.allowed(byPercent)))
	}
	return want
}

// replicasAt returns the number of replicas at time t, by subtracting the controller's later changes from the current one.
func (c *Controller) replicasAt(t time.Duration, replicas int) int {
	for _, change := range after(c.changes, t) {
		replicas -= change.pods
	}
	return replicas
}

// allowed selects between the changes that the two policies allow.
func (d *Direction) allowed(byPercent int) int {
	if d.SelectMin && d.Percent > 0 && d.Pods > 0 {
		return min(byPercent, d.Pods)
	}
	return max(byPercent, d.Pods)
}

func after(records []record, t time.Duration) []record {
	for len(records) > 0 && records[0].at <= t {
		records = records[1:]
	}
	return records
}
