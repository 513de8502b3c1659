package capacity

import (
	"math"
	"testing"
	"testing/fstest"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func newMeter(t *testing.T) *Meter {
	t.Helper()
	m, err := NewMeter(Limits{Connections: 40_000, CPUs: 0.5, Memory: 1e9}, prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// busyRoom has 20 messages a second. By the sizing guide, half a CPU serves 5,200 of its viewers.
func busyRoom(clients, writesPerClient, cpus float64) usage {
	return usage{
		clients: clients, cpus: cpus,
		fanOut:        hub.FanOut{Writes: writesPerClient * clients, Deliveries: 20 * clients},
		crowdedFanOut: hub.FanOut{Writes: 5 * clients, Deliveries: 20 * clients},
	}
}

func TestCapacityIsWhatRunsOutFirst(t *testing.T) {
	for name, tc := range map[string]struct {
		usage usage
		want  float64
	}{
		"empty":              {usage{cpus: 0.01}, 40_000},
		"idle clients":       {usage{clients: 200, cpus: 0.02, memory: 20e6}, 40_000},
		"a busy back end":    {usage{clients: 30, cpus: 0.6}, 40_000},
		"a small crowd":      {busyRoom(200, 20, 0.08), 4600},
		"a fast machine":     {busyRoom(5000, 5, 0.25), 10_000},
		"beyond its CPUs":    {busyRoom(5000, 5, 1), 2500},
		"slow readers":       {usage{clients: 5000, memory: 500e6}, 10_000},
		"caches do not grow": {usage{clients: 5000, memory: 500e6, caches: 400e6}, 30_000},
	} {
		m := newMeter(t)
		for range maxSamples {
			m.observe(usage{})
		}
		for range minSamples {
			m.observe(tc.usage)
		}

		if got := float64(m.Capacity()); math.Abs(got-tc.want) > 0.02*tc.want {
			t.Errorf("%s: the capacity is %v, want about %v", name, got, tc.want)
		}
	}
}

func TestCapacityIgnoresNoiseAndBursts(t *testing.T) {
	m := newMeter(t)
	for _, phase := range []struct {
		samples int
		cpus    float64
		want    uint32
	}{{1, 0.25, 40_000}, {30, 0.25, 10_000}, {30, 0.27, 10_000}, {10, 1, 10_000}, {10, 1, 2500}, {30, 0.01, 40_000}} {
		for range phase.samples {
			m.observe(busyRoom(5000, 5, phase.cpus))
		}
		if got := m.Capacity(); got != phase.want {
			t.Errorf("after %d samples of %v CPUs, the capacity is %d, want %d", phase.samples, phase.cpus, got, phase.want)
		}
	}
}

func TestReportHasTheCostOfAClient(t *testing.T) {
	m := newMeter(t)
	for range minSamples {
		m.observe(busyRoom(5000, 5, 1))
	}

	got := &rpc.EdgeLoad{}
	m.Report(got)

	if want := (&rpc.EdgeLoad{CanServe: 2500, BudgetNanocores: 0.5e9, ClientNanocores: 200_000}); !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestContainerCPUs(t *testing.T) {
	for _, tc := range []struct {
		limit, request string
		want           float64
	}{
		{"max 100000", "", 8},
		{"max 100000", "0", 8},
		{"150000 100000", "", 1.5},
		{"150000 100000", "500", 0.5},
	} {
		cgroup := fstest.MapFS{"cpu.max": {Data: []byte(tc.limit + "\n")}}
		if got := containerCPUs(cgroup, 8, tc.request); got != tc.want {
			t.Errorf("%+v: got %v CPUs", tc, got)
		}
	}
}
