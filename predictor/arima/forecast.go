package arima

import "math"

// trend returns the contribution of the constant at step t.
func (m *Model) trend(t int) float64 {
	if m.Order.D > 0 {
		return m.Constant * float64(t)
	}
	return m.Constant
}

// run runs the model's filter up to the end of y. It skips y[:leadingGap], in which all samples are missing.
// firstLevels has the next d samples, which initialise the state; missing marks those that are only estimates.
func (m *Model) run(y []float64, leadingGap int, p *polys, delta, firstLevels []float64, missing []bool) {
	m.filter = *newFilter(p, delta)
	f := &m.filter
	p.moments()
	f.start(p)
	m.mean, m.ahead = newState(f), newState(f)
	m.row = make([]float64, f.r+len(delta)+1)

	d := len(delta)
	for t := range d {
		m.mean.level[d-1-t] = firstLevels[t] - m.trend(t)
		if missing[t] {
			f.markUnknown(d - 1 - t)
		}
	}

	m.now = d
	for t := leadingGap + d; t < len(y); t++ {
		m.Update(y[t])
	}
}

// Update adds the sample of the next step; the coefficients do not change. A sample
// counts as missing if it is NaN, infinite or beyond 1e120.
//
// Update returns the difference between the sample and its forecast,
// and the standard deviation of this difference. The difference is NaN if the sample is
// missing.
//
// It costs O(p+q+d), and the square of this for some time after missing
// samples. It allocates nothing.
func (m *Model) Update(y float64) (surprise, sd float64) {
	f := &m.filter
	known := math.Abs(y) <= maxSample
	f.predict()
	sd = math.Sqrt(m.Sigma2Unbiased * f.variance)
	surprise = math.NaN()
	if known {
		y -= m.trend(m.now)
		surprise = y - m.mean.expect(f)
	}

	m.mean.step(f, y, surprise, known)
	f.advance(known)
	m.now++
	return surprise, sd
}

// Forecast returns the mean and the standard deviation of the next h samples. They are
// empty if h is not positive. The standard
// deviations do not include the uncertainty of the coefficients.
func (m *Model) Forecast(h int) (mean, sd []float64) {
	h = max(h, 0)
	mean, sd = make([]float64, h), make([]float64, h)
	m.ForecastInto(mean, sd)
	return mean, sd
}

// ForecastInto is Forecast for len(mean) steps. It writes to the caller's slices, which
// have equal lengths, and allocates nothing.
func (m *Model) ForecastInto(mean, sd []float64) {
	f := &m.filter
	s := m.ahead
	copy(s.a, m.mean.a)
	copy(s.level, m.mean.level)
	for t := range mean {
		v := s.expect(f)
		s.step(f, v, 0, false)
		mean[t] = v + m.trend(m.now+t)
	}
	m.spread(sd)
}

// spread writes the standard deviations. They combine the future noise and the
// uncertainty of the current state.
func (m *Model) spread(sd []float64) {
	f := &m.filter
	r, size := f.r, len(f.gain)
	z := m.row // the row Z T^h, and a zero
	clear(z)
	z[0] = 1
	copy(z[r:], f.delta)

	noise := 0.0
	for t := range sd {
		// psi is the effect of one step's noise on the sample t steps later. See filter for Z and T.
		psi := 0.0
		for i, c := range f.resp[:r] {
			psi += c * z[i]
		}
		noise += psi * psi
		v := noise

		// Add the uncertainty of the current state, z D z'.
		if f.hasExcess {
			n := f.active()
			for i := range n {
				if z[i] == 0 {
					continue
				}
				w := 0.0
				for j, c := range f.d[i*size : i*size+n] {
					w += c * z[j]
				}
				v += z[i] * w
			}
		}
		sd[t] = math.Sqrt(m.Sigma2Unbiased * max(v, 0))

		// Look one step further ahead: z = z T. head becomes the new z[0].
		head := 0.0
		for _, i := range f.arAt {
			head += z[i] * f.phi[i]
		}
		newest := 0.0
		if len(f.delta) > 0 {
			newest = z[r]
			head += newest
			for j, c := range f.delta {
				z[r+j] = z[r+j+1] + c*newest
			}
		}
		copy(z[1:r], z[:r-1])
		z[0] = head
	}
}
