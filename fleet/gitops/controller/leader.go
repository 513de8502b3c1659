package controller

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// An Election is what the controller needs of a lease.Elector.
type Election interface {
	Run(ctx context.Context) error
	Leads() bool
}

// leaderPoll is how often leadership is checked. It must be far less than the five seconds between one
// leader's end and the next one's start, so that two processes never work at the same time.
const leaderPoll = 100 * time.Millisecond

// WhileLeading calls work whenever this process becomes the leader, and cancels it when that ends.
// After ctx has ended, it releases the Lease only when work has returned.
func WhileLeading(ctx context.Context, e Election, work func(context.Context)) error {
	electing, resign := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() { ended <- e.Run(electing) }()

	// await waits until this process leads, or no longer does. It returns false if ctx ends first.
	await := func(leads bool) bool {
		for ctx.Err() == nil && e.Leads() != leads {
			select {
			case <-ctx.Done():
			case <-time.After(leaderPoll):
			}
		}
		return ctx.Err() == nil
	}

	for await(true) {
		term, cancel := context.WithCancel(ctx)
		var worker sync.WaitGroup
		worker.Go(func() { work(term) })

		await(false)
		cancel()
		worker.Wait()
	}

	resign()
	return <-ended
}

var gaugeLeader = fleetGauge("controller_leader", "1 while this controller is the leader.")

// LeaderMetrics exports the fleet's status only from the leader. That of a former one would be stale.
type LeaderMetrics struct{ current atomic.Pointer[Metrics] }

// Set exports the metrics of a leader's Watcher; nil: this process does not lead.
func (l *LeaderMetrics) Set(m *Metrics) { l.current.Store(m) }

// Describe sends nothing, because the labels depend on the fleet file.
func (*LeaderMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect is called by scrapes.
func (l *LeaderMetrics) Collect(out chan<- prometheus.Metric) {
	m := l.current.Load()
	out <- prometheus.MustNewConstMetric(gaugeLeader, prometheus.GaugeValue, boolValue(m != nil))
	if m != nil {
		m.Collect(out)
	}
}
