package arima

import "math"

// A surrogate is a fast approximation of the negative log-likelihood. It is used to find
// local optima and their curvature; the final result always comes from the likelihood.
//
// It is Whittle's approximation: it combines the autocovariances of the
// series, which are computed once, with the inverse autocovariances of the model. So the
// cost of an evaluation does not depend on the number of samples.
//
// For example, take the series 2, 1, -1, -2, and the model w[t] = 0.5 w[t-1] + e[t]. The direct way to its sum of
// squared errors visits every sample. With zeros before and after the series, the errors are 2, 0, -1.5, -1.5 and 1,
// and their squares add up to 9.5. The surrogate gets the same sum from one product for each lag:
//
//	lag   series: sum of w[t] w[t+lag]   model: inverse autocovariance   product
//	0     4 + 1 + 1 + 4 = 10             1 + 0.5² = 1.25                 12.5
//	±1    2 - 1 + 2 = 3                  -0.5                            -1.5, twice
//
// To try the coefficient 0.3, only the model's column changes, to 1.09 and -0.3. That gives 9.1, a better fit.
//
// The zeros around the series are what makes this an approximation, and they matter less the longer the series is.
// With MA terms, the model's column never reaches 0, so it is truncated after whittleLags.
type surrogate struct {
	*polys
	n     int
	evals int

	autocov []float64 // autocovariances of the detrended series, times n
	inv     []float64 // scratch for the autocovariances of 1/theta(B) e_t
}

const (
	whittleFrom = 600 // minimum number of samples; with fewer, the likelihood is cheap, and the approximation is inaccurate at the ends
	whittleLags = 400 // inverse autocovariances at larger lags count as 0
)

// newSurrogate returns nil if the likelihood is cheap.
func newSurrogate(l *likelihood, constant bool) *surrogate {
	s := l.series
	n := len(s.cols[0])
	if len(l.coef) == 0 || n < whittleFrom {
		return nil
	}
	q := &surrogate{polys: l.polys, n: s.nobs}
	q.autocov = s.autocovariances(constant)
	q.inv = make([]float64, len(q.autocov)+l.nAR)
	return q
}

// autocovariances returns those of the detrended series, times n.
func (s *series) autocovariances(constant bool) []float64 {
	which := slot(constant)
	if s.autocov[which] == nil {
		w := s.detrended(constant)
		s.autocov[which] = laggedProducts(w, min(whittleLags, len(w)/4))
	}
	return s.autocov[which]
}

func (q *surrogate) value(u []float64) float64 {
	q.evals++
	q.set(u)
	n := float64(q.n)
	ssq := q.whittle()
	if !(ssq > 0) || math.IsInf(ssq, 1) {
		return math.Inf(1)
	}
	return n / 2 * (math.Log(2*math.Pi*ssq/n) + 1)
}

// whittle returns the sum over all lags of the series' autocovariance times the inverse
// autocovariance of the model, which is the autocovariance of phi(B)/theta(B) e_t.
func (q *surrogate) whittle() float64 {
	// autocovariances of 1/theta(B) e_t, by the same recursion as in moments
	nq := q.nMA
	inv := q.inv
	var pacf, pred [MaxOrder]float64
	c := pacf[:nq]
	for i := range c {
		c[i] = -q.theta[i]
	}

	// Reduce the coefficients to partial autocorrelations r, and compute the variance from them.
	variance := 1.0
	for k := nq; k > 0; k-- {
		r := c[k-1]
		d := 1 - r*r
		if !(d > 0) {
			return math.NaN()
		}
		variance /= d
		for i, j := 0, k-2; i <= j; i, j = i+1, j-1 {
			a, b := c[i], c[j]
			c[i], c[j] = (a+r*b)/d, (b+r*a)/d
		}
	}

	inv[0] = variance
	errorVariance := variance
	for k := 1; k <= nq && k < len(inv); k++ { // c contains the partial autocorrelations; rebuild the predictors
		r := c[k-1]
		s := r * errorVariance
		for i := range k - 1 {
			s += pred[i] * inv[k-1-i]
		}
		inv[k] = s
		stepUp(pred[:], k-1, r)
		errorVariance *= 1 - r*r
	}

	// Beyond the order, each autocovariance follows from the previous ones.
	th := q.theta[:nq]
	for k := nq + 1; k < len(inv); k++ {
		s := 0.0
		for j := nq - 1; j >= 0; j-- {
			s -= th[j] * inv[k-1-j]
		}
		inv[k] = s
	}

	// coef returns the coefficient of B^i in phi(B) = 1 - phi_1 B - ...
	np := q.nAR
	coef := func(i int) float64 {
		if i == 0 {
			return 1
		}
		return -q.phi[i-1]
	}

	// For each lag l, a is the autocorrelation of these coefficients, and sum is the product of the series'
	// autocovariances with inv shifted by l.
	total := 0.0
	auto := q.autocov
	for l := range np + 1 {
		a := 0.0
		for i := 0; i+l <= np; i++ {
			a += coef(i) * coef(i+l)
		}

		// Autocovariances are symmetric, so negative lags are covered by doubling. Lag 0 counts only once.
		sum := weightedDot(auto, inv[l:l+len(auto)], nil)
		if l == 0 {
			sum = 2*sum - auto[0]*inv[0]
		} else {
			sum += weightedDot(auto[l:], inv[:len(auto)-l], nil)
			for k := 1; k < l; k++ {
				sum += auto[k] * inv[l-k]
			}
			sum *= 2
		}
		total += a * sum
	}
	return total
}
