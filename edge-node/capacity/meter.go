package capacity

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	sampleEvery = 2 * time.Second
	// The capacity is the median of up to maxSamples, so that a burst of chat or of handshakes does not change it.
	minSamples = 3
	maxSamples = 30
	// tolerance is the share by which the estimate must differ from the reported capacity to replace it.
	tolerance = 0.1
)

// A Meter follows the capacity of an edge. Any goroutine may use it.
type Meter struct {
	limits  Limits
	samples []sample // oldest first; owned by Run

	mu       sync.Mutex // guards reported
	reported sample
}

// A sample has the capacity at one time, in clients. +Inf means no limit.
type sample struct {
	clients  float64 // that were connected
	byCPU    float64
	capacity float64
}

// NewMeter returns a Meter. During its first seconds it reports the limit of connections, from which core learns that limit.
func NewMeter(limits Limits, reg prometheus.Registerer) (*Meter, error) {
	m := &Meter{limits: limits}
	m.reported = sample{byCPU: math.Inf(1), capacity: m.maxConnections()}

	gauge := func(name, help string, value func(sample) float64) error {
		return reg.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return value(m.current()) }))
	}
	return m, errors.Join(
		gauge("barrage_edge_capacity_connections", "Clients that this edge can serve before it runs out of connections, CPU time or memory; 0: no limit.",
			func(s sample) float64 { return float64(s.rounded()) }),
		gauge("barrage_edge_connection_cpu_cores", "CPU time that one client would take if this edge were full; 0: not known.",
			func(s sample) float64 { return limits.CPUs / s.byCPU }),
	)
}

// Capacity returns how many clients the edge can serve, including its current ones. 0 means no limit.
func (m *Meter) Capacity() uint32 {
	return m.current().rounded()
}

// Report adds the capacity to an edge's load, and the CPU figures from which others calculate its spare
// capacity for their clients.
func (m *Meter) Report(load *rpc.EdgeLoad) {
	if m == nil {
		return
	}

	const nanocoresPerCPU = 1e9
	budget := m.limits.CPUs * nanocoresPerCPU
	load.CanServe = m.Capacity()
	load.BudgetNanocores = uint64(budget)
	load.ClientNanocores = uint64(math.Round(budget / m.current().byCPU))
}

// Run measures until ctx ends. memory returns the bytes in use.
func (m *Meter) Run(ctx context.Context, rooms *hub.Hub, clients func() int, memory func() int64) {
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()

	previousTime := time.Now()
	previous, _ := proc.Self() // without the CPU time, the typical costs still apply
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}

		elapsed := time.Since(previousTime)
		process, _ := proc.Self()
		u := usage{
			clients: float64(clients()),
			cpus:    max(process.CPU-previous.CPU, 0).Seconds() / elapsed.Seconds(),
			memory:  float64(memory()),
			caches:  float64(rooms.CachedBytes()),
		}
		growth := max(fullCrowd/max(u.clients, 1), 1)
		u.fanOut, u.crowdedFanOut = rooms.TakeFanOut(elapsed, growth)
		m.observe(u)

		previousTime = previousTime.Add(elapsed)
		previous = process
	}
}

func (m *Meter) observe(u usage) {
	byCPU := m.limits.byCPU(u)
	m.samples = append(m.samples, sample{clients: u.clients, byCPU: byCPU, capacity: min(m.maxConnections(), byCPU, m.limits.byMemory(u))})
	if len(m.samples) < minSamples {
		return
	}

	// Samples of a much smaller crowd are outdated. So an edge that fills up learns its capacity within seconds.
	for len(m.samples) > maxSamples || len(m.samples) > minSamples && m.samples[0].clients < u.clients/2 {
		m.samples = m.samples[1:]
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.reported.byCPU = m.median(func(s sample) float64 { return s.byCPU })

	capacity := m.median(func(s sample) float64 { return s.capacity })
	if capacity == m.maxConnections() || math.Abs(capacity-m.reported.capacity) > tolerance*capacity {
		m.reported.capacity = capacity
	}
}

func (m *Meter) median(field func(sample) float64) float64 {
	values := make([]float64, len(m.samples))
	for i, s := range m.samples {
		values[i] = field(s)
	}
	slices.Sort(values)
	return values[len(values)/2]
}

func (m *Meter) maxConnections() float64 {
	if m.limits.Connections <= 0 {
		return math.Inf(1)
	}
	return float64(m.limits.Connections)
}

func (m *Meter) current() sample {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reported
}

// rounded returns the capacity as edges report it, where 0 means no limit.
func (s sample) rounded() uint32 {
	if s.capacity > math.MaxUint32 {
		return 0
	}
	return uint32(max(s.capacity, 1))
}
