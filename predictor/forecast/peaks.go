package forecast

// maxima calibrates quantiles of the maximum over the next 1, 2, … steps, with the
// maxima that were observed. Its tables are flat slices, indexed in the order given.
// An origin is the newest sample that a forecast used; the recent ones are kept in a ring.
type maxima struct {
	horizon       int
	track         *tracker
	ringSize      int
	valid         []bool    // origin
	observed      []float64 // origin: maximum of the samples since then
	center        []float64 // origin × steps-1: maximum of the step forecasts
	expectedError []float64 // origin × steps-1: largest expected error
	quantiles     []float64 // steps-1 × level
}

func newPeaks(horizon int, levels []float64) *maxima {
	p := &maxima{horizon: horizon, track: newTracker(horizon, levels), ringSize: horizon + 1}
	p.valid = make([]bool, p.ringSize)
	p.observed = make([]float64, p.ringSize)
	p.center = make([]float64, p.ringSize*horizon)
	p.expectedError = make([]float64, p.ringSize*horizon)
	p.quantiles = make([]float64, horizon*len(levels))
	return p
}

// learn adds sample t.
func (p *maxima) learn(t int, y float64) {
	for h := range p.horizon {
		origin := t - 1 - h
		if origin < 0 {
			return
		}
		slot := origin % p.ringSize
		if !p.valid[slot] {
			continue
		}
		p.observed[slot] = max(p.observed[slot], y)
		if at := slot*p.horizon + h; p.expectedError[at] > 0 {
			p.track.learn(h, (p.observed[slot]-p.center[at])/p.expectedError[at])
		}
	}
}

// skip records that origin t has no forecast to learn from.
func (p *maxima) skip(t int) { p.valid[t%p.ringSize] = false }

// dropUnfinished drops all unfinished maxima, because they are unknown after a missing sample.
func (p *maxima) dropUnfinished() { clear(p.valid) }

// predict computes the quantiles of the maxima from origin t, and stores what learn needs to calibrate them.
// For each step ahead, center has the forecast and errorSize its expected absolute error.
func (p *maxima) predict(t int, center, errorSize []float64) {
	slot := t % p.ringSize
	p.valid[slot] = true
	p.observed[slot] = 0
	maxCenter, maxError := 0.0, 0.0
	n := len(p.track.levels)
	for h := range p.horizon {
		maxCenter = max(maxCenter, center[h])
		maxError = max(maxError, errorSize[h])
		p.center[slot*p.horizon+h] = maxCenter
		p.expectedError[slot*p.horizon+h] = maxError
		q := p.quantiles[h*n:][:n]
		for j, errorQuantile := range p.track.row(h) {
			q[j] = min(max(0, maxCenter+maxError*errorQuantile), MaxLoad)
			// The maximum over more steps cannot be lower.
			if h > 0 {
				q[j] = max(q[j], p.quantiles[(h-1)*n+j])
			}
		}
		insertionSort(q)
	}
}
