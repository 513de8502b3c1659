// Package forecast is a streaming probabilistic forecaster of load. It is an ensemble
// of experts. Each sample updates every expert. The experts are weighted by the
// accuracy of their past forecasts. The quantiles are calibrated continuously.
//
// A forecast from sample t only depends on samples up to t. The same samples give the
// same bits. The package is pure: no clock, no I/O, no goroutine, no randomness.
package forecast

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/predictor/series"
)

// Limits. A configuration beyond them is refused; a sample beyond them counts as
// missing.
const (
	MaxHorizon   = 256     // steps ahead
	MaxSeason    = 1 << 17 // steps; a quarter of a year of minutes
	MaxQuantiles = 64
	MaxInputs    = 16
	MaxLoad      = 1e15 // of a sample; the square of a larger one would lose precision
)

var (
	// ErrConfig is the error of New. Its text says what is wrong.
	ErrConfig = errors.New("forecast: configuration")
	// ErrNoData is the error of Forecast before the first valid sample.
	ErrNoData = errors.New("forecast: no sample yet")
)

// Config is the configuration of a Forecaster.
type Config struct {
	Horizon   int       // steps ahead, 1 to MaxHorizon
	Quantiles []float64 // levels, ascending, inside (0, 1)
	Seasons   []int     // none, the day, or day and week, in steps: ascending, at least 2. A season is used once the history is long enough.
	Inputs    int       // known inputs per step

	// External is an additional expert from another package; it may be nil. If Alone is
	// set, only the external model makes the forecast, as soon as it can.
	External Expert
	Alone    bool
}

// A Forecast is a forecast of the next Horizon steps.
type Forecast struct {
	Point     []float64   // the median
	Quantiles [][]float64 // step × level, ascending along the levels and never negative
	// Maximum has quantiles of the highest load in the first 1, 2, … Horizon steps:
	// step × level. They are calibrated separately, because the quantile of a maximum
	// is not the maximum of the quantiles.
	Maximum [][]float64
}

// A Weight is an expert's share of the forecast, for each block of horizons (steps
// 1–3, 4–8, 9–15, the rest).
type Weight struct {
	Expert string
	Share  []float64
	Error  []float64 // only for an external model: the mean absolute error of its own forecasts, over about 200 samples; NaN: there is none yet
}

// Stats has counts since the start.
type Stats struct {
	Samples int // all samples, including missing ones
	Missing int // NaN, infinite, negative, beyond MaxLoad or in doubt
	Changes int // changes of the load's level or pattern
}

// A Forecaster gets one sample after another. It is not safe for concurrent use.
type Forecaster struct {
	cfg         Config
	known       *inputs
	views       []*view
	experts     []expert
	regressions []*regression
	mix         *mixer
	external    *externalModel // nil: none
	spread      *errorScale
	track       *tracker
	peaks       *maxima
	detector    changeDetector
	outliers    series.Outliers

	// Recent forecasts wait in a ring until the samples that they predict arrive. The origin of a
	// forecast is the newest sample that it uses. Tables are flat slices, indexed in the order given.
	ringSize        int
	expertForecasts []float64 // origin × horizon × expert
	center          []float64 // origin × horizon: the weighted mean of the experts' forecasts
	hasForecast     []bool    // origin: expertForecasts and center are valid
	quantiles       []float64 // horizon × level, from the newest sample
	ahead           []float64 // horizon: scratch
	disagreement    []float64 // horizon: scratch

	n       int // number of samples, including missing ones
	missing int
	gap     int  // number of missing samples since the last valid one
	fitting bool // Fit is still far from the end of the history

	// past is the callback for mixer.learn. It returns what each expert and their mixture (without the external model)
	// forecast for the next sample h+1 steps before it, and whether there was such a forecast.
	past func(h int) ([]float64, float64, bool)
}

// New returns a Forecaster without any samples.
func New(cfg Config) (*Forecaster, error) {
	if cfg.Horizon < 1 || cfg.Horizon > MaxHorizon {
		return nil, fmt.Errorf("%w: horizon %d is not 1 to %d", ErrConfig, cfg.Horizon, MaxHorizon)
	}
	if len(cfg.Quantiles) == 0 || len(cfg.Quantiles) > MaxQuantiles {
		return nil, fmt.Errorf("%w: %d quantiles, not 1 to %d", ErrConfig, len(cfg.Quantiles), MaxQuantiles)
	}
	for i, p := range cfg.Quantiles {
		if !(p > 0 && p < 1) || i > 0 && p <= cfg.Quantiles[i-1] {
			return nil, fmt.Errorf("%w: quantiles do not ascend inside (0, 1)", ErrConfig)
		}
	}
	if len(cfg.Seasons) > 2 {
		return nil, fmt.Errorf("%w: %d seasons, at most 2", ErrConfig, len(cfg.Seasons))
	}
	for i, m := range cfg.Seasons {
		if m < 2 || m > MaxSeason || i > 0 && m <= cfg.Seasons[i-1] {
			return nil, fmt.Errorf("%w: seasons do not ascend from 2 to %d", ErrConfig, MaxSeason)
		}
	}
	if cfg.Inputs < 0 || cfg.Inputs > MaxInputs {
		return nil, fmt.Errorf("%w: %d inputs, not 0 to %d", ErrConfig, cfg.Inputs, MaxInputs)
	}
	if cfg.Alone && cfg.External == nil {
		return nil, fmt.Errorf("%w: alone, but there is no external model", ErrConfig)
	}

	cfg.Quantiles = slices.Clone(cfg.Quantiles)
	cfg.Seasons = slices.Clone(cfg.Seasons)
	f := &Forecaster{cfg: cfg, known: newInputs(cfg.Inputs, cfg.Horizon), ringSize: cfg.Horizon + 1}
	f.build()
	h := cfg.Horizon
	f.mix = newMixer(len(f.experts), h)
	if cfg.External != nil {
		f.external = newExternalModel(cfg.External, cfg.Alone, h)
	}

	season, step := 1, time.Minute
	if len(cfg.Seasons) > 0 {
		season = cfg.Seasons[0]
		step = 24 * time.Hour / time.Duration(season)
	}
	f.spread = newSpread(h, season)
	f.outliers = series.NewOutliers(step)
	levels := cfg.Quantiles
	// The median is always tracked as an additional, last level, because it is the point forecast.
	f.track = newTracker(h, append(slices.Clone(levels), 0.5))
	f.peaks = newPeaks(h, levels)

	f.expertForecasts = make([]float64, f.ringSize*h*len(f.experts))
	f.center = make([]float64, f.ringSize*h)
	f.hasForecast = make([]bool, f.ringSize)
	f.quantiles = make([]float64, h*(len(levels)+1))
	f.ahead = make([]float64, h)
	f.disagreement = make([]float64, h)

	// past returns the forecasts that were made h+1 steps before the next sample.
	f.past = func(h int) ([]float64, float64, bool) {
		o := f.n - 1 - h
		if o < 0 || !f.hasForecast[o%f.ringSize] {
			return nil, 0, false
		}
		at := (o%f.ringSize)*f.cfg.Horizon + h
		mixed := f.center[at]
		if f.external != nil {
			mixed = f.external.others[at]
		}
		return f.expertForecasts[at*len(f.experts):][:len(f.experts)], mixed, true
	}
	return f, nil
}

const (
	// fullTail is how many of the newest samples of a long history Fit uses in the
	// same way as Update. From older samples only the coefficients of the experts are
	// learnt, not their accuracy.
	fullTail = 2500
	// externalTail is for how many of these samples the external model makes a forecast, which
	// may take milliseconds.
	externalTail = 400
)

// Fit adds a history. The result is nearly the same as that of Update for each sample
// of y, but Fit is faster. known has the known inputs of each sample and of the
// Horizon steps after the last one, row by row; nil if there are none.
func (f *Forecaster) Fit(y, known []float64) {
	k := f.cfg.Inputs
	for i, v := range y {
		f.fitting = len(y)-i > externalTail
		var rows []float64
		if from := i * k; k > 0 && from < len(known) {
			rows = known[from:]
		}
		f.addSample(v, rows, len(y)-i > fullTail)
	}
}

// Update adds the sample of the next step, and updates the forecast. A sample that is
// NaN, infinite, negative, above MaxLoad or in doubt (see series.Outliers) counts as
// missing. The forecaster then continues with the expected value, and the quantiles are
// as wide as those of a forecast from the last valid sample.
// known has the known inputs of the sample's step and of the steps after it, row by row.
// Missing rows repeat the last one. Update does not allocate memory.
func (f *Forecaster) Update(y float64, known []float64) { f.addSample(y, known, false) }

// addSample implements Update. If expertsOnly is true, the experts learn from the sample, but no
// forecast is made. Fit uses this for old samples.
func (f *Forecaster) addSample(y float64, known []float64, expertsOnly bool) {
	f.known.set(known)
	valid := y >= 0 && y <= MaxLoad && !f.outliers.Doubts(y)
	if !valid {
		f.missing++
		if f.n == f.gap { // there has been no valid sample yet
			f.n++
			f.gap++
			return
		}
		f.gap++
		y = f.expected()
	} else {
		if f.n > 0 && f.n == f.gap {
			f.n, f.gap = 0, 0 // time starts with the first valid sample
		}
		f.learn(y)
		f.gap = 0
	}

	for _, v := range f.views {
		v.push(y)
	}
	if f.external != nil {
		f.external.expert.Observe(y)
	}
	f.n++
	if valid {
		f.learnExperts(expertsOnly)
	}

	if expertsOnly {
		for _, r := range f.regressions {
			r.storeFeatures()
		}
		f.hasForecast[(f.n-1)%f.ringSize] = false
		if f.external != nil {
			f.external.skip(f.n - 1)
		}
		f.peaks.skip(f.n - 1)
		return
	}
	f.predict()
}
