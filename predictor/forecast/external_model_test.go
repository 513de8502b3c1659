package forecast_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/barrage-im/barrage/predictor/forecast"
)

// secret is a load with jumps that can only be predicted with its seed.
func secret(n int) []float64 {
	random := rand.New(rand.NewPCG(9, 9))
	y := make([]float64, n)
	for i := range y {
		y[i] = 100 + 100*random.Float64()
	}
	return y
}

// An initiate knows the series, and returns it with a constant error.
type initiate struct {
	y       []float64
	off     float64
	seen    int
	queries int
}

func (*initiate) Name() string { return "initiate" }

func (e *initiate) Observe(float64) { e.seen++ }

func (e *initiate) Forecast(dst []float64) bool {
	e.queries++
	for h := range dst {
		dst[h] = e.y[min(e.seen+h, len(e.y)-1)] + e.off
	}
	return true
}

// evaluateExternal returns the mean error one step ahead over the last samples, with the given
// expert.
func evaluateExternal(t *testing.T, y []float64, alone bool, external forecast.Expert) (float64, *forecast.Forecaster) {
	t.Helper()
	f, err := forecast.New(forecast.Config{Horizon: 5, Quantiles: few, External: external, Alone: alone})
	if err != nil {
		t.Fatal(err)
	}
	from := len(y) - 1000
	f.Fit(y[:from], nil)
	sum := 0.0
	for _, v := range y[from:] {
		sum += math.Abs(v - get(t, f).Point[0])
		f.Update(v, nil)
	}
	return sum / 1000, f
}

func weightOf(f *forecast.Forecaster, name string) forecast.Weight {
	for _, w := range f.Weights() {
		if w.Expert == name {
			return w
		}
	}
	return forecast.Weight{}
}

// An external model that knows the series makes most of the forecast. One that misleads has no
// influence.
func TestExternalModelEarnsItsShare(t *testing.T) {
	y := secret(4000)
	without, _ := evaluateExternal(t, y, false, nil)
	good := &initiate{y: y, off: 2}
	with, f := evaluateExternal(t, y, false, good)
	if w := weightOf(f, "initiate"); with > 0.5*without || w.Share[0] < 0.7 || math.Abs(w.Error[0]-2) > 0.1 {
		t.Errorf("an expert that knows: %.1f instead of %.1f, %+v", with, without, w)
	}
	if good.seen != len(y) || good.queries > 1000+500 {
		t.Errorf("it saw %d of %d samples, and was asked %d times", good.seen, len(y), good.queries)
	}
	with, f = evaluateExternal(t, y, false, &initiate{y: y, off: 500})
	if w := weightOf(f, "initiate"); with > 1.001*without || w.Share[0] > 0.001 {
		t.Errorf("an expert that misleads: %.1f instead of %.1f, %+v", with, without, w)
	}
}

// Alone, an external model makes the whole forecast, even if the other experts would be better.
// The quantiles are calibrated with its errors.
func TestExternalModelAlone(t *testing.T) {
	y := secret(4000)
	got, f := evaluateExternal(t, y, true, &initiate{y: y, off: 80})
	if w := weightOf(f, "initiate"); w.Share[0] != 1 {
		t.Errorf("it has %v of the forecast", w.Share)
	}
	if got > 20 { // the quantiles have learnt that the forecast is always 80 too high
		t.Errorf("the median is %.1f off", got)
	}
	if _, err := forecast.New(forecast.Config{Horizon: 5, Quantiles: few, Alone: true}); !errors.Is(err, forecast.ErrConfig) {
		t.Errorf("alone without an external model: %v, want ErrConfig", err)
	}
}
