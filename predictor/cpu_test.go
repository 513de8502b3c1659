package predictor

import (
	"math"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barrage-im/barrage/predictor/demand"
)

type busyEdges struct {
	*fake
	usage demand.Usage
}

func (b busyEdges) Usage() (demand.Usage, error) { return b.usage, nil }

func edgesUsing(cores, connections float64) busyEdges {
	source := &fake{load: func(time.Time) float64 { return connections }, past: demand.ErrNoHistory}
	return busyEdges{source, demand.Usage{Edges: 2, Cores: cores, Connections: connections}}
}

func cpuConfig() Config {
	cfg := testConfig()
	cfg.Plan.PerPod, cfg.CPU.PerPod, cfg.History = 20_000, 0.5, time.Hour
	return cfg
}

func TestPlanFollowsWhatRunsOutFirst(t *testing.T) {
	for name, c := range map[string]struct{ cores, connections, edges, show float64 }{
		"CPU":               {1.2, 12_000, 3, 16},
		"connections":       {0.2, 30_000, 2, 4},
		"a few busy people": {0.3, 8, 1, 4},
		"nearly idle":       {0.02, 300, 1, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg, dir := cpuConfig(), t.TempDir()
			cfg.Events, cfg.State = filepath.Join(dir, "events.yaml"), filepath.Join(dir, "state")
			writeFile(t, cfg.Events, "events: [{start: 2000-01-01T00:20:00Z, end: 2000-01-01T01:00:00Z, size: 79000}]")
			s, stop := begin(t, cfg, edgesUsing(c.cores, c.connections))
			synctest.Sleep(10 * time.Minute)
			if load, _ := s.current(); load != c.connections || s.published() != c.edges*cfg.Plan.PerPod {
				t.Errorf("%s: the current load is %v, and %v is published", name, load, s.published())
			}
			stop()
			s, stop = begin(t, cfg, edgesUsing(0, 0)) // only the state has the cost now
			defer stop()
			synctest.Sleep(9 * time.Minute)
			if got := math.Ceil(s.published() / cfg.Plan.PerPod); got != c.show {
				t.Errorf("%s: %v edges for the show, want %v", name, got, c.show)
			}
		})
	}
}

// An edge has a CPU rate only from its second reading on, also after one reading has failed.
func TestUnmeasuredCPUDoesNotLowerLoad(t *testing.T) {
	for name, usage := range map[string]demand.Usage{"no edge": {}, "one of two edges": {Edges: 1, Cores: 1, Connections: 250}} {
		synctest.Test(t, func(t *testing.T) {
			cfg, edges := cpuConfig(), edgesUsing(2, 500)
			cfg.State = filepath.Join(t.TempDir(), "state")
			_, stop := begin(t, cfg, edges)
			synctest.Sleep(10 * time.Minute)
			stop()
			edges.usage = usage
			s, stop := begin(t, cfg, edges)
			defer stop()
			for _, want := range []float64{80_000, max(500, 40_000*usage.Cores)} {
				synctest.Sleep(3 * time.Minute)
				if got := testutil.ToFloat64(s.m.load); got != want {
					t.Errorf("%s: the load is %v, want %v", name, got, want)
				}
			}
		})
	}
}

func TestCPUFromPrometheus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serviceOf(t, cpuConfig(), busyEdges{fake: &fake{load: func(time.Time) float64 { return 500 }}})
		cores := &fake{load: func(time.Time) float64 { return 2 }}
		s.cpu.edges, s.cpu.query = nil, cores
		stop := inBackground(t, s.Run)
		synctest.Sleep(time.Second)
		cores.set(func() { cores.err = errDown })
		synctest.Sleep(10 * time.Minute)
		stop()
		if y := s.history.load; y[0] != 80_000 || y[len(y)-8] != 80_000 || y[len(y)-1] != 500 {
			t.Errorf("want the CPU time of the past, retained for a while, then the connections: %v", y)
		}
	})
}

func TestSmallCrowdCostsWhatEdgesReport(t *testing.T) {
	for name, tc := range map[string]struct {
		reported demand.Cost
		weight   float64
	}{
		"CPU time runs out":   {demand.Cost{Cores: 105e-6, Share: 1.0 / 4800}, 6},
		"memory runs out":     {demand.Cost{Cores: 1e-6, Share: 1.0 / 10_000}, 2},
		"connections run out": {demand.Cost{Cores: 1e-6, Share: 1.0 / 40_000}, 1},
		"older edges":         {demand.Cost{}, 1},
	} {
		cost := &connectionCost{cores: 0.35, connections: 20_000, tick: minEvidence}
		cost.observe(demand.Usage{Edges: 1, Cores: 0.08, Connections: 200}, func() demand.Cost { return tc.reported })

		if got := cost.weight(); math.Abs(got-tc.weight) > 1e-9 {
			t.Errorf("%s: the weight is %v, want %v", name, got, tc.weight)
		}
	}
}

func TestScalingIsValidated(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"use cores":        func(c *Config) { c.CPU.PerPod = 700 },
		"set plan.per_pod": func(c *Config) { c.Plan.PerPod = 0 },
		"cpu.query":        func(c *Config) { c.Demand.Prometheus = "http://127.0.0.1:9090" },
		"set lease.name":   func(c *Config) { c.Scale.HPA = "edge" },
	} {
		cfg := cpuConfig()
		change(&cfg)
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
