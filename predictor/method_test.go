package predictor

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/predictor/habit"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// evenings is three days of minutes, and four hours of the next day. The load is
// small, except for one hour that starts at the given minute of each day.
func evenings(crowd int) []float64 {
	random := rand.New(rand.NewPCG(3, 3))
	y := make([]float64, 3*1440+240)
	for i := range y {
		y[i] = 10 + random.Float64()
		if m := i%1440 - crowd; m >= 0 && m < 60 && i < 3*1440 {
			y[i] += 50
		}
	}
	return y
}

// After three days of history, a crowd that arrives at the same time each day is
// forecast before it arrives.
func TestThreeDaysForeseeACrowd(t *testing.T) {
	need.Tier(t, need.Slow)
	cfg := Default()
	cfg.Plan.Lead = 10 * time.Minute
	e, err := newEngine(cfg)
	if err != nil {
		t.Fatal(err)
	}
	const crowd = 180
	y := evenings(crowd)
	now := 3*1440 + 120
	start := time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)
	h := &history{step: cfg.Step, limit: cfg.length(), next: start.Add(time.Duration(now) * cfg.Step), load: y[:now]}
	if err := e.fit(h, nil); err != nil {
		t.Fatal(err)
	}
	at := map[int]float64{} // minutes before the crowd
	for ; now < 3*1440+crowd; now++ {
		at[3*1440+crowd-now] = e.plan.Want(y[now-1], 0, false)
		e.step(y[now], start.Add(time.Duration(now)*cfg.Step), nil)
	}
	t.Logf("wanted 40, 9, 5 and 1 min before the crowd: %.0f, %.0f, %.0f, %.0f", at[40], at[9], at[5], at[1])
	if at[40] > 13 || at[9] < 16 {
		t.Errorf("for a crowd of 60 at a load of 10 there are wanted %.0f 40 min before it and %.0f 9 min before it", at[40], at[9])
	}
}

// The configured method makes the forecast. Its weight and its own error are
// published as metrics.
func TestMethodIsChosen(t *testing.T) {
	need.Tier(t, need.Slow)
	for method, alone := range map[string]bool{Ensemble: false, EMDARIMA: true} {
		cfg := Default()
		cfg.Forecast.Method, cfg.Plan.PerPod = method, 100
		reg := prometheus.NewRegistry()
		s, err := newService(cfg, &fake{}, func() bool { return true }, nil, reg)
		if err != nil {
			t.Fatal(err)
		}
		start := time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)
		y := evenings(180)[:3000]
		if err := s.engine.fit(&history{step: cfg.Step, limit: cfg.length(), next: start, load: y}, nil); err != nil {
			t.Fatal(err)
		}
		for i := range 20 {
			s.engine.step(10, start.Add(time.Duration(i)*cfg.Step), nil)
		}
		s.m.show(s.engine)
		weight, own := gauge(t, reg, "barrage_predictor_expert_weight_ratio", "emd-arima"), gauge(t, reg, "barrage_predictor_expert_error_load", "emd-arima")
		if (weight == 1) != alone || !(weight >= 0) || !(own > 0) {
			t.Errorf("%s: emd-arima has %v of the forecast, and an error of %v", method, weight, own)
		}
		if _, policy := s.engine.plan.(*podPlanner); policy == alone {
			t.Errorf("%s: the capacity policy, which forecasts by itself, decides: %v", method, policy)
		}
	}
	cfg := Default()
	cfg.Forecast.Method = "astrology"
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "use ensemble or emd-arima") {
		t.Errorf("an unknown method: %v", err)
	}
}

// If a pod can carry less than configured, the quantile requests more load.
func TestQuantileKnowsWhatPodCarries(t *testing.T) {
	made := false
	p := &quantilePlanner{hasForecast: &made, perPod: 100, loadFactor: 1, ceiling: habit.NewCeiling(time.Minute, time.Minute)}
	p.lastWeek.Interval = time.Minute
	if got := p.Want(1000, 0, false); got != 1000 {
		t.Errorf("wanted %v for a load of 1000", got)
	}
	p.SetFleet(50, 0)
	if got := p.Want(1000, 0, false); got != 2000 {
		t.Errorf("wanted %v where a pod carries half of what is configured", got)
	}
}

// gauge returns a metric of an expert, for the first steps.
func gauge(t *testing.T, reg *prometheus.Registry, name, expert string) float64 {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			labels := map[string]string{}
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			if labels["expert"] == expert && labels["steps"] == "1-3" {
				return m.GetGauge().GetValue()
			}
		}
	}
	return math.NaN()
}
