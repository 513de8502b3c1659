// Package watch finds the problems of one process in its own metrics, so that operators see them without Prometheus.
// It adds no work to a message.
package watch

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// WindowLength is the time over which counters are compared.
	WindowLength = time.Minute
	// With these limits, a report is never too large for a core node.
	maxProblems = 24
	maxCause    = 512 // bytes
)

// A Monitor evaluates Rules. It is a prometheus.Registerer that passes every collector on, and keeps those that the
// rules read. So a rule applies to the processes that have its metrics.
type Monitor struct {
	next prometheus.Registerer
	kept *prometheus.Registry

	// Owned by Run.
	samples     window
	found       map[finding]period
	evaluatedAt time.Time

	mu      sync.Mutex // guards the field below
	current []*rpc.Problem
}

type finding struct {
	rule  int    // index in Rules
	group string // a value of the rule's label
}

// A period is the latest time in which a condition was true without a break.
type period struct {
	first, last time.Time
	causedAt    time.Time // before first, if a metric has the cause's age
}

// New returns a monitor that also registers all metrics with next.
func New(next prometheus.Registerer) *Monitor {
	return &Monitor{next: next, kept: prometheus.NewRegistry(), found: map[finding]period{}}
}

// Register implements prometheus.Registerer.
func (m *Monitor) Register(c prometheus.Collector) error {
	if err := m.next.Register(c); err != nil || !needed(c) {
		return err
	}
	return m.kept.Register(c)
}

// MustRegister implements prometheus.Registerer.
func (m *Monitor) MustRegister(all ...prometheus.Collector) {
	for _, c := range all {
		if err := m.Register(c); err != nil {
			panic(err)
		}
	}
}

// Unregister implements prometheus.Registerer.
func (m *Monitor) Unregister(c prometheus.Collector) bool {
	m.kept.Unregister(c)
	return m.next.Unregister(c)
}

// needed reports whether a rule reads one of a collector's metrics.
func needed(c prometheus.Collector) (found bool) {
	descs := make(chan *prometheus.Desc)
	go func() {
		defer close(descs)
		c.Describe(descs)
	}()

	for d := range descs {
		text := d.String() // a Desc has no accessor for its name
		for _, r := range Rules {
			found = found || slices.ContainsFunc(r.Metrics, func(name string) bool { return strings.Contains(text, strconv.Quote(name)) })
		}
	}
	return found
}

// Run evaluates the rules every problem.ReportEvery until ctx ends. After each time it calls report, unless that is nil.
func (m *Monitor) Run(ctx context.Context, report func(context.Context)) {
	tick := time.NewTicker(problem.ReportEvery)
	defer tick.Stop()
	for {
		m.evaluate(time.Now())
		if report != nil {
			call, cancel := context.WithTimeout(ctx, problem.ReportEvery)
			report(call)
			cancel()
		}

		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (m *Monitor) evaluate(now time.Time) {
	families, _ := m.kept.Gather() // it returns what it could read, and /metrics shows the error
	m.samples = slices.DeleteFunc(m.samples, func(s sample) bool { return now.Sub(s.at) > WindowLength })
	m.samples = append(m.samples, sample{now, families})

	for i, r := range Rules {
		for group, age := range r.matches(m.samples) {
			f := finding{i, group}
			p, known := m.found[f]
			if !known || p.last.Before(m.evaluatedAt) {
				p.first = now
				p.causedAt = now
			}
			if causedAt := now.Add(-age); causedAt.Before(p.causedAt) {
				p.causedAt = causedAt
			}
			p.last = now
			m.found[f] = p
		}
	}
	m.evaluatedAt = now

	var current []*rpc.Problem
	for f, p := range m.found {
		switch r := Rules[f.rule]; {
		case now.Sub(p.last) > r.keep:
			delete(m.found, f)
		case now.Sub(p.first) >= r.pendingFor:
			reported := r.problemIn(f.group)
			reported.Ended = p.last.Before(now)
			reported.SinceMs = p.causedAt.UnixMilli()
			current = append(current, reported)
		}
	}
	slices.SortFunc(current, func(a, b *rpc.Problem) int { return cmp.Compare(a.GetCause(), b.GetCause()) })

	m.mu.Lock()
	defer m.mu.Unlock()
	m.current = current
}

// Problems returns the given problems and those of the last evaluation, shortened to fit into a report.
func (m *Monitor) Problems(others ...*rpc.Problem) []*rpc.Problem {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := slices.Concat(others, m.current)
	if len(all) > maxProblems {
		rest := all[maxProblems-1:]
		rest[0] = problem.Kind(rest[0].GetKind()).Because("%d more problems, such as: %s", len(rest), rest[0].GetCause())
		all = all[:maxProblems]
	}

	for i, p := range all {
		cause := p.GetCause()
		if len(cause) > maxCause {
			cause = cause[:maxCause] + "..."
		}
		all[i] = &rpc.Problem{Kind: p.GetKind(), Subject: p.GetSubject(), Cause: strings.ToValidUTF8(cause, "?"), Ended: p.GetEnded(), SinceMs: p.GetSinceMs()}
	}
	return all
}
