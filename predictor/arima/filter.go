package arima

import "math"

// A filter is the Kalman filter of the undifferenced series. Its state has the r elements
// of the ARMA state and the last d levels, the newest first. A level is a sample before differencing,
// and d is len(delta). The levels are known exactly, unless samples were missing.
//
// If no sample is missing, the covariance of the state converges to R R'. The filter
// stores the excess D over it. While D is not 0, a step costs O(r^2). When D is
// negligible, the filter drops it, and a step costs O(r).
//
// The symbols are those of a state-space model. T moves the state one step ahead, R is its
// response to new noise, and Z computes the sample from it. P is the covariance of the state.
// F (the field variance) is the variance of the innovation, the error of a one-step forecast.
// A prime transposes.
type filter struct {
	phi   []float64 // first column of T, of length r
	resp  []float64 // R: a 1, followed by the MA coefficients
	arAt  []int     // indexes at which phi is not 0; index i is lag i+1
	delta []float64 // y_t = a_0 + sum delta_j level_j
	r     int

	d            []float64 // the excess D, in rows of length r+len(delta)
	next         []float64 // scratch for the next D
	gain         []float64 // (R + D Z) of the current step; on the r+len(delta) elements
	dz           []float64 // the product D Z
	hasExcess    bool      // D is not 0
	sinceMissing int       // steps since the last missing sample
	variance     float64
}

func newFilter(p *polys, delta []float64) *filter {
	size := p.r + len(delta)
	f := &filter{r: p.r, delta: delta}
	f.phi = make([]float64, p.r)
	f.resp = make([]float64, size)
	f.d = make([]float64, size*size)
	f.next = make([]float64, size*size)
	f.gain = make([]float64, size)
	f.dz = make([]float64, size)
	return f
}

// start sets the coefficients and the stationary covariance of p, whose moments must be
// computed. It assumes that the levels are known.
func (f *filter) start(p *polys) {
	copy(f.phi, p.phi)
	f.arAt = f.arAt[:0]
	for _, l := range p.arLags {
		f.arAt = append(f.arAt, l-1)
	}

	clear(f.resp)
	f.resp[0] = 1
	copy(f.resp[1:p.r], p.theta)

	r, size := f.r, len(f.gain)
	clear(f.d)
	p.covariance(f.next[:r*r])
	for i := range r {
		for j := range r {
			f.d[i*size+j] = f.next[i*r+j] - f.resp[i]*f.resp[j]
		}
	}
	f.hasExcess = true
	f.sinceMissing = len(f.delta)
}

// unknownVariance is the variance of an unknown level, in units of sigma2.
const unknownVariance = 1e8

// markUnknown marks level j as unknown; level 0 is the newest.
func (f *filter) markUnknown(j int) {
	i := f.r + j
	f.d[i*len(f.gain)+i] = unknownVariance
	f.sinceMissing = min(f.sinceMissing, j)
}

// active returns how many elements of the state are uncertain: only the ARMA part, unless
// one of the last levels was missing.
func (f *filter) active() int {
	if f.sinceMissing >= len(f.delta) {
		return f.r
	}
	return len(f.gain)
}

// predict computes the variance of the next innovation and the gain. They do not depend
// on the observed values.
func (f *filter) predict() {
	f.variance = 1
	copy(f.gain, f.resp)
	if !f.hasExcess {
		return
	}

	size := len(f.gain)
	n := f.active()
	for i := range n {
		row := f.d[i*size : i*size+n]
		v := row[0]
		if n > f.r {
			for j, c := range f.delta {
				if c != 0 {
					v += c * row[f.r+j]
				}
			}
		}
		f.dz[i] = v
		f.gain[i] += v
	}

	f.variance += f.dz[0]
	if n > f.r {
		for j, c := range f.delta {
			f.variance += c * f.dz[f.r+j]
		}
	}
}

// An excess below negligibleExcess counts as 0.
const negligibleExcess = 1e-13

// advance updates the covariance by one step: P = T (P - P Z Z'P/F) T' + R R' if the
// sample is known, P = T P T' + R R' if it is missing.
func (f *filter) advance(observed bool) {
	if observed && !f.hasExcess {
		return
	}

	size := len(f.gain)
	if !observed {
		if !f.hasExcess {
			clear(f.d)
			f.hasExcess = true
		}
		if f.sinceMissing >= len(f.delta) {
			f.clearLevels()
		}
		f.sinceMissing = 0
	}

	n := f.active()
	// D + R R' becomes the covariance of the filtered state
	inv := 0.0
	if observed {
		inv = 1 / f.variance
	}
	for i := range n {
		row := f.d[i*size : i*size+n]
		a, b := f.resp[i], f.gain[i]*inv
		if a == 0 && b == 0 {
			continue
		}
		for j := range row {
			row[j] += a*f.resp[j] - b*f.gain[j]
		}
	}

	f.transition(n)
	if observed {
		f.sinceMissing++
		f.hasExcess = f.largestExcess() > negligibleExcess
		if !f.hasExcess {
			f.sinceMissing = len(f.delta)
		}
	}
}

// clearLevels clears the covariance of levels that are known exactly. Rounding or an
// earlier gap can leave small values there.
func (f *filter) clearLevels() {
	size := len(f.gain)
	for i := range f.r {
		clear(f.d[i*size+f.r : (i+1)*size])
	}
	clear(f.d[f.r*size:])
}

// transition computes D = T D T' on the first n elements.
func (f *filter) transition(n int) {
	size := len(f.gain)
	r := f.r
	// rows: next = T D
	for i := range r {
		dst := f.next[i*size : i*size+n]
		if i+1 < r {
			copy(dst, f.d[(i+1)*size:(i+1)*size+n])
		} else {
			clear(dst)
		}
	}

	first := f.d[:n]
	for _, i := range f.arAt {
		c := f.phi[i]
		dst := f.next[i*size : i*size+n]
		for j, v := range first {
			dst[j] += c * v
		}
	}

	if n > r {
		level := f.next[r*size : r*size+n]
		copy(level, first)
		for j, c := range f.delta {
			if c != 0 {
				for k, v := range f.d[(r+j)*size : (r+j)*size+n] {
					level[k] += c * v
				}
			}
		}
		for i := r + 1; i < n; i++ {
			copy(f.next[i*size:i*size+n], f.d[(i-1)*size:(i-1)*size+n])
		}
	}

	// columns: D = next T'
	for i := range n {
		src, dst := f.next[i*size:i*size+n], f.d[i*size:i*size+n]
		copy(dst, src[1:r])
		dst[r-1] = 0
		for _, j := range f.arAt {
			dst[j] += f.phi[j] * src[0]
		}
		if n > r {
			copy(dst[r+1:], src[r:n-1])
			v := src[0]
			for j, c := range f.delta {
				if c != 0 {
					v += c * src[r+j]
				}
			}
			dst[r] = v
		}
	}
}

func (f *filter) largestExcess() float64 {
	size := len(f.gain)
	n := f.active()
	m := 0.0
	for i := range n { // D is positive semidefinite, so its largest element is on the diagonal
		m = max(m, math.Abs(f.d[i*size+i]))
	}
	return m
}

// A state is the mean of a filter's state. If several columns of a series go through one
// filter, each has its own state.
type state struct {
	a     []float64 // the r elements of the ARMA state, followed by a zero
	level []float64 // the last d samples, the newest first
}

func newState(f *filter) state {
	return state{a: make([]float64, f.r+1), level: make([]float64, len(f.delta))}
}

// expect returns the prediction for the next sample.
func (s state) expect(f *filter) float64 {
	v := s.a[0]
	for j, c := range f.delta {
		if c != 0 {
			v += c * s.level[j]
		}
	}
	return v
}

// step advances the state by one step. y is the sample, and v is the difference between y and its
// prediction. Both are ignored if observed is false.
func (s state) step(f *filter, y, v float64, observed bool) {
	a := s.a
	if observed {
		g := v / f.variance
		for i, k := range f.gain[:f.r] {
			a[i] += k * g
		}
		if f.sinceMissing < len(f.delta) {
			for j, k := range f.gain[f.r:] {
				s.level[j] += k * g
			}
		}
	} else {
		y = s.expect(f)
	}

	a0 := a[0]
	copy(a[:f.r], a[1:])
	for _, i := range f.arAt {
		a[i] += f.phi[i] * a0
	}
	if len(s.level) > 0 {
		copy(s.level[1:], s.level)
		s.level[0] = y
	}
}

// filterWithGaps filters all columns of a series with missing samples. It returns the sum of the
// logarithms of the variances.
func (l *likelihood) filterWithGaps() (logVariances float64, ok bool) {
	f := l.gapFilter
	f.start(l.polys)
	numLevels := len(f.delta)
	for c := range l.gapStates {
		s := l.gapStates[c]
		clear(s.a)
		for j := range s.level {
			s.level[j] = l.series.levels[c][numLevels-1-j]
		}
	}

	// Multiply the variances, and take a logarithm only before the product could overflow.
	prod := 1.0
	for t := range l.innovations[0] {
		observed := !l.series.missing[numLevels+t]
		f.predict()
		l.invVariance[t] = 0
		if observed {
			if !(f.variance > 0) {
				return 0, false
			}
			prod *= f.variance
			if prod > 1e100 {
				logVariances += math.Log(prod)
				prod = 1
			}
			l.invVariance[t] = 1 / f.variance
		}

		for c := range l.gapStates {
			s := l.gapStates[c]
			y := l.series.levels[c][numLevels+t]
			v := y - s.expect(f)
			l.innovations[c][t] = v
			s.step(f, y, v, observed)
		}
		f.advance(observed)
	}

	l.steadyFrom = len(l.innovations[0])
	return logVariances + math.Log(prod), true
}
