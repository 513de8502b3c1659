package forecast

// maxima calibrates quantiles of the maximum over the next 1, 2, … steps, with the
// maxima that were observed.
type maxima struct {
	horizon int
	track   *tracker
	ring    int
	ok      []bool    // origin
	run     []float64 // origin: maximum of the samples since then
	center  []float64 // origin × steps-1: maximum of the step forecasts
	size    []float64 // origin × steps-1: largest expected error
	quant   []float64 // steps-1 × level
}

func newPeaks(horizon int, levels []float64) *maxima {
	p := &maxima{horizon: horizon, track: newTracker(horizon, levels), ring: horizon + 1}
	p.ok = make([]bool, p.ring)
	p.run = make([]float64, p.ring)
	p.center = make([]float64, p.ring*horizon)
	p.size = make([]float64, p.ring*horizon)
	p.quant = make([]float64, horizon*len(levels))
	return p
}

// learn adds sample t.
func (p *maxima) learn(t int, y float64) {
	for h := range p.horizon {
		o := t - 1 - h
		if o < 0 {
			return
		}
		s := o % p.ring
		if !p.ok[s] {
			continue
		}
		p.run[s] = max(p.run[s], y)
		if at := s*p.horizon + h; p.size[at] > 0 {
			p.track.learn(h, (p.run[s]-p.center[at])/p.size[at])
		}
	}
}

// skip records that origin t has no forecast to learn from.
func (p *maxima) skip(t int) { p.ok[t%p.ring] = false }

// lose drops all unfinished maxima, because they are unknown after a missing sample.
func (p *maxima) lose() { clear(p.ok) }

// predict stores the step forecasts and expected errors of origin t.
func (p *maxima) predict(t int, center, size []float64) {
	s := t % p.ring
	p.ok[s] = true
	p.run[s] = 0
	maxCenter, maxError := 0.0, 0.0
	n := len(p.track.levels)
	for h := range p.horizon {
		maxCenter = max(maxCenter, center[h])
		maxError = max(maxError, size[h])
		p.center[s*p.horizon+h] = maxCenter
		p.size[s*p.horizon+h] = maxError
		q := p.quant[h*n:][:n]
		for j, u := range p.track.row(h) {
			q[j] = min(max(0, maxCenter+maxError*u), MaxLoad)
			if h > 0 {
				q[j] = max(q[j], p.quant[(h-1)*n+j])
			}
		}
		ascending(q)
	}
}
