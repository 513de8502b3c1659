package arima

import (
	"math"

	"gonum.org/v1/gonum/mat"
)

// longAR is the order of the autoregression whose innovations replace the unknown true
// ones when the start values are computed.
func longAR(n int) int {
	l := int(10 * math.Log10(float64(n)))
	return max(min(l, n/3), 1)
}

// laggedProducts returns the sums of w_t w_{t-k} for the lags k from 0 to limit, which must
// not be above len(w).
func laggedProducts(w []float64, limit int) []float64 {
	c := make([]float64, limit+1)
	for k := range c {
		c[k] = weightedDot(w[k:], w[:len(w)-k], nil)
	}
	return c
}

// innovations returns the innovations of a long autoregression, fitted by Yule-Walker.
// The first ones are 0.
func (s *series) innovations(constant bool) []float64 {
	which := slot(constant)
	if s.innov[which] != nil {
		return s.innov[which]
	}

	w := s.detrended(constant)
	n := len(w)
	order := longAR(n)
	c := laggedProducts(w, order)

	// This is the Durbin-Levinson recursion. r is the partial autocorrelation at lag k+1.
	phi := make([]float64, order)
	unexplained := c[0]
	for k := range order {
		if !(unexplained > 1e-12*c[0]) {
			break
		}
		v := c[k+1]
		for i := range k {
			v -= phi[i] * c[k-i]
		}
		r := v / unexplained
		stepUp(phi, k, r)
		unexplained *= 1 - r*r
	}

	e := make([]float64, n)
	copy(e[order:], w[order:])
	for i, p := range phi {
		for t := order; t < n; t++ {
			e[t] -= p * w[t-1-i]
		}
	}
	s.innov[which] = e
	return e
}

// hannanRissanen regresses the series on its own lags and on those of its innovations
// (Hannan and Rissanen 1982). It returns the estimates as unconstrained parameters, from which a search can
// start, or false if there are too few samples or the regression is singular.
func (s *series) hannanRissanen(o Order, constant bool) ([]float64, bool) {
	w := s.detrended(constant)
	e := s.innovations(constant)
	n := len(w)
	k := o.params()
	from := max(longAR(n), o.P, o.Q)
	if k == 0 || n-from < 2*k+2 {
		return nil, false
	}

	var lagged [][]float64
	addLags := func(x []float64, count int) {
		for j := 1; j <= count; j++ {
			lagged = append(lagged, x[from-j:n-j])
		}
	}
	addLags(w, o.P)
	addLags(e, o.Q)

	// Solve the normal equations. The solution overwrites rhs.
	gram := mat.NewSymDense(k, nil)
	rhs := make([]float64, k)
	for a := range k {
		for b := range a + 1 {
			gram.SetSym(a, b, weightedDot(lagged[a], lagged[b], nil))
		}
		rhs[a] = weightedDot(lagged[a], w[from:], nil)
	}

	var factors mat.Cholesky
	if x := mat.NewVecDense(k, rhs); !factors.Factorize(gram) || factors.SolveVecTo(x, x) != nil {
		return nil, false
	}
	ar, ma := o.parts(rhs)
	toUnconstrained(ar, 1)
	toUnconstrained(ma, -1)
	return rhs, true
}

// maxStart keeps starts away from the unit circle: partial autocorrelations are below
// 0.985.
const maxStart = 1.4

// toUnconstrained converts coefficients, in place, to the arcsines of their partial autocorrelations. It first shrinks
// them until their roots are outside the unit circle. sign is 1 for AR coefficients, and -1 for MA coefficients.
func toUnconstrained(c []float64, sign float64) {
	work := make([]float64, len(c))
	// Multiplying the coefficient of lag j by shrink^j divides all roots by shrink.
	for shrink := 1.0; ; shrink *= 0.95 {
		factor := sign
		for i, v := range c {
			factor *= shrink
			work[i] = v * factor
		}
		ok := toPacf(work)
		for _, v := range work {
			ok = ok && math.Abs(v) < maxStart
		}
		if ok || shrink < 1e-3 {
			break
		}
	}

	for i, v := range work {
		if math.IsNaN(v) {
			v = 0
		}
		c[i] = min(max(v, -maxStart), maxStart)
	}
}
