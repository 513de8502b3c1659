package arima_test

import (
	"math"
	"testing"

	"github.com/barrage-im/barrage/predictor/arima"
	"github.com/barrage-im/barrage/predictor/study/public"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestUnitRootsAgainstROnPublicSeries(t *testing.T) {
	need.Tier(t, need.Series)
	var r struct {
		Root []struct {
			Series string
			Diff   int
			KPSS   float64 `json:"kpss_mu"`
			Ndiffs *int    `json:"ndiffs_kpss"`
		} `json:"unit_root"`
	}
	public.ReadJSON(t, public.Path(t, "reference_R.json"), &r)
	seen := 0
	for _, ref := range r.Root {
		y := public.Values(t, "classic/"+ref.Series)
		if ref.Series == "presidents" {
			continue // R uses only the longest part without a missing sample
		}
		seen++
		x := append([]float64(nil), y...)
		if ref.Diff == 1 {
			for i := range x[1:] {
				x[i] = y[i+1] - y[i]
			}
			x = x[:len(x)-1]
		}
		if got := arima.KPSS(x); math.Abs(got-ref.KPSS) > 1e-8 {
			t.Errorf("%s, differenced %d times: KPSS %.10f, R %.10f", ref.Series, ref.Diff, got, ref.KPSS)
		}
		if ref.Ndiffs != nil && arima.Differences(y) != *ref.Ndiffs {
			t.Errorf("%s: %d differences, R %d", ref.Series, arima.Differences(y), *ref.Ndiffs)
		}
	}
	if seen < 30 {
		t.Errorf("only %d comparisons", seen)
	}
}

// For longer series, the model of Auto forecasts as well as the true order.
func TestAutoFindsWhatMadeTheSeries(t *testing.T) {
	y := simulated(4000, 9)
	m, err := arima.Auto(y, arima.Options{})
	if err != nil {
		t.Fatal(err)
	}
	made, err := arima.Fit(y, arima.Order{P: 2, D: 1, Q: 2}, arima.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if m.Order.D != 1 || m.AICc > made.AICc+1e-3 {
		t.Errorf("%v, AICc %f; the series is %v, %f", m.Order, m.AICc, made.Order, made.AICc)
	}
}
