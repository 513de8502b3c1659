package emdarima_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/predictor/arima"
	"github.com/barrage-im/barrage/predictor/emd"
	"github.com/barrage-im/barrage/predictor/emdarima"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// forecast returns the forecast of the h samples after y.
func forecast(t *testing.T, y []float64, h, day int) []float64 {
	t.Helper()
	f, err := emdarima.New(h, day)
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range y {
		f.Observe(v)
	}
	point := make([]float64, h)
	if !f.Forecast(point) {
		t.Fatalf("no forecast after %d samples", len(y))
	}
	return point
}

// walk returns a random walk with noise. Its past says little about its future.
func walk(n int, seed uint64) []float64 {
	random := rand.New(rand.NewPCG(seed, 3))
	y := make([]float64, n)
	level := 100.0
	for i := range y {
		level += random.NormFloat64()
		y[i] = level + random.NormFloat64()
	}
	return y
}

// leaky decomposes past and future together, like many published comparisons, and
// forecasts each mode from the part before the origin.
func leaky(t *testing.T, y []float64, origin, h int) []float64 {
	t.Helper()
	from := max(0, origin-emdarima.Window)
	modes, residue, err := emd.Decompose(y[from:origin+h], emd.Options{})
	if err != nil {
		t.Fatal(err)
	}
	sum := make([]float64, h)
	for _, m := range append(modes, residue) {
		model, err := arima.Fit(m[:origin-from], arima.Order{P: 3}, arima.Options{Constant: true})
		if err != nil {
			t.Fatal(err)
		}
		mean, _ := model.Forecast(h)
		for i, v := range mean {
			sum[i] += v
		}
	}
	return sum
}

// Decomposing past and future together seems to improve the forecast, but uses knowledge
// of the future. This test shows the size of the effect, so that such figures are not
// mistaken for results.
func TestLeakSeemsToHelp(t *testing.T) {
	need.Tier(t, need.Slow)
	const h = 10
	y := walk(1100, 1)
	var honest, leak, naive float64
	for origin := 600; origin+h <= len(y); origin += 30 {
		point := forecast(t, y[:origin], h, 0)
		cheat := leaky(t, y, origin, h)
		for i := range h {
			honest += math.Abs(y[origin+i] - point[i])
			leak += math.Abs(y[origin+i] - cheat[i])
			naive += math.Abs(y[origin+i] - y[origin-1])
		}
	}
	t.Logf("error relative to the last sample as forecast: honest %.2f, leaky %.2f", honest/naive, leak/naive)
	if leak > 0.9*honest {
		t.Errorf("the leaky error is %.2f of the honest one: the comparison shows nothing", leak/honest)
	}
	if honest < 0.8*naive {
		t.Errorf("the honest forecast of a random walk has %.2f of the naive error: it knows what it cannot", honest/naive)
	}
}

// Samples after the origin do not change any bit of a forecast: neither of the first one,
// nor of later ones that use samples since the fit.
func TestFutureDoesNotMatter(t *testing.T) {
	need.Tier(t, need.Slow)
	const from, h = 2600, 8
	y := walk(from+100, 2)
	other := slices.Clone(y)
	for i := from; i < len(other); i++ {
		other[i] = -1e6
	}
	course := func(y []float64) (all [][]float64) {
		f, err := emdarima.New(h, 1440)
		if err != nil {
			t.Fatal(err)
		}
		for i, v := range y {
			f.Observe(v)
			if i >= from-20 {
				point := make([]float64, h)
				if !f.Forecast(point) {
					t.Fatalf("no forecast after %d samples", i+1)
				}
				all = append(all, point)
			}
		}
		return all
	}
	a, b := course(y), course(other)
	for i := range a {
		if same := slices.Equal(a[i], b[i]); same != (i < 20) {
			t.Errorf("the forecast from sample %d is the same with another future: %v", from-20+i, same)
		}
	}
}

// A day of minutes is longer than the window, but the means cover it.
func TestDayOfMinutesIsSeen(t *testing.T) {
	random := rand.New(rand.NewPCG(4, 4))
	y := make([]float64, 4*1440)
	for i := range y {
		y[i] = 500 + 400*math.Sin(2*math.Pi*float64(i)/1440) + 5*random.NormFloat64()
	}
	const h = 120
	var seen, blind, all float64
	for origin := 3 * 1440; origin+h <= len(y); origin += 360 {
		with, without := forecast(t, y[:origin], h, 1440), forecast(t, y[:origin], h, 0)
		seen += math.Abs(y[origin+h-1] - with[h-1])
		blind += math.Abs(y[origin+h-1] - without[h-1])
		all += math.Abs(y[origin+h-1] - y[origin-1])
	}
	t.Logf("two hours ahead: %.2f of the naive error, %.2f without a day", seen/all, blind/all)
	if seen > 0.5*blind {
		t.Errorf("two hours ahead the error is %.2f of that without a day", seen/blind)
	}
}

// A season that is shorter than the window is found if the modes do not mix. They do mix
// if there is noise on the steep parts of the season, because the noise has no extrema
// there.
func TestSeasonIsForecast(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 5))
	y := make([]float64, 624)
	for i := range y {
		y[i] = 100 + 40*math.Sin(2*math.Pi*float64(i)/48) + 30*math.Sin(2*math.Pi*float64(i)/6) + 0.5*random.NormFloat64()
	}
	point := forecast(t, y[:600], 24, 48)
	var own, naive float64
	for i, v := range point {
		own += math.Abs(y[600+i] - v)
		naive += math.Abs(y[600+i] - y[599])
	}
	if own > 0.9*naive {
		t.Errorf("the error is %.2f of the naive one", own/naive)
	}
}

func TestOddSeries(t *testing.T) {
	line := make([]float64, 300)
	for i := range line {
		line[i] = float64(i)
	}
	shift := walk(600, 7)
	for i := 300; i < 600; i++ {
		shift[i] *= 1000
	}
	for name, y := range map[string][]float64{"constant": slices.Repeat([]float64{3}, 200), "linear": line, "shift": shift, "few": walk(24, 9)} {
		for _, v := range forecast(t, y, 6, 24) {
			if math.IsNaN(v) || math.IsInf(v, 0) {
				t.Fatalf("%s: %v", name, v)
			}
		}
	}
	f, err := emdarima.New(1, 0)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 23 {
		if f.Forecast(make([]float64, 1)) {
			t.Errorf("a forecast after %d samples", i)
		}
		f.Observe(1)
	}
	for _, c := range [][2]int{{0, 0}, {-1, 0}, {emdarima.MaxHorizon + 1, 0}, {1, -1}, {1, emdarima.MaxDay + 1}} {
		if _, err := emdarima.New(c[0], c[1]); !errors.Is(err, emdarima.ErrSize) {
			t.Errorf("horizon %d, day %d: %v, want ErrSize", c[0], c[1], err)
		}
	}
}

// BenchmarkForecast fits two days of minutes and forecasts 15 minutes.
func BenchmarkForecast(b *testing.B) {
	f, err := emdarima.New(15, 1440)
	if err != nil {
		b.Fatal(err)
	}
	y := walk(1<<14, 1)
	for _, v := range y[:3*1440] {
		f.Observe(v)
	}
	point := make([]float64, 15)
	i := 3 * 1440
	b.ReportAllocs()
	for b.Loop() {
		f.Observe(y[i])
		f.Forecast(point)
		i++
		if i == len(y) {
			i = 3 * 1440
		}
	}
}
