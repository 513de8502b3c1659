package sim

import "testing"

func TestEqualServiceIgnoresDearSettingsThatGainLittle(t *testing.T) {
	result := func(cost, short float64) Result {
		return Result{BilledPodHours: cost, CostVsOracle: cost, ViolationPct: short}
	}
	f := Frontier{result(2.33, 0.55), result(1.3, 9), result(1.35, 0.56), result(1.1, 3)}.efficient()
	if len(f) != 3 {
		t.Errorf("a setting that costs more and serves worse is kept: %+v", f)
	}
	for _, rival := range []float64{0, 0.55} {
		if cost, ok := f.CostAt(f.Matching(rival)); !ok || cost > 1.35 || cost < 1.3 {
			t.Errorf("a rival with %v %% is compared with a cost of %v (%v)", rival, cost, ok)
		}
	}
}
