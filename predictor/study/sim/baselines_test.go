package sim_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/barrage-im/barrage/predictor/hpa"
	"github.com/barrage-im/barrage/predictor/study/public"
	"github.com/barrage-im/barrage/predictor/study/sim"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// baseline has the results of the reference program for one trace.
type baseline struct {
	Capacity float64          `json:"capacity_per_pod"`
	Ticks    int              `json:"ticks"`
	Oracle   sim.OracleResult `json:"oracle"`
	Headroom sim.OracleResult `json:"oracle_headroom_0.8"`
	Policies map[string][]struct {
		sim.Result
		Target float64 `json:"target"`
	} `json:"policies"`
	Summary map[string]map[string]*float64 `json:"summary"`
}

// For the public traces, the oracle, the HPA and the frontier are the same as in the
// reference program.
func TestBaselinesOnPublicSeries(t *testing.T) {
	need.Tier(t, need.Series)
	var want struct {
		Traces map[string]baseline `json:"traces"`
	}
	public.ReadJSON(t, public.Path(t, "autoscale_baselines.json"), &want)
	var config public.Config
	public.ReadJSON(t, public.Path(t, "config.json"), &config)
	if len(want.Traces) != len(config.Traces)*len(config.Settings.Startup) {
		t.Fatalf("%d baselines of %d traces", len(want.Traces), len(config.Traces))
	}
	for name, c := range config.Traces {
		trace := public.Trace(t, name, c)
		for _, startup := range config.Settings.Startup {
			key := fmt.Sprintf("%s@%ds", name, startup)
			s := sim.Settings{StartupSeconds: startup, DrainSeconds: config.Settings.Drain, Min: config.Settings.Min}
			t.Run(key, func(t *testing.T) { compare(t, trace, s, want.Traces[key]) })
		}
	}
}

func compare(t *testing.T, trace *sim.Trace, s sim.Settings, want baseline) {
	c := trace.Capacity(50)
	if math.Abs(c-want.Capacity) > 1e-6 || trace.Ticks() != want.Ticks {
		t.Errorf("capacity %v and %d ticks, want %v and %d", c, trace.Ticks(), want.Capacity, want.Ticks)
	}
	if got := sim.Oracle(trace, c, s, 1); got != want.Oracle {
		t.Errorf("oracle %+v, want %+v", got, want.Oracle)
	}
	if got := sim.Oracle(trace, c, s, 0.8); got != want.Headroom {
		t.Errorf("oracle with headroom %+v, want %+v", got, want.Headroom)
	}
	var targets []float64
	for _, r := range want.Policies["hpa_reactive"] {
		targets = append(targets, r.Target)
		got := sim.ReplayAll(trace, c, s, referenceHPA(r.Target*c, s))[0].Score(trace, c)
		got.CostVsOracle = r.CostVsOracle // computed by Sweep, see below
		got.Deepest = 0                   // the reference program does not report it
		if got != r.Result {
			t.Errorf("HPA at %v:\n got %+v\nwant %+v", r.Target, got, r.Result)
		}
	}
	frontier := sim.Sweep(trace, c, s, targets, func(target float64) sim.Policy {
		return referenceHPA(target*c, s)
	})
	for _, pct := range []float64{1, 0.5, 0.1, 0.05} {
		cost, ok := frontier.CostAt(pct)
		wanted, known := want.Summary["hpa_reactive"][levelKey(pct)]
		if !known || ok != (wanted != nil) || ok && math.Abs(cost-*wanted) > 1e-9 {
			t.Errorf("cost at %v %%: %v (%v)", pct, cost, ok)
		}
	}
}

// referenceHPA is the reference program's autoscaler. Its window includes both ends, and is empty at the start.
func referenceHPA(target float64, s sim.Settings) sim.Policy {
	rules := hpa.Default(s.Min, sim.MaxPods)
	rules.Down.Window += time.Second
	controller := hpa.New(rules)
	controller.Step(-time.Hour, s.Min)
	return func(v sim.View) int {
		return controller.Step(time.Duration(v.Tick)*hpa.Period, v.Replicas, hpa.Metric{Value: v.Metric, Target: target})
	}
}

func levelKey(pct float64) string {
	if pct == 1 {
		return "cost_at_1.0%"
	}
	return fmt.Sprintf("cost_at_%v%%", pct)
}
