package forecast

import (
	"math"
	"slices"
)

// learn compares the past forecasts for the newest sample with it.
func (f *Forecaster) learn(y float64) {
	t := f.n
	f.mix.learn(y, f.past)
	regimeChanged := false
	if f.external != nil {
		f.external.learn(t, y)
	}

	for h := range f.cfg.Horizon {
		origin := t - 1 - h
		if origin < 0 || !f.hasForecast[origin%f.ringSize] {
			continue
		}
		at := (origin%f.ringSize)*f.cfg.Horizon + h
		e := y - f.center[at]
		if expectedError := f.spread.expected[at]; expectedError > 0 {
			f.track.learn(h, e/expectedError)
			if h == 0 {
				regimeChanged = f.detector.learn(e / expectedError)
			}
		}
		f.spread.learn(t, origin, h, math.Abs(e))
	}

	f.spread.refit()
	f.peaks.learn(t, y)
	if regimeChanged {
		// The load has changed its level or pattern, so the experts' past accuracy counts less from now on.
		f.mix.decay()
		for _, v := range f.views {
			v.regimeSamples = 0
		}
	}
}

// warmUpSteps is the number of steps at the start in which every regression solves its equations.
const warmUpSteps = 400

// learnExperts lets the regressions learn from the newest sample. After the warm-up they take turns to
// solve their equations: two in each step, or one in every second step for the old samples of Fit.
func (f *Forecaster) learnExperts(oldSample bool) {
	n := len(f.regressions)
	t := f.n
	for i, r := range f.regressions {
		r.learn()
		isDue := i == t%n || i == (t+n/2)%n || t < warmUpSteps
		if oldSample && t >= warmUpSteps {
			isDue = t%(2*n) == 2*i
		}
		r.refit(isDue)
	}
}

// expected returns a value for a missing sample: the forecast from the last valid
// sample; beyond the horizon, the same slot of a season ago; without seasons, the
// usual level.
func (f *Forecaster) expected() float64 {
	last := f.n - f.gap
	if f.gap <= f.cfg.Horizon && f.hasForecast[last%f.ringSize] {
		return f.center[(last%f.ringSize)*f.cfg.Horizon+f.gap-1]
	}

	v := f.views[root]
	for i := len(f.cfg.Seasons) - 1; i >= 0; i-- {
		if m := f.cfg.Seasons[i]; v.n >= m {
			return v.scale.from(v.at(v.n - m))
		}
	}
	return v.scale.from(v.levels[3])
}

// predict makes the forecast from the newest sample.
func (f *Forecaster) predict() {
	t := f.n - 1
	slot := t % f.ringSize
	numExperts := len(f.experts)
	horizon := f.cfg.Horizon
	pred := f.expertForecasts[slot*horizon*numExperts:][:horizon*numExperts]
	for i := range f.experts {
		e := &f.experts[i]
		ready := false
		if e.reg != nil {
			ready = e.reg.predict(f.ahead)
		} else {
			ready = e.point(f.ahead)
		}
		if !ready {
			fill(f.ahead, e.view.at(t))
		} else if !f.mix.active[i] {
			f.mix.activate(i)
		}

		sc := e.view.scale
		for h, z := range f.ahead {
			pred[h*numExperts+i] = min(sc.from(z), MaxLoad)
		}
	}
	// Nothing is learnt later from a forecast whose newest sample was missing.
	f.hasForecast[slot] = f.gap == 0

	// Mix the experts' forecasts, and measure how far apart they are.
	level := f.views[raw].levels[4] // the slowest of the running averages
	center := f.center[slot*horizon:][:horizon]
	block := 0
	for h := range horizon {
		if h >= f.mix.blocks[block][1] {
			block++
		}
		w := f.mix.weights[block*numExperts:][:numExperts]
		p := pred[h*numExperts:][:numExperts]
		c := 0.0
		for i, v := range p {
			c += w[i] * v
		}
		apart := 0.0
		for i, v := range p {
			apart += w[i] * math.Abs(v-c)
		}
		center[h], f.disagreement[h] = c, apart
	}

	if f.external != nil {
		f.external.join(t, center, !f.fitting)
	}

	// Each quantile is the center plus a tracked multiple of the expected error.
	expectedError := f.ahead // the experts no longer need it
	for h, c := range center {
		// After a gap of g samples, step h is h+g steps after the last valid sample.
		stepsAhead := min(h+f.gap, horizon-1)
		expectedError[h] = f.spread.expect(t, stepsAhead, c, level, f.disagreement[h])
		if f.gap > 0 {
			expectedError[h] *= math.Sqrt(float64(h+f.gap+1) / float64(stepsAhead+1))
		}

		n := len(f.track.levels)
		q := f.quantiles[h*n:][:n]
		for j, u := range f.track.row(stepsAhead) {
			q[j] = min(max(0, c+expectedError[h]*u), MaxLoad)
		}
		// The last entry is the median, which is tracked in addition to the configured levels.
		insertionSort(q[:n-1])
	}

	f.peaks.predict(t, center, expectedError)
	if f.gap > 0 {
		f.peaks.dropUnfinished()
	}
}

// Forecast copies the forecast from the newest sample into dst. It resizes dst if
// necessary, and otherwise does not allocate memory.
func (f *Forecaster) Forecast(dst *Forecast) error {
	horizon, n := f.cfg.Horizon, len(f.cfg.Quantiles)
	if len(dst.Point) != horizon {
		*dst = Forecast{Point: make([]float64, horizon), Quantiles: rows(horizon, n), Maximum: rows(horizon, n)}
	}
	if f.n == f.gap { // there has been no valid sample yet
		return ErrNoData
	}

	for h := range horizon {
		q := f.quantiles[h*(n+1):][:n+1]
		copy(dst.Quantiles[h], q[:n])
		dst.Point[h] = q[n]
		copy(dst.Maximum[h], f.peaks.quantiles[h*n:][:n])
	}
	return nil
}

func rows(n, m int) [][]float64 {
	r := make([][]float64, n)
	v := make([]float64, n*m)
	for i := range r {
		r[i] = v[i*m:][:m:m]
	}
	return r
}

// Weights returns the experts' shares of the forecast; an external model is the last one.
// Experts that cannot make forecasts yet have no share.
func (f *Forecaster) Weights() []Weight {
	w := make([]Weight, len(f.experts))
	for i, e := range f.experts {
		w[i].Expert = e.name
		for b := range f.mix.blocks {
			share := f.mix.weights[b*len(w)+i]
			if f.external != nil {
				share *= 1 - f.external.share[b]
			}
			w[i].Share = append(w[i].Share, share)
		}
	}
	if model := f.external; model != nil {
		w = append(w, Weight{Expert: model.expert.Name(), Share: slices.Clone(model.share), Error: slices.Clone(model.ownError)})
	}
	return w
}

// Stats returns the counts so far.
func (f *Forecaster) Stats() Stats {
	return Stats{Samples: f.n, Missing: f.missing, Changes: f.detector.changes}
}
