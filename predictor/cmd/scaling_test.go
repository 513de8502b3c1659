package cmd

import (
	"math"
	"testing"
	"time"

	"github.com/barrage-im/barrage/predictor/study/public"
	"github.com/barrage-im/barrage/predictor/study/sim"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// maxOverhead limits the predictor's overhead, relative to that of the cheapest HPA with equal service.
const maxOverhead = 0.7

// replayDefault returns the default predictor's percentage of minutes with too few pods, and its overhead.
func replayDefault(t *testing.T, trace *sim.Trace, pods, startup int) (short, overhead float64) {
	t.Helper()
	o := defaultSimulate()
	o.Pods = pods
	r, err := o.replay(trace, time.Duration(startup)*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	short, overhead = r.Policies[1].Plotted.ViolationPct, *r.headline()
	t.Logf("%s, %d pods that start in %d s: %.2f %% of the minutes short, %.3f of the HPA's overhead", trace.Name, pods, startup, short, overhead)
	return short, overhead
}

// madeTrace returns the last days of a load, with a seed that the policy was not developed on.
func madeTrace(t *testing.T, kind string, history, test int, noise float64) *sim.Trace {
	t.Helper()
	y, err := sim.Made(kind, 11)
	if err != nil {
		t.Fatal(err)
	}
	trace, err := sim.NewTrace(kind, y[len(y)-(history+test)*1440:], 60, test*1440, []int{1440}, noise)
	if err != nil {
		t.Fatal(err)
	}
	return trace
}

// A smooth load needs a margin far below the HPA's tolerance, so a metric alone would not carry out the plan.
func TestSmoothLoadIsServed(t *testing.T) {
	need.Tier(t, need.Slow)
	trace := madeTrace(t, "viewers", 3, 3, 0.003)
	for _, pods := range []int{10, 50} {
		if short, overhead := replayDefault(t, trace, pods, 90); short > 1 || overhead > maxOverhead {
			t.Error("too many minutes are short, or the overhead is too high")
		}
	}
}

// The limits are a tenth above the measured overheads. Random bursts cost more than with the cheapest HPA.
func TestCostOfIrregularLoads(t *testing.T) {
	need.Tier(t, need.Slow)
	for kind, limits := range map[string][2]float64{
		"calls": {0.45, 0.22}, "festival": {0.79, 0.83}, "square": {0.95, 1.01},
		"bursts": {1.25, 5}, "raids": {1.17, 1.58}, "spikes": {1.7, 1.9},
	} {
		trace := madeTrace(t, kind, 11, 5, sim.DefaultNoise)
		for i, startup := range []int{90, 300} {
			if _, overhead := replayDefault(t, trace, 50, startup); overhead > limits[i] {
				t.Error("the overhead is too high")
			}
		}
	}
}

func TestScalingOnPublicSeries(t *testing.T) {
	need.Tier(t, need.Series)
	var cfg public.Config
	public.ReadJSON(t, public.Path(t, "config.json"), &cfg)
	for _, startup := range cfg.Settings.Startup {
		mean := 1.0
		for name, c := range cfg.Traces {
			short, overhead := replayDefault(t, public.Trace(t, name, c), 50, startup)
			if short > 1.5 {
				t.Error("too many minutes are short")
			}
			mean *= math.Pow(overhead, 1/float64(len(cfg.Traces)))
		}
		if mean > maxOverhead {
			t.Errorf("pods start in %d s: the mean overhead is %.3f", startup, mean)
		}
	}
}
