package arima

import (
	"math"

	"gonum.org/v1/gonum/blas"
	"gonum.org/v1/gonum/blas/blas64"
	"gonum.org/v1/gonum/lapack/lapack64"
)

// A likelihood evaluates the exact concentrated likelihood of one order on the columns of
// a series. It has its own scratch memory, so a call allocates nothing.
//
// If no sample is missing, the data is stationary after differencing, and the Kalman
// filter needs no covariance matrix. Its gain and the variance of its innovations follow
// from two vectors (Chandrasekhar recursions; Morf, Sidhu and Kailath 1974), which start
// from the first column of the state's covariance. When the second vector is negligible,
// the filter is in its steady state, and the difference equation of the model is enough.
//
// An innovation is the error of a one-step forecast. "Concentrated" means that sigma2 and the
// regression coefficients beta are not searched for, but computed from the innovations.
type likelihood struct {
	*polys
	series *series
	ncol   int // number of columns in use: y, missing samples, the constant

	firstColumn []float64   // first column of the covariance of the state
	gain        []float64   // Kalman gain times the variance of the innovation
	gainChange  []float64   // the second vector, from which the next change of gain follows
	state       [][]float64 // of each column
	innovations [][]float64 // innovations of each column
	invVariance []float64   // 1/variance of each innovation before steadyFrom; later ones have the variance 1
	gram        []float64   // normal equations, ncol by ncol
	gapStates   []state     // states of the filter for missing samples, one for each column
	gapFilter   *filter     // filter that is used if many samples are missing
	sigma2      float64
	beta        []float64 // coefficients of the columns after y
	loglik      float64
	nobs        int
	evals       int
	steadyFrom  int // step at which the steady state was reached
}

func newLikelihood(o Order, s *series, constant bool) *likelihood {
	l := &likelihood{polys: newPolys(o), series: s, ncol: 1 + s.nmiss + s.nconst}
	if !constant {
		l.ncol -= s.nconst
	}

	l.firstColumn = make([]float64, l.r)
	l.gain = make([]float64, l.r)
	l.gainChange = make([]float64, l.r+1)
	l.nobs = s.nobs
	l.state = make([][]float64, l.ncol)
	l.innovations = make([][]float64, l.ncol)
	for c := range l.state {
		l.state[c] = make([]float64, l.r+1)
		l.innovations[c] = make([]float64, len(s.cols[c]))
	}
	l.invVariance = make([]float64, len(s.cols[0]))
	l.gram = make([]float64, l.ncol*l.ncol)
	l.beta = make([]float64, l.ncol-1)

	if s.manyGaps {
		l.gapFilter = newFilter(l.polys, s.delta)
		for range l.ncol {
			l.gapStates = append(l.gapStates, newState(l.gapFilter))
		}
	}
	return l
}

// value returns the negative log-likelihood at unconstrained parameters, or +Inf if it
// cannot be computed.
func (l *likelihood) value(u []float64) float64 {
	l.evals++
	l.set(u)
	if !l.compute() || math.IsNaN(l.loglik) {
		return math.Inf(1)
	}
	return -l.loglik
}

// compute evaluates the likelihood at the coefficients that are set.
func (l *likelihood) compute() bool {
	if !l.moments() {
		return false
	}
	var logVariances float64
	var ok bool
	if l.series.manyGaps {
		logVariances, ok = l.filterWithGaps()
	} else {
		logVariances, ok = l.filterComplete()
	}
	if !ok {
		return false
	}
	return l.concentrate(logVariances)
}

// The steady state begins when all remaining changes of the gain are below steadyTolerance.
const steadyTolerance = 1e-11

// filterComplete filters all columns of a series without missing samples. It returns the sum of
// the logarithms of the variances.
func (l *likelihood) filterComplete() (logVariances float64, ok bool) {
	// Start from the stationary covariance of the state.
	r := l.r
	n := len(l.series.cols[0])
	l.first(l.firstColumn)
	variance := l.firstColumn[0]
	gain := l.gain
	gainChange := l.gainChange[:r+1]
	phi := l.phi
	for i := range gain {
		gain[i] = phi[i] * variance
		if i+1 < r {
			gain[i] += l.firstColumn[i+1]
		}
		gainChange[i] = gain[i]
	}
	gainChange[r] = 0
	for _, a := range l.state {
		clear(a)
	}

	// Filter until the steady state. A pure autoregression reaches it after nAR steps.
	// Otherwise the change of the gain is checked at every eighth step.
	tolerance := steadyTolerance + 1e-15*variance
	product := 1.0
	t := 0
	for ; t < n; t++ {
		if l.nMA == 0 && t >= l.nAR || t&7 == 7 && allNegligible(gainChange, tolerance) {
			break
		}

		if !(variance > 0) {
			return 0, false
		}
		// Multiply the variances, and take a logarithm only before the product could overflow.
		product *= variance
		if product > 1e100 {
			logVariances += math.Log(product)
			product = 1
		}

		inverse := 1 / variance
		l.invVariance[t] = inverse
		for c, a := range l.state {
			innovation := l.series.cols[c][t] - a[0]
			l.innovations[c][t] = innovation
			propagate(a, phi, gain, innovation*inverse)
		}
		variance = chandrasekhar(gain, gainChange, phi, variance)
	}

	l.steadyFrom = t
	logVariances += math.Log(product)
	for c := range l.state {
		l.filterSteady(l.series.cols[c], l.innovations[c], l.state[c], t)
	}
	return logVariances, true
}

func allNegligible(w []float64, small float64) bool {
	for _, v := range w {
		if v > small || v < -small {
			return false
		}
	}
	return true
}

// propagate advances a state by one step: a = T a + k g. a has one more element than k,
// which is 0.
func propagate(a, phi, k []float64, g float64) {
	a0 := a[0]
	n := len(k)
	phi = phi[:n]
	a = a[:n+1]
	for i, v := range k {
		a[i] = a[i+1] + phi[i]*a0 + v*g
	}
}

// chandrasekhar advances the gain and its change by one step, and returns the next
// variance. In Schur's algorithm, rho is the next partial autocorrelation of the process.
func chandrasekhar(gain, gainChange, phi []float64, variance float64) float64 {
	n := len(gain)
	w0 := gainChange[0]
	rho := w0 / variance
	phi = phi[:n]
	gainChange = gainChange[:n+1]
	for i, v := range gain {
		b := gainChange[i+1] + phi[i]*w0
		gain[i] = v - rho*b
		gainChange[i] = b - rho*v
	}
	return variance * (1 - rho*rho)
}

// filterSteady computes the innovations of x from step t0 on by e_t = x_t - sum phi_j x_{t-j} -
// sum theta_j e_{t-j}. a is the state of the filter at t0.
func (l *likelihood) filterSteady(x, e, a []float64, t0 int) {
	n := len(x)
	mid := min(t0+l.r, n)
	for t := t0; t < mid; t++ { // the state has the contribution of the samples before t0
		v := x[t] - a[t-t0]
		for i, lag := range l.ar.lag {
			if lag > t-t0 {
				break
			}
			v -= l.ar.val[i] * x[t-lag]
		}
		for i, lag := range l.ma.lag {
			if lag > t-t0 {
				break
			}
			v -= l.ma.val[i] * e[t-lag]
		}
		e[t] = v
	}
	if mid == n {
		return
	}
	arma(e, x, mid, l.ar, l.ma)
}

// arma computes e_t = x_t - sum phi_j x_{t-j} - sum theta_j e_{t-j} from step t0 on. All
// lags must be available. Short lags stay in registers, so a step costs the time of one
// multiplication and one subtraction, whatever the order.
func arma(e, x []float64, t0 int, ar, ma lagPoly) {
	// short reports whether p has only consecutive lags from 1 up to at most limit.
	short := func(p lagPoly, limit int) bool {
		q := len(p.lag)
		return q == 0 || q <= limit && p.lag[q-1] == q
	}
	dst, src := e[t0:], x[t0:]
	src = src[:len(dst)]

	// The general case takes one pass for each AR lag. The cases after it are unrolled for speed.
	if !short(ar, 5) || !short(ma, 5) || t0 < 5 {
		copy(dst, src)
		for i, lag := range ar.lag {
			c, from := ar.val[i], x[t0-lag:]
			from = from[:len(dst)]
			for t := range dst {
				dst[t] -= c * from[t]
			}
		}
		subtractMA(e, t0, ma)
		return
	}

	// a and b are the AR and MA coefficients. x0 and e0 are the previous sample and innovation,
	// x1 and e1 those before them, and so on.
	var a, b [5]float64
	copy(a[:], ar.val)
	copy(b[:], ma.val)
	a0, a1, a2, a3, a4 := a[0], a[1], a[2], a[3], a[4]
	b0, b1, b2, b3, b4 := b[0], b[1], b[2], b[3], b[4]
	x0, x1, x2, x3, x4 := x[t0-1], x[t0-2], x[t0-3], x[t0-4], x[t0-5]
	e0, e1, e2, e3, e4 := e[t0-1], e[t0-2], e[t0-3], e[t0-4], e[t0-5]

	if short(ar, 2) && short(ma, 2) {
		for t, v := range src {
			w := v - (a0*x0 + a1*x1) - b1*e1
			w -= b0 * e0
			x1, x0 = x0, v
			e1, e0 = e0, w
			dst[t] = w
		}
		return
	}

	for t, v := range src {
		w := v - (a0*x0 + a1*x1) - (a2*x2 + a3*x3 + a4*x4)
		w -= (b1*e1 + b2*e2) + (b3*e3 + b4*e4)
		w -= b0 * e0
		x4, x3, x2, x1, x0 = x3, x2, x1, x0, v
		e4, e3, e2, e1, e0 = e3, e2, e1, e0, w
		dst[t] = w
	}
}

// subtractMA replaces e_t by e_t - sum theta_j e_{t-j}, from step t0 on.
func subtractMA(e []float64, t0 int, ma lagPoly) {
	val := ma.val
	lag := ma.lag[:len(val)]
	if len(val) == 0 {
		return
	}
	for t := t0; t < len(e); t++ {
		v := e[t]
		for i := len(val) - 1; i >= 0; i-- {
			v -= val[i] * e[t-lag[i]]
		}
		e[t] = v
	}
}

// concentrate solves the normal equations for beta, and sets sigma2 and the
// log-likelihood.
func (l *likelihood) concentrate(logVariances float64) bool {
	n := l.ncol
	for i := range n {
		for j := range i + 1 {
			l.gram[i*n+j] = weightedDot(l.innovations[i], l.innovations[j], l.invVariance[:l.steadyFrom])
		}
	}

	// Solve by Cholesky factorisation, which overwrites the regressors' part of gram. The regressors of missing
	// samples are integrated out under their flat prior, which adds the determinant of their block to the likelihood.
	logDeterminant := 0.0
	sumSquares := l.gram[0]
	if n > 1 { // y is the first column, and the regressors follow
		factor, ok := lapack64.Potrf(blas64.Symmetric{Uplo: blas.Lower, N: n - 1, Stride: n, Data: l.gram[n+1:]})
		if !ok {
			return false
		}
		for j := 1; j < n; j++ {
			l.beta[j-1] = l.gram[j*n]
			if j <= l.series.nmiss {
				logDeterminant += 2 * math.Log(l.gram[j*n+j])
			}
		}
		beta := blas64.Vector{N: n - 1, Inc: 1, Data: l.beta}
		blas64.Trsv(blas.NoTrans, factor, beta)
		sumSquares -= blas64.Dot(beta, beta)
		blas64.Trsv(blas.Trans, factor, beta)
	}
	if n > 1 && sumSquares < 1e-6*l.gram[0] {
		sumSquares = l.residual() // the difference of two large sums is no longer accurate
	}

	l.sigma2 = max(sumSquares, 0) / float64(l.nobs)
	l.loglik = -0.5*float64(l.nobs)*(math.Log(2*math.Pi*l.sigma2)+1) - 0.5*logVariances - 0.5*logDeterminant
	return true
}

// residual returns the weighted sum of squares of y minus its regression.
func (l *likelihood) residual() float64 {
	sumSquares := 0.0
	for t := range l.innovations[0] {
		v := l.innovations[0][t]
		for c, b := range l.beta {
			v -= b * l.innovations[c+1][t]
		}
		if t < l.steadyFrom {
			v *= v * l.invVariance[t]
		} else {
			v *= v
		}
		sumSquares += v
	}
	return sumSquares
}

// weightedDot returns the sum of a_t b_t w_t. After the end of w, the weight is 1.
func weightedDot(a, b, w []float64) float64 {
	s := 0.0
	for t, v := range w {
		s += a[t] * b[t] * v
	}
	a, b = a[len(w):], b[len(w):]
	b = b[:len(a)]

	// Four independent sums let the CPU overlap the additions.
	var s0, s1, s2, s3 float64
	for len(a) >= 4 {
		s0 += a[0] * b[0]
		s1 += a[1] * b[1]
		s2 += a[2] * b[2]
		s3 += a[3] * b[3]
		a, b = a[4:], b[4:]
	}
	for t, v := range a {
		s0 += v * b[t]
	}
	return s + (s0 + s1) + (s2 + s3)
}
