// Package emdarima forecasts with empirical mode decomposition and ARIMA. It splits the
// past into a fast, a seasonal and a slow component, fits an ARIMA model to each, and
// adds their forecasts (similar to Chen and Wang, 2019, but with components grouped by
// period). It decomposes means of several samples, so that the window covers two days. It
// has no clock, no I/O and no goroutines.
//
// Only samples before the forecast are decomposed. Many published results decompose the
// whole series first. Then the components of the past contain information about the
// future. Without this information, the method is less accurate than plain ARIMA on most
// loads (Jiang, Wu and Chen, 2024).
package emdarima

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"gonum.org/v1/gonum/mat"

	"github.com/barrage-im/barrage/predictor/arima"
	"github.com/barrage-im/barrage/predictor/emd"
)

const (
	// Window is the number of means that are decomposed.
	Window = 512
	// MaxHorizon is the maximum number of samples to forecast. MaxDay is the maximum
	// number of samples in a day: one per second.
	MaxHorizon = 256
	MaxDay     = 1 << 17

	minMeans  = 24 // with fewer means, there is no forecast
	reorder   = 60 // fits until the ARIMA orders are chosen again
	harmonics = 4  // of the day

	// fitsADay limits the CPU time: half a percent of a CPU if a fit takes 5
	// ms.
	fitsADay = 86_400
)

// ErrSize is wrapped by the errors of New.
var ErrSize = errors.New("emdarima: out of range")

// A Forecaster receives samples one at a time. Only one goroutine may use it at a time.
type Forecaster struct {
	horizon        int
	samplesPerMean int     // samples per mean
	fitEvery       int     // samples between fits
	season         float64 // means per day; 0: no daily season
	parts          parts

	samples  []float64 // the newest samples, as many as needed
	means    []float64
	path     []float64 // the last mean, then the forecast means
	sinceFit int       // samples since the last fit; -1: there was no fit
	carry    carry
}

// New returns a forecaster for the next horizon samples. day is the number of samples per
// day, or 0 if the load has no daily season.
func New(horizon, day int) (*Forecaster, error) {
	if horizon < 1 || horizon > MaxHorizon {
		return nil, fmt.Errorf("%w: horizon %d is not 1 to %d", ErrSize, horizon, MaxHorizon)
	}
	if day < 0 || day > MaxDay {
		return nil, fmt.Errorf("%w: a day of %d samples is not 0 to %d", ErrSize, day, MaxDay)
	}
	f := &Forecaster{horizon: horizon, samplesPerMean: max(1, (2*day+Window-1)/Window), fitEvery: max(1, (day+fitsADay-1)/fitsADay), sinceFit: -1}
	if day >= 2 {
		f.season = float64(day) / float64(f.samplesPerMean)
	}
	return f, nil
}

// Name returns the name of the method.
func (*Forecaster) Name() string { return "emd-arima" }

// Observe adds the next sample, which must be a finite number.
func (f *Forecaster) Observe(y float64) {
	if limit := Window * f.samplesPerMean; len(f.samples) >= 2*limit {
		f.samples = append(f.samples[:0], f.samples[len(f.samples)-limit:]...)
	}
	f.samples = append(f.samples, y)
	if f.sinceFit >= 0 {
		f.sinceFit++
		f.carry.learn(y - f.at(f.sinceFit))
	}
}

// Forecast writes the forecast of the next samples into dst, whose length must be the
// horizon. It returns false if there are too few samples.
func (f *Forecaster) Forecast(dst []float64) bool {
	if f.sinceFit < 0 || f.sinceFit >= f.fitEvery {
		if len(f.samples) < minMeans*f.samplesPerMean {
			return false
		}
		f.fit()
		f.carry.lastError = f.samples[len(f.samples)-1] - f.at(0)
	}

	// Add the newest error to the forecast, and let it fade with each step.
	remainingError := f.carry.lastError
	for h := range dst {
		remainingError *= f.carry.share()
		dst[h] = f.at(f.sinceFit+h+1) + remainingError
	}
	return true
}

// fit decomposes the means up to the newest sample. Its forecast covers the samples until
// the next fit, and the horizon after them.
func (f *Forecaster) fit() {
	f.means = f.means[:0]
	// Average the samples in up to Window groups, aligned so that the last group ends with the newest sample.
	for end := len(f.samples) - min(Window, len(f.samples)/f.samplesPerMean)*f.samplesPerMean + f.samplesPerMean; end <= len(f.samples); end += f.samplesPerMean {
		sum := 0.0
		for _, v := range f.samples[end-f.samplesPerMean : end] {
			sum += v
		}
		f.means = append(f.means, sum/float64(f.samplesPerMean))
	}

	ahead := (f.horizon+f.fitEvery)/f.samplesPerMean + 2
	f.path = append(f.path[:0], f.means[len(f.means)-1])
	season := f.season
	if 2*season > float64(len(f.means)) {
		season = 0 // fewer than two days are known
	}
	f.path = append(f.path, f.parts.forecast(f.means, season, ahead)...)
	f.sinceFit = 0
}

// at returns the forecast for the given number of samples after the fit. It interpolates
// linearly between the middles of two means.
func (f *Forecaster) at(after int) float64 {
	x := min((float64(after)+float64(f.samplesPerMean-1)/2)/float64(f.samplesPerMean), float64(len(f.path)-1))
	i := min(int(x), len(f.path)-2)
	return f.path[i] + (x-float64(i))*(f.path[i+1]-f.path[i])
}

// carry is the share of a forecast's error that is still there one sample later. It
// corrects the forecast, because the means do not show the newest deviations.
type carry struct {
	lastError               float64
	sumProducts, sumSquares float64 // sums of the products of consecutive errors, and of squared errors
}

// keepCarry is the share of the sums that remains after each sample.
const keepCarry = 0.998

func (c *carry) learn(e float64) {
	c.sumProducts = keepCarry*c.sumProducts + c.lastError*e
	c.sumSquares = keepCarry*c.sumSquares + c.lastError*c.lastError
	c.lastError = e
}

func (c *carry) share() float64 {
	if c.sumSquares == 0 {
		return 0
	}
	return min(max(c.sumProducts/c.sumSquares, 0), 1)
}

// parts decomposes a series and forecasts its components.
type parts struct {
	space     emd.Workspace
	groups    emd.Groups
	orders    [components]*arima.Model // the chosen orders; nil: choose them again
	ordersAge int
}

// The components.
const (
	high = iota
	middle
	low
	components
)

// forecast returns the n values after y. If y cannot be decomposed or a fit fails, it repeats the last value.
func (p *parts) forecast(y []float64, season float64, n int) []float64 {
	out := slices.Repeat([]float64{y[len(y)-1]}, n)
	modes, residue, err := p.space.Decompose(y, emd.Options{})
	if err != nil || len(modes) == 0 {
		return out // nothing to decompose: y is constant or monotone
	}

	if season >= 2 {
		p.groups.BySeason(modes, residue, season)
	} else {
		p.groups.ByRuns(modes, residue)
	}

	if p.ordersAge == 0 {
		clear(p.orders[:])
	}
	p.ordersAge = (p.ordersAge + 1) % reorder

	sum := make([]float64, n)
	for i, part := range [components][]float64{high: p.groups.High, middle: p.groups.Middle, low: p.groups.Low} {
		mean, err := p.component(i, part, season, n)
		if err != nil {
			return out
		}
		for h, v := range mean {
			sum[h] += v
		}
	}

	// The forecast of a component may diverge, so limit the sum to a plausible range.
	lo, hi := slices.Min(y), slices.Max(y)
	for h, v := range sum {
		out[h] = min(max(v, lo-(hi-lo)), hi+(hi-lo))
	}
	return out
}

// component forecasts one component: the fast one with an ARMA model about 0, the
// seasonal one with harmonics and autocorrelated errors, and the slow one with a damped
// trend from its last value.
func (p *parts) component(i int, part []float64, season float64, n int) ([]float64, error) {
	if lo, hi := slices.Min(part), slices.Max(part); hi-lo <= 1e-9*max(math.Abs(lo), math.Abs(hi)) {
		return slices.Repeat([]float64{part[len(part)-1]}, n), nil
	}

	var m *arima.Model
	var course []float64 // the daily course, before and after the origin
	var err error
	switch {
	case i == low:
		m, err = arima.Fit(part, arima.Order{P: 1, D: 1}, arima.Options{})
	case i == middle && season >= 2:
		if course, err = daily(part, season, n); err != nil {
			return nil, err
		}
		rest := slices.Clone(part)
		for t := range rest {
			rest[t] -= course[t]
		}
		course = course[len(part):]
		m, err = arima.Fit(rest, arima.Order{P: 2}, arima.Options{})
	case p.orders[i] != nil:
		m, err = arima.Fit(part, p.orders[i].Order, arima.Options{})
	default:
		m, err = arima.Auto(part, arima.Options{NoConstant: true, MaxP: 3, MaxQ: 2})
		p.orders[i] = m
	}
	if err != nil {
		return nil, err
	}

	mean, _ := m.Forecast(n)
	for h, v := range course {
		mean[h] += v
	}
	for _, v := range mean {
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return nil, errors.New("emdarima: the forecast is not finite")
		}
	}
	return mean, nil
}

// daily returns the daily course in the part and in the n means after it: the harmonics
// that fit the part best. Fitting the harmonics and the autocorrelation together would
// take most of the time and improve the result very little.
func daily(part []float64, season float64, n int) ([]float64, error) {
	rows := fourier(len(part)+n, season, min(harmonics, int(season/2)))
	waves := mat.NewDense(len(rows), len(rows[0]), slices.Concat(rows...))
	var weights, course mat.VecDense
	if err := weights.SolveVec(waves.Slice(0, len(part), 0, len(rows[0])), mat.NewVecDense(len(part), part)); err != nil {
		return nil, fmt.Errorf("emdarima: could not fit the daily course: %w", err)
	}
	course.MulVec(waves, &weights)
	return course.RawVector().Data, nil
}

// fourier returns, for each of n steps, the sine and cosine of the first k harmonics of a
// season. The sine of a harmonic with a period of two steps is always 0 and is left out.
func fourier(n int, season float64, k int) [][]float64 {
	rows := make([][]float64, n)
	for t := range rows {
		for harmonic := 1; harmonic <= k; harmonic++ {
			freq := float64(harmonic) / season
			turns := freq * float64(t)
			sin, cos := math.Sincos(2 * math.Pi * (turns - math.Floor(turns)))
			if math.Abs(freq-0.5) > 1e-9 {
				rows[t] = append(rows[t], sin)
			}
			rows[t] = append(rows[t], cos)
		}
	}
	return rows
}
