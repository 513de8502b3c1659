package backtest_test

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"gonum.org/v1/gonum/stat"

	"github.com/barrage-im/barrage/predictor/study/backtest"
	"github.com/barrage-im/barrage/predictor/study/public"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The limits: geometric means over the public load traces of the error relative to R's
// auto.arima, and the worst trace relative to its best single anchor.
const (
	barMAE   = 0.61
	barSPL   = 0.58
	barTrace = 1.03
)

// single has the anchors that are one method and not a combination.
func single(name string) bool {
	return !strings.HasPrefix(name, "comb") && !strings.HasPrefix(name, "online") && !strings.HasPrefix(name, "best")
}

// coverage is the share of samples inside an interval, by origin.
type coverage struct{ in80, in95, all []float64 }

func (c *coverage) add(y []float64, q [][]float64) {
	var in80, in95 float64
	for h, v := range y {
		if v >= q[h][3] && v <= q[h][7] {
			in80++
		}
		if v >= q[h][1] && v <= q[h][9] {
			in95++
		}
	}
	c.in80, c.in95, c.all = append(c.in80, in80), append(c.in95, in95), append(c.all, float64(len(y)))
}

// spread returns the standard error of a share, by a bootstrap of blocks of origins,
// because neighbouring origins depend on each other.
func (c *coverage) spread(hits []float64) float64 {
	const block, times = 10, 400
	random := rand.New(rand.NewPCG(1, 1))
	shares := make([]float64, times)
	for i := range shares {
		var in, all float64
		for range (len(hits) + block - 1) / block {
			from := random.IntN(len(hits))
			for k := range block {
				in += hits[(from+k)%len(hits)]
				all += c.all[(from+k)%len(hits)]
			}
		}
		shares[i] = in / all
	}
	return stat.PopStdDev(shares, nil)
}

// kept has earlier forecasts, by origin.
type kept map[int]backtest.Forecast

func (kept) Name() string { return "kept" }

func (kept) Observe([]float64) {}

func (k kept) Forecast(f *backtest.Forecast) error {
	copy(f.Point, k[f.Origin].Point)
	for h, q := range k[f.Origin].Quantiles {
		copy(f.Quantiles[h], q)
	}
	return nil
}

// TestForecastsOnPublicSeries forecasts the public traces from the same origins as the reference
// study. For the coverage, it uses all other origins of the test part too.
func TestForecastsOnPublicSeries(t *testing.T) {
	need.Tier(t, need.Series)
	var cfg struct {
		Series map[string]struct{ M, W, Test, Stride, H int }
	}
	var anchors map[string]map[string]struct{ MAE, SPL float64 }
	public.ReadJSON(t, public.Path(t, "config.json"), &cfg)
	public.ReadJSON(t, public.Path(t, "anchor_scores.json"), &anchors)
	names := slices.Sorted(maps.Keys(cfg.Series))
	var mae, spl float64
	t.Log("trace                  MAE    SPL  of auto.arima, MAE   SPL  of the best anchor; inside 80 %, 95 % at the reference study's origins; at all origins")
	for _, name := range names {
		c := cfg.Series[name]
		y := public.Values(t, name)
		run := func(stride int, m backtest.Method) backtest.Row {
			o := backtest.Options{Horizon: c.H, Seasons: []int{c.M, c.W}, Test: c.Test, Stride: stride, Keep: c.Test}
			r, err := backtest.Run(y, o, []backtest.Method{m})
			if err != nil {
				t.Fatal(err)
			}
			return r.Rows[0]
		}
		own, err := backtest.Ensemble(c.H, []int{c.M, c.W}, nil)
		if err != nil {
			t.Fatal(err)
		}
		all := run(1, own)
		made := kept{}
		for _, f := range all.Forecasts {
			made[f.Origin] = f
		}
		s := run(c.Stride, made)
		others, err := backtest.EnsembleWithoutEMD(c.H, []int{c.M, c.W}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if without := run(c.Stride, others); s.MAE > 1.002*without.MAE || s.SPL > 1.002*without.SPL {
			t.Errorf("%s: with EMD-ARIMA the error is %.4f of that without it, the pinball loss %.4f", name, s.MAE/without.MAE, s.SPL/without.SPL)
		}
		var inside coverage
		for _, f := range s.Forecasts {
			inside.add(y[f.Origin:f.Origin+c.H], f.Quantiles)
		}
		base := anchors[name]["auto_arima"]
		bestMAE, bestSPL := math.Inf(1), math.Inf(1)
		for m, v := range anchors[name] {
			if single(m) {
				bestMAE, bestSPL = min(bestMAE, v.MAE), min(bestSPL, v.SPL)
			}
		}
		mae += math.Log(s.MAE/base.MAE) / float64(len(names))
		spl += math.Log(s.SPL/base.SPL) / float64(len(names))
		t.Logf("%-22s %.3f  %.3f                %.3f  %.3f                     %.3f ± %.3f, %.3f ± %.3f   %.3f, %.3f", name, s.MAE/base.MAE, s.SPL/base.SPL,
			s.MAE/bestMAE, s.SPL/bestSPL, s.Cov80, inside.spread(inside.in80), s.Cov95, inside.spread(inside.in95), all.Cov80, all.Cov95)
		if worst := max(s.MAE/bestMAE, s.SPL/bestSPL); worst > barTrace {
			t.Errorf("%s: %.3f of its best anchor, the bar is %.2f", name, worst, barTrace)
		}
		// The goals are 0.78 to 0.83 and 0.94 to 0.96. At the few origins of the
		// reference study, chance decides whether they are met (see the ± above). So the
		// test uses all origins and tolerates a difference of one percent: it only
		// detects that the intervals become worse.
		if all.Cov80 < 0.77 || all.Cov80 > 0.84 || all.Cov95 < 0.935 || all.Cov95 > 0.965 {
			t.Errorf("%s: intervals of 80 %% and 95 %% contain %.3f and %.3f of the samples", name, all.Cov80, all.Cov95)
		}
	}
	t.Logf("geometric means: MAE %.3f (bar %.2f), SPL %.3f (bar %.2f)", math.Exp(mae), barMAE, math.Exp(spl), barSPL)
	if math.Exp(mae) > barMAE || math.Exp(spl) > barSPL {
		t.Error("a limit is exceeded")
	}
}
