// Package memlimit compares the memory of a core node with its budget, and says what the node has no memory for.
// It only measures: the leaders of the shards refuse that, through their logs. It never stops a node, so existing
// data opens whatever the budget is. See docs/adr/0089-a-leader-refuses-new-rooms-for-its-voters.md.
package memlimit

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/ops/memory"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Thresholds, in percent of the node's budget. The rest is for existing rooms, and for garbage.
const (
	fullFrom    = 85
	normalBelow = 80 // so that it does not flap
	// Chat is refused from keysFullFrom on, but only while its keys take keysShare or more. They expire within two
	// minutes, so this limits the rate of messages, and never stops a node whose memory is taken by rooms.
	keysFullFrom = 92
	keysShare    = 10
)

// A node that shares its process with an edge has a part of the process's budget, in percent of that.
const (
	// sharedCeiling is what the node and the edge may use together before the node's part shrinks. It is well below the
	// usage at which the edge rejects clients.
	sharedCeiling = 70
	// sharedFloor is the node's part however much the edge uses.
	sharedFloor = 33
	// sharedCharged is the most of the node's memory that counts against the edge.
	sharedCharged = 50
)

// Memory is measured every measureEvery, or every relaxedEvery while less than a quarter of the budget is used.
const measureEvery, relaxedEvery = 250 * time.Millisecond, time.Second

// Config says what a Monitor measures.
type Config struct {
	Budget int64 // of the process, in bytes; 0: only measure
	// Shared says that an edge runs in this process too. It then sets Go's memory limit, and the node's use is estimated.
	Shared bool
	// Estimate returns the memory that the node's data needs, and the part of it that the keys of recent messages take.
	Estimate func() (total, keys int64)
	// Runtime measures the process; nil: memory.ReadRuntime.
	Runtime func() memory.Runtime
}

// A Monitor watches the memory of one node. Any goroutine may call its methods.
type Monitor struct {
	cfg Config
	log *slog.Logger

	used, budget atomic.Int64 // of the node, at the last measurement
	shortage     atomic.Int32 // an rpc.Shortage
}

// New returns a monitor, which measures nothing before Run.
func New(cfg Config, log *slog.Logger, reg prometheus.Registerer) (*Monitor, error) {
	if cfg.Runtime == nil {
		cfg.Runtime = memory.ReadRuntime
	}
	m := &Monitor{cfg: cfg, log: log}
	m.budget.Store(cfg.Budget)

	used := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barrage_core_memory_used_bytes", Help: "Memory that counts against the node's budget, without garbage.",
	}, func() float64 { return float64(m.used.Load()) })
	budget := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barrage_core_memory_budget_bytes", Help: "The memory budget of the node; 0 if it has none.",
	}, func() float64 { return float64(m.budget.Load()) })
	return m, errors.Join(reg.Register(used), reg.Register(budget))
}

// Shortage returns what the node has no memory for.
func (m *Monitor) Shortage() rpc.Shortage { return rpc.Shortage(m.shortage.Load()) }

// Excess returns the part of the node's memory that an edge in the same process must not count against itself. The
// edge could not free it, so it would lock its clients out for nothing.
func (m *Monitor) Excess() int64 {
	estimate, _ := m.cfg.Estimate()
	return max(estimate-m.cfg.Budget/100*sharedCharged, 0)
}

// Run measures until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	var limiter *memory.Limiter
	if m.cfg.Budget > 0 && !m.cfg.Shared {
		limiter = memory.NewLimiter()
		defer limiter.Restore()
	}

	tick := time.NewTicker(measureEvery)
	defer tick.Stop()
	for {
		process := m.cfg.Runtime()
		m.check(process.Live)
		if limiter != nil {
			limiter.Set(process.Limit(m.cfg.Budget))
		}

		if m.cfg.Budget == 0 || m.used.Load() < m.budget.Load()/4 {
			tick.Reset(relaxedEvery)
		} else {
			tick.Reset(measureEvery)
		}

		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// check updates the state from the live memory of the process.
func (m *Monitor) check(live int64) {
	estimate, keys := m.cfg.Estimate()

	// The measurement dates from the last garbage collection, so in a flood of new rooms the estimate is ahead of it.
	used := max(live, estimate)
	budget := m.cfg.Budget
	if m.cfg.Shared {
		others := used - estimate
		used = estimate
		budget = max(m.cfg.Budget/100*sharedCeiling-others, m.cfg.Budget/100*sharedFloor)
	}
	m.used.Store(used)
	m.budget.Store(budget)
	if budget == 0 {
		return
	}

	wasFull := m.Shortage() != rpc.Shortage_SHORTAGE_NONE
	percent := 100 * used / budget
	full := percent >= fullFrom || wasFull && percent >= normalBelow

	shortage := rpc.Shortage_SHORTAGE_NONE
	switch {
	case percent >= keysFullFrom && 100*keys/budget >= keysShare:
		shortage = rpc.Shortage_SHORTAGE_KEYS
	case full:
		shortage = rpc.Shortage_SHORTAGE_ROOMS
	}
	m.shortage.Store(int32(shortage))

	switch {
	case full && !wasFull:
		m.log.Error("memory nearly full: rejecting new rooms, and soon the excess of messages; give this node more memory", "used_bytes", used, "budget_bytes", budget)
	case wasFull && !full:
		m.log.Info("there is memory for new rooms again", "used_bytes", used, "budget_bytes", budget)
	}
}
