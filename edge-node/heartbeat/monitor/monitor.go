// Package monitor sends the heartbeats of an edge's connections, and ends those that do not
// respond. It is the runtime around package heartbeat, which is pure: it adds the clock, the
// frames, the metrics and the exchange of measurements with other edges.
//
// A connection has one of three kinds of heartbeat: the fixed interval, for clients that support
// nothing else; the adaptive heartbeat; or the single heartbeat of a probe connection.
package monitor

import (
	"context"
	"fmt"
	"hash/maphash"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Cluster is this edge's connection to core.
type Cluster interface {
	State() *rpc.ControlState
	Incarnation() uint64 // identifies this edge in State
	Connected() bool
	ShareHeartbeats(context.Context, *rpc.HeartbeatShare) (*rpc.HeartbeatShare, error)
}

// Options are what a Monitor needs from the rest of the edge.
type Options struct {
	Interval time.Duration // the fixed interval
	Timeout  time.Duration // for the ack of a heartbeat
	Core     Cluster
	Log      *slog.Logger
	Registry prometheus.Registerer // nil: no metrics
	Random   func() float64        // returns numbers in [0, 1); nil: rand.Float64
}

// A Monitor has what the heartbeats of all connections share. Any goroutine may use it.
type Monitor struct {
	// Set by Start, never changed.
	fixed     bool // the adaptive heartbeat is off
	interval  time.Duration
	timeout   time.Duration
	core      Cluster
	log       *slog.Logger
	met       *metrics
	networks  networks
	classes   *heartbeat.Classes
	rules     [idle.NumTransports]heartbeat.Rules // by transport
	keptAlive [idle.NumTransports]heartbeat.Rules // the same for clients that send keep-alives
	seed      maphash.Seed
	random    func() float64

	alarmed      atomic.Int64 // steady.Nano: when a class last discarded its estimate
	alarmPending atomic.Bool  // TakeAlarm has not reported the last alarm yet

	disconnects disconnects
	early       earlyDisconnects

	mu      sync.Mutex // guards the field below
	stagger heartbeat.Stagger

	cancel context.CancelFunc
	done   sync.WaitGroup
}

// Start returns a Monitor, which exchanges measurements with core until Close.
func Start(cfg Config, o Options) (_ *Monitor, err error) {
	m := &Monitor{
		fixed: cfg.Fixed, interval: o.Interval, timeout: o.Timeout, core: o.Core, log: o.Log,
		classes: heartbeat.NewClasses(0), seed: maphash.MakeSeed(), random: o.Random,
	}
	if m.random == nil {
		m.random = rand.Float64
	}
	for kind := range m.rules {
		m.rules[kind] = heartbeat.RulesFor(idle.Transport(kind), false, cfg.Floor, cfg.Cap)
		m.keptAlive[kind] = heartbeat.RulesFor(idle.Transport(kind), true, cfg.Floor, cfg.Cap)
	}
	if m.networks, err = newNetworks(cfg.Networks); err != nil {
		return nil, err
	}
	if m.met, err = newMetrics(o.Registry); err != nil {
		return nil, fmt.Errorf("register heartbeat metrics: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	if !cfg.Fixed {
		m.done.Go(func() { m.share(ctx) })
	}
	return m, nil
}

// Close stops the exchange with core, and waits for it.
func (m *Monitor) Close() {
	m.cancel()
	m.done.Wait()
}

// TakeAlarm reports whether a class has discarded its estimate since the last call. The
// intervals of some connections are then too long, so the caller must Wake all of them.
func (m *Monitor) TakeAlarm() bool { return m.alarmPending.Swap(false) }

func (m *Monitor) alarm(now time.Time) {
	m.alarmed.Store(steady.Nano(now))
	m.alarmPending.Store(true)
}

// observe adds an observation to a connection's class, which may raise an alarm.
func (m *Monitor) observe(a *adaptive, o heartbeat.Observation, now time.Time) {
	if m.classes.Observe(a.class, a.source, o, now) {
		m.log.Warn("many connections from one network were lost at once; sending heartbeats there more often", "class", a.class.String())
		m.alarm(now)
	}
}

// phase returns the delay of a new connection's first heartbeat. When many clients
// connect at once, their heartbeats are spread over the interval.
func (m *Monitor) phase(interval time.Duration, connections int, now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Duration(m.stagger.Phase(now, connections) * float64(interval))
}

// failureOf converts a client's report about the end of its last connection.
func (m *Monitor) failureOf(lost *wire.HeartbeatLoss) (f heartbeat.Failure, ok bool) {
	f = heartbeat.Failure{
		Silence: fromMS(lost.GetIntervalMs()), Reconnect: fromMS(lost.GetAwayMs()), OtherNetwork: lost.GetMoved(),
		OtherServer: !m.serves(lost.GetServer()),
	}
	switch lost.GetHow() {
	case "silent":
		f.Ping = heartbeat.Silent
	case "reset":
		f.Ping = heartbeat.Reset
	case "closed":
		f.Ping = heartbeat.NoPing
	default:
		return f, false
	}
	return f, true
}

// serves reports whether the edge process with this name is still running. If not, the
// client's last connection did not end because of the network.
func (m *Monitor) serves(name string) bool {
	if name == serverName(m.core.Incarnation()) {
		return true
	}
	for _, e := range m.core.State().GetEdges() {
		if !e.GetDraining() && serverName(e.GetIncarnation()) == name {
			return true
		}
	}
	return false
}

// serverName identifies an edge process. A client sends it later to name the process that
// it was connected to.
func serverName(incarnation uint64) string { return strconv.FormatUint(incarnation, 36) }
