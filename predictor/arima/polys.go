package arima

// polys has the polynomials of an order for one set of parameters, dense and
// sparse, and their second moments. All values are in units of sigma2 = 1.
type polys struct {
	ord    Order
	r      int       // length of the ARMA state
	nAR    int       // longest lag of phi(B)
	nMA    int       // longest lag of theta(B)
	phi    []float64 // AR coefficients, padded with zeros to length r; index 0 is lag 1
	theta  []float64 // MA coefficients, in the same layout
	ar     lagPoly   // phi in sparse form
	ma     lagPoly   // theta in sparse form
	arLags []int
	maLags []int

	coef []float64 // AR, MA side by side

	// scratch of the second moments
	predictors []float64 // Levinson's predictors of every order up to nAR
	arAutocov  []float64 // autocovariances of 1/phi(B) e_t
	gamma      []float64 // autocovariances of the whole process, lags 0..nAR
	psi        []float64 // responses to e_t, lags 0..r-1
	maAutocorr []float64 // autocorrelation of the MA coefficients, lags 0..nMA
	col        []float64 // first column of the state's covariance, and a zero
}

func newPolys(o Order) *polys {
	p := &polys{ord: o, r: o.states(), nAR: o.P, nMA: o.Q}
	p.phi = make([]float64, p.r)
	p.theta = make([]float64, p.r)
	p.arLags = structure(o.P)
	p.maLags = structure(o.Q)
	p.coef = make([]float64, o.params())
	p.predictors = make([]float64, p.nAR*(p.nAR+1)/2)
	p.arAutocov = make([]float64, p.nAR+p.nMA+1)
	p.gamma = make([]float64, p.nAR+1)
	p.psi = make([]float64, p.r)
	p.maAutocorr = make([]float64, p.nMA+1)
	p.col = make([]float64, p.r+1)
	return p
}

// parts returns the two groups of v, which has one number for each parameter.
func (o Order) parts(v []float64) (ar, ma []float64) { return v[:o.P], v[o.P:] }

// set sets the parameters. They are unconstrained: arcsines of partial autocorrelations.
func (p *polys) set(u []float64) {
	ar, ma := p.ord.parts(p.coef)
	uar, uma := p.ord.parts(u)
	fromPacf(ar, uar)
	fromPacf(ma, uma)
	// fromPacf returns the coefficients of 1 - c_1 B - ..., but theta(B) has plus signs.
	for i := range ma {
		ma[i] = -ma[i]
	}

	copy(p.phi, ar)
	copy(p.theta, ma)
	p.ar.gather(p.phi, p.arLags)
	p.ma.gather(p.theta, p.maLags)
}

// moments computes gamma and psi. It returns false if the process is not stationary
// within rounding errors.
//
// It reduces the autoregression to its partial autocorrelations and builds it up again
// (Levinson). This costs the square of the order and stays accurate near the unit circle.
// Solving for the covariance of the state would not be accurate there.
func (p *polys) moments() bool {
	n := p.nAR
	p.arAutocov[0] = 1
	if n > 0 {
		row := func(k int) []float64 { return p.predictors[k*(k-1)/2 : k*(k-1)/2+k] } // predictor of order k
		copy(row(n), p.phi[:n])
		for k := n; k > 0; k-- {
			c := row(k)
			r := c[k-1]
			d := 1 - r*r
			if !(d > 0) {
				return false
			}
			p.arAutocov[0] /= d
			if k > 1 {
				down, f := row(k-1), 1/d
				for i := range down {
					down[i] = (c[i] + r*c[k-2-i]) * f
				}
			}
		}

		errorVariance := p.arAutocov[0] // variance of the error of prediction from k-1 samples
		for k := 1; k <= n; k++ {
			r := row(k)[k-1]
			s := r * errorVariance
			if k > 1 {
				for i, v := range row(k - 1) {
					s += v * p.arAutocov[k-1-i]
				}
			}
			p.arAutocov[k] = s
			errorVariance *= 1 - r*r
		}
	}

	// Beyond the order, each autocovariance follows from the previous ones.
	for k := n + 1; k < len(p.arAutocov); k++ {
		s := 0.0
		for i, l := range p.ar.lag {
			s += p.ar.val[i] * p.arAutocov[k-l]
		}
		p.arAutocov[k] = s
	}

	// Apply the moving average to get gamma, the autocovariances of the whole process.
	clear(p.maAutocorr)
	p.maAutocorr[0] = 1
	for i, l := range p.ma.lag {
		v := p.ma.val[i]
		p.maAutocorr[l] += v
		for j, k := range p.ma.lag[:i+1] {
			p.maAutocorr[l-k] += v * p.ma.val[j]
		}
	}
	for k := range p.gamma {
		s := p.maAutocorr[0] * p.arAutocov[k]
		for l := 1; l <= p.nMA; l++ {
			if c := p.maAutocorr[l]; c != 0 {
				s += c * (p.arAutocov[k+l] + p.arAutocov[max(k-l, l-k)])
			}
		}
		p.gamma[k] = s
	}

	// psi[k] is the effect of one step's noise on the sample k steps later.
	for k := range p.psi {
		s := 0.0
		switch {
		case k == 0:
			s = 1
		case k <= p.nMA:
			s = p.theta[k-1]
		}
		for i, l := range p.ar.lag {
			if l > k {
				break
			}
			s += p.ar.val[i] * p.psi[k-l]
		}
		p.psi[k] = s
	}
	return true
}

// first writes the first column of the stationary covariance of the state a_i =
// sum_{j>=i} (phi_{j+1} y_{t-1-(j-i)} + theta_j e_{t-(j-i)}), computed from the moments.
func (p *polys) first(dst []float64) {
	clear(dst)
	dst[0] = 1 // theta_0
	for i, l := range p.ma.lag {
		v := p.ma.val[i]
		for j := 0; j <= l; j++ {
			dst[j] += v * p.psi[l-j]
		}
	}
	for i, l := range p.ar.lag {
		v := p.ar.val[i]
		for j := range l {
			dst[j] += v * p.gamma[l-j]
		}
	}
}

// covariance computes the stationary covariance of the state, r by r, from its first
// column: because of P = T P T' + R R', each element follows from its neighbour below and
// to the right.
func (p *polys) covariance(dst []float64) {
	r := p.r
	col := p.col
	p.first(col[:r])
	at := func(i, j int) float64 {
		if i >= r || j >= r {
			return 0
		}
		return dst[i*r+j]
	}
	resp := func(i int) float64 { // R
		if i == 0 {
			return 1
		}
		return p.theta[i-1]
	}

	for i := r - 1; i >= 0; i-- {
		for j := i; j >= 0; j-- {
			v := at(i+1, j+1) + p.phi[i]*col[j+1] + p.phi[j]*col[i+1] + p.phi[i]*p.phi[j]*col[0] + resp(i)*resp(j)
			dst[i*r+j], dst[j*r+i] = v, v
		}
	}
}
