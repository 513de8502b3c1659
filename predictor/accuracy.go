package predictor

import (
	"math"
	"slices"

	"github.com/barrage-im/barrage/predictor/forecast"
)

// accuracy compares forecasts with the samples that they were made for, separately
// for each number of steps ahead. It keeps the forecasts of the newest steps. A
// missing sample is skipped.
type accuracy struct {
	levels         []float64           // the quantiles that each forecast has, such as 0.95
	forecasts      []forecast.Forecast // ring buffer, by step
	valid          []bool              // whether the same slot of forecasts contains a forecast
	n              int                 // steps so far
	rate           float64             // weight of the newest value in a running mean
	ahead          []horizonStats      // index 0 is for one step ahead
	newlyEvaluated int                 // forecasts evaluated one step ahead since the metrics were last updated
	bounds         [2][2]int           // for each interval, the indexes of its ends in levels
}

// horizonStats has the running means for one number of steps ahead.
type horizonStats struct {
	count    int
	mae      float64    // mean absolute error of the point forecast
	pinball  float64    // pinball (quantile) loss, averaged over all levels
	coverage [2]float64 // for each of intervals, the share of samples that were inside it
}

// intervals are the prediction intervals whose coverage is measured.
var intervals = [2]struct {
	name      string
	low, high float64
}{{"0.8", 0.1, 0.9}, {"0.95", 0.025, 0.975}}

// newAccuracy returns an accuracy whose running means cover about the last windowSteps steps.
func newAccuracy(horizon int, levels []float64, windowSteps int) *accuracy {
	a := &accuracy{levels: levels, forecasts: make([]forecast.Forecast, horizon), valid: make([]bool, horizon), rate: 1 / float64(windowSteps), ahead: make([]horizonStats, horizon)}
	for i, iv := range intervals {
		a.bounds[i] = [2]int{slices.Index(levels, iv.low), slices.Index(levels, iv.high)}
	}
	return a
}

// step adds the sample of one step, and the forecast that was made after it.
func (a *accuracy) step(y float64, next *forecast.Forecast) {
	horizon := len(a.forecasts)
	if !math.IsNaN(y) {
		for h := 1; h <= min(horizon, a.n); h++ {
			if at := (a.n - h) % horizon; a.valid[at] {
				a.evaluate(h-1, y, &a.forecasts[at])
			}
		}
	}

	at := a.n % horizon
	a.valid[at] = next != nil
	if next != nil {
		copyForecast(&a.forecasts[at], next)
	}
	a.n++
}

// copyForecast copies a forecast, and reuses the memory of dst.
func copyForecast(dst, src *forecast.Forecast) {
	dst.Point = append(dst.Point[:0], src.Point...)
	if len(dst.Quantiles) != len(src.Quantiles) {
		dst.Quantiles = make([][]float64, len(src.Quantiles))
	}
	for i, row := range src.Quantiles {
		dst.Quantiles[i] = append(dst.Quantiles[i][:0], row...)
	}
}

// evaluate scores what f has forecast h+1 steps ahead against the sample y.
func (a *accuracy) evaluate(h int, y float64, f *forecast.Forecast) {
	stats := &a.ahead[h]
	stats.count++
	if h == 0 {
		a.newlyEvaluated++
	}

	// The means are plain averages until there are 1/rate values, and exponential moving averages after that.
	weight := max(a.rate, 1/float64(stats.count))
	stats.mae += weight * (math.Abs(y-f.Point[h]) - stats.mae)

	loss := 0.0
	for i, q := range a.levels {
		d := y - f.Quantiles[h][i]
		loss += max(q*d, (q-1)*d)
	}
	stats.pinball += weight * (loss/float64(len(a.levels)) - stats.pinball)

	for i, b := range a.bounds {
		inside := 0.0
		if f.Quantiles[h][b[0]] <= y && y <= f.Quantiles[h][b[1]] {
			inside = 1
		}
		stats.coverage[i] += weight * (inside - stats.coverage[i])
	}
}
