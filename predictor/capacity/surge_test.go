package capacity_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/barrage-im/barrage/predictor/capacity"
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
