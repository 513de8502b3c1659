package capacity_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/barrage-im/barrage/predictor/capacity"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestPolicyDoesNotOvershootAfterUnexpectedStep(t *testing.T) {
	for name, c := range map[string]struct {
		load    func(minute float64) float64
		maxPods int
	}{
		"the load doubles":                  {func(float64) float64 { return 500 }, 65},
		"a region returns over ten minutes": {func(m float64) float64 { return min(250, max(1, 25*(m-30))) }, 38},
	} {
		random := rand.New(rand.NewPCG(1, 2))
		noisy := func(y float64) float64 { return y * math.Exp(0.01*random.NormFloat64()) }
		history := make([]float64, 1000)
		for i := range history {
			history[i] = noisy(250 + 20*math.Sin(float64(i)/20))
		}
		p := newPolicy(t, config())
		p.Fit(history)
		pods, peak := 28, 0
		for i := range 4 * 150 {
			pods = p.Decide(capacity.Tick{Load: noisy(c.load(float64(i) / 4)), Replicas: pods, Ready: pods}).Replicas
			peak = max(peak, pods)
		}
		if peak > c.maxPods {
			t.Errorf("%s: up to %d pods, want at most %d", name, peak, c.maxPods)
		}
	}
}

func TestFallingLoadAddsNoPods(t *testing.T) {
	need.Tier(t, need.Slow)

	// A smooth week ends at the daily peak.
	const usualLoad = 490
	history := make([]float64, 8*24*60)
	for minute := range history {
		history[minute] = usualLoad - 190*(1-math.Cos(2*math.Pi*float64(minute)/(24*60)))
	}

	for name, remaining := range map[string]func(minute float64) float64{
		"to nothing at once":          func(float64) float64 { return 0 },
		"to a tenth in three minutes": func(minute float64) float64 { return max(0.1, 1-0.3*minute) },
	} {
		t.Run(name, func(t *testing.T) {
			random := rand.New(rand.NewPCG(1, 2))
			noisy := func(load float64) float64 { return load * math.Exp(0.003*random.NormFloat64()) }

			cfg := config()
			cfg.Seasons = []int{24 * 60, 7 * 24 * 60}
			policy := newPolicy(t, cfg)
			policy.Fit(history)

			pods := 51
			decide := func(load float64) {
				pods = policy.Decide(capacity.Tick{Load: noisy(load), Replicas: pods, Ready: pods}).Replicas
			}
			for range 40 {
				decide(usualLoad)
			}

			podsBefore := pods
			mostPods := pods
			for tick := 1; tick <= 4*30; tick++ {
				decide(usualLoad * remaining(float64(tick)/4))
				mostPods = max(mostPods, pods)
			}

			if mostPods > podsBefore {
				t.Errorf("the fleet grew from %d to %d pods", podsBefore, mostPods)
			}
			if limit := int(1.5*usualLoad*remaining(30)/cfg.PerPod) + 2; pods > limit {
				t.Errorf("%d pods after half an hour, want at most %d", pods, limit)
			}
		})
	}
}
