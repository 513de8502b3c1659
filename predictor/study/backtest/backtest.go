// Package backtest scores forecasters on a past series. From many origins in the last
// part of the series, each method forecasts the next samples, and the forecast is
// compared with the actual samples. The package has no clock and no I/O.
//
// A method gets only the samples before the origin. So it cannot use the future by
// accident, for example by decomposing the whole series first, or by choosing an order or
// a scale on the part that is scored.
package backtest

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// Levels are the quantiles that every method forecasts, as probabilities. As in the M
// competitions, they are dense in both tails.
func Levels() []float64 {
	return []float64{0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 0.75, 0.9, 0.95, 0.975, 0.99}
}

// Limits.
const (
	MaxHorizon = 256
	minOrigins = 2
)

// ErrOptions is wrapped by the errors for invalid options.
var ErrOptions = errors.New("invalid backtest")

// Options of a backtest. Horizon, Test and Stride are in samples.
type Options struct {
	Horizon int   // samples to forecast, 1 to MaxHorizon
	Seasons []int // a day and a week in samples, or one of them, or none; ascending
	Test    int   // number of samples at the end that are scored
	Stride  int   // samples between two origins
	Keep    int   // number of forecasts of each method in the report; the last of them is from the last origin
	// Clock measures the cost of the methods; nil: no measurement.
	Clock func() time.Duration
}

// A Forecast from one origin.
type Forecast struct {
	Origin    int         // samples before the forecast: its first step is sample Origin
	Point     []float64   // by step
	Quantiles [][]float64 // step × level of Levels
}

func newForecast(h int) Forecast {
	f := Forecast{Point: make([]float64, h), Quantiles: make([][]float64, h)}
	for i := range f.Quantiles {
		f.Quantiles[i] = make([]float64, len(Levels()))
	}
	return f
}

// A Method forecasts one series. Its calls are in the order of the series.
type Method interface {
	Name() string
	// Observe receives the samples since the last call; NaN is a missing sample.
	Observe(y []float64)
	// Forecast fills f, whose slices already have the right lengths.
	Forecast(f *Forecast) error
}

// A Row has the results of one method.
type Row struct {
	Method string
	Scores
	Seconds   float64 // mean time of a forecast, including the samples observed for it; 0: not measured
	Forecasts []Forecast
}

// A Report has one row for each method, in the given order.
type Report struct {
	Samples, Missing, Origins int
	Options                   Options
	Rows                      []Row
}

// Run scores methods on y; NaN is a missing sample.
func Run(y []float64, o Options, methods []Method) (*Report, error) {
	if err := o.check(y); err != nil {
		return nil, err
	}

	r := &Report{Samples: len(y), Missing: missing(y), Options: o}
	origins := o.origins(len(y))
	r.Origins = len(origins)
	for _, m := range methods {
		row, err := evaluate(y, o, origins, m)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.Name(), err)
		}
		r.Rows = append(r.Rows, row)
	}
	return r, nil
}

func evaluate(y []float64, o Options, origins []int, m Method) (Row, error) {
	row := Row{Method: m.Name()}
	board := newBoard(y, origins[0], o.Seasons)
	f := newForecast(o.Horizon)
	seen := 0
	var spent time.Duration

	for i, origin := range origins {
		begin := o.now()
		m.Observe(slices.Clone(y[seen:origin])) // a clone, so that a method cannot read the samples after it
		seen = origin
		f.Origin = origin
		if err := m.Forecast(&f); err != nil {
			return row, fmt.Errorf("forecast from sample %d: %w", origin, err)
		}
		if i > 0 { // the first one also learns the whole history
			spent += o.now() - begin
		}

		board.add(&f)
		if i >= len(origins)-o.Keep {
			row.Forecasts = append(row.Forecasts, f)
			f = newForecast(o.Horizon)
		}
	}

	row.Scores = board.scores()
	row.Seconds = spent.Seconds() / float64(max(1, len(origins)-1))
	return row, nil
}

func (o *Options) now() time.Duration {
	if o.Clock == nil {
		return 0
	}
	return o.Clock()
}

// origins returns the origins: from the first sample of the test to the last one with a
// complete horizon.
func (o *Options) origins(n int) (at []int) {
	for i := n - o.Test; i <= n-o.Horizon; i += o.Stride {
		at = append(at, i)
	}
	return at
}

func (o *Options) check(y []float64) error {
	n := len(y)
	switch {
	case o.Horizon < 1 || o.Horizon > MaxHorizon:
		return fmt.Errorf("%w: horizon %d: use 1 to %d steps", ErrOptions, o.Horizon, MaxHorizon)
	case o.Stride < 1:
		return fmt.Errorf("%w: stride %d: use 1 or more", ErrOptions, o.Stride)
	case o.Test < o.Horizon || o.Test >= n:
		return fmt.Errorf("%w: a test of %d samples: there are %d; use at least the horizon of %d, and leave samples before the test", ErrOptions, o.Test, n, o.Horizon)
	case len(o.origins(n)) < minOrigins:
		return fmt.Errorf("%w: %d origins in a test of %d samples: use a longer test or a smaller stride", ErrOptions, len(o.origins(n)), o.Test)
	case len(o.Seasons) > 2:
		return fmt.Errorf("%w: %d seasons: use a day and a week", ErrOptions, len(o.Seasons))
	case missing(y[:n-o.Test]) == n-o.Test:
		return fmt.Errorf("%w: no sample before the test is a number", ErrOptions)
	case missing(y[n-o.Test:]) == o.Test:
		return fmt.Errorf("%w: no sample of the test is a number", ErrOptions)
	}
	for i, m := range o.Seasons {
		if m < 2 || i > 0 && m <= o.Seasons[i-1] {
			return fmt.Errorf("%w: seasons %v: use ascending numbers of steps, 2 or more", ErrOptions, o.Seasons)
		}
	}
	return nil
}

func missing(y []float64) (n int) {
	for _, v := range y {
		if math.IsNaN(v) {
			n++
		}
	}
	return n
}
