package backtest

import (
	"fmt"
	"math"

	"gonum.org/v1/gonum/stat/distuv"

	"github.com/barrage-im/barrage/predictor/arima"
)

const (
	// window is the number of past samples that the methods without seasons use: more
	// than a day of minutes, or five days of five-minute samples.
	window = 1500
	// reorderEvery is the number of origins after which the order of an ARIMA model is chosen
	// again. In between, its coefficients do not change, and only its state follows the
	// samples.
	reorderEvery = 8
)

// setNormalForecast fills in the quantiles of normal distributions.
func setNormalForecast(f *Forecast, h int, point, sd float64) {
	f.Point[h] = point
	for i, p := range Levels() {
		f.Quantiles[h][i] = point + sd*distuv.UnitNormal.Quantile(p)
	}
}

// past has the samples that a method has received. A missing sample is replaced by the
// one before it.
type past struct{ y []float64 }

func (p *past) Observe(y []float64) {
	for _, v := range y {
		if math.IsNaN(v) {
			if len(p.y) == 0 {
				continue // the series begins with its first known sample
			}
			v = p.y[len(p.y)-1]
		}
		p.y = append(p.y, v)
	}
}

func (p *past) tail(n int) []float64 { return p.y[max(0, len(p.y)-n):] }

// spread returns the root mean square of the differences at the lag.
func spread(y []float64, lag int) float64 {
	sum, n := 0.0, 0
	for t := lag; t < len(y); t++ {
		sum += (y[t] - y[t-lag]) * (y[t] - y[t-lag])
		n++
	}
	return math.Sqrt(sum / float64(max(1, n)))
}

// Naive forecasts the last sample, which is best for a random walk.
func Naive() Method { return &naive{} }

type naive struct{ past }

func (*naive) Name() string { return "naive" }

func (m *naive) Forecast(f *Forecast) error {
	y := m.tail(window)
	sd := spread(y, 1)
	for h := range f.Point {
		setNormalForecast(f, h, y[len(y)-1], sd*math.Sqrt(float64(h+1)))
	}
	return nil
}

// SeasonalNaive forecasts the sample one season before, as R's snaive does.
func SeasonalNaive(name string, season int) Method { return &seasonalNaive{name: name, season: season} }

type seasonalNaive struct {
	past

	name   string
	season int
}

func (m *seasonalNaive) Name() string { return m.name }

func (m *seasonalNaive) Forecast(f *Forecast) error {
	y := m.tail(max(4*m.season, window))
	if len(y) <= m.season {
		return fmt.Errorf("%d samples are less than the season of %d", len(y), m.season)
	}

	sd := spread(y, m.season)
	for h := range f.Point {
		ago := m.season * (h/m.season + 1)
		setNormalForecast(f, h, y[len(y)+h-ago], sd*math.Sqrt(float64(h/m.season+1)))
	}
	return nil
}

// Theta is the theta method of Assimakopoulos and Nikolopoulos (2000), in the form of
// Hyndman and Billah (2003): exponential smoothing with half the drift of the trend line.
// The intervals are those of the exponential smoothing.
func Theta() Method { return &theta{} }

type theta struct{ past }

func (*theta) Name() string { return "theta" }

func (m *theta) Forecast(f *Forecast) error {
	y := m.tail(window)
	alpha, level, sd := smooth(y)
	drift := slope(y) / 2
	for h := range f.Point {
		// The amount by which the smoothing lags behind the trend line.
		lag := (1 - math.Pow(1-alpha, float64(len(y)))) / alpha
		setNormalForecast(f, h, level+drift*(float64(h)+lag), sd*math.Sqrt(1+float64(h)*alpha*alpha))
	}
	return nil
}

// smooth is simple exponential smoothing with the weight that has the least squared
// error.
func smooth(y []float64) (alpha, level, sd float64) {
	best := math.Inf(1)
	for a := 0.02; a <= 1; a += 0.02 {
		l := y[0]
		sum := 0.0
		for _, v := range y[1:] {
			e := v - l
			sum += e * e
			l += a * e
		}
		if sum < best {
			best = sum
			alpha = a
			level = l
		}
	}
	return alpha, level, math.Sqrt(best / float64(max(1, len(y)-1)))
}

// slope returns the slope of the least-squares line, per sample.
func slope(y []float64) float64 {
	n := float64(len(y))
	if n < 2 {
		return 0
	}

	var sum, moment float64
	for i, v := range y {
		sum += v
		moment += float64(i) * v
	}
	middle := (n - 1) / 2
	return (moment - middle*sum) / (n * (n*n - 1) / 12)
}

// ARIMA is a model without a season. AICc chooses its order on the last samples, like R's
// auto.arima.
func ARIMA() Method { return &autoARIMA{} }

type autoARIMA struct {
	past

	model *arima.Model
	age   int // origins since the order was chosen
}

func (*autoARIMA) Name() string { return "auto.arima" }

func (m *autoARIMA) Observe(y []float64) {
	m.past.Observe(y)
	for _, v := range y {
		if m.model != nil {
			m.model.Update(v)
		}
	}
}

func (m *autoARIMA) Forecast(f *Forecast) error {
	if m.model == nil || m.age == reorderEvery {
		model, err := arima.Auto(m.tail(window), arima.Options{})
		if err != nil {
			return err
		}
		m.model = model
		m.age = 0
	}

	m.age++
	mean, sd := m.model.Forecast(len(f.Point))
	for h := range f.Point {
		setNormalForecast(f, h, mean[h], sd[h])
	}
	return nil
}
