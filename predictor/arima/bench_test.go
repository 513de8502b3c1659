package arima_test

import (
	"math/rand/v2"
	"testing"

	"github.com/barrage-im/barrage/predictor/arima"
	"github.com/barrage-im/barrage/predictor/study/public"
)

// simulated returns n samples of a series with the order (2,1,2).
func simulated(n int, seed uint64) []float64 {
	rng := rand.New(rand.NewPCG(seed, 1))
	y := make([]float64, n)
	var w1, w2, e1, e2, level float64
	for t := range y {
		e := rng.NormFloat64()
		w := 1.1*w1 - 0.4*w2 + e - 0.5*e1 + 0.2*e2
		w1, w2, e1, e2 = w, w1, e, e1
		level += w
		y[t] = level
	}
	return y
}

func BenchmarkFit212(b *testing.B) {
	y := simulated(10_080, 1)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := arima.Fit(y, arima.Order{P: 2, D: 1, Q: 2}, arima.Options{}); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkUpdate(b *testing.B) {
	y := simulated(2000, 1)
	m, err := arima.Fit(y, arima.Order{P: 2, D: 1, Q: 2}, arima.Options{})
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		m.Update(y[i%len(y)])
	}
}

func BenchmarkForecast15(b *testing.B) {
	m, err := arima.Fit(simulated(2000, 1), arima.Order{P: 2, D: 1, Q: 2}, arima.Options{})
	if err != nil {
		b.Fatal(err)
	}
	mean, sd := make([]float64, 15), make([]float64, 15)
	b.ReportAllocs()
	for b.Loop() {
		m.ForecastInto(mean, sd)
	}
}

func BenchmarkAuto(b *testing.B) {
	for _, c := range []struct {
		name string
		y    []float64
	}{
		{"10080", simulated(10_080, 1)},
		{"10080b", simulated(10_080, 2)},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := arima.Auto(c.y, arima.Options{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// Measures real load. It needs the forecasting data beside the project.
func BenchmarkAutoOnLoad(b *testing.B) {
	for _, c := range []struct {
		file     string
		from, to int
	}{
		{"wc98_group_1min", 8000, 18_080},
		{"nasa_jul95_1min", 8000, 18_080},
	} {
		y := public.Values(b, c.file)[c.from:c.to]
		b.Run(c.file, func(b *testing.B) {
			for b.Loop() {
				if _, err := arima.Auto(y, arima.Options{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
