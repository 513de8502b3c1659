package arima

import "math"

// maxPacf is the largest partial autocorrelation. With a value of 1, the variance of the
// process would be infinite.
const maxPacf = 1 - 1e-10

// fromPacf writes the coefficients c of x_t = sum c_j x_{t-j} + e_t whose partial
// autocorrelations are sin(u), by the Durbin-Levinson recursion. All roots are outside the unit circle
// if and only if all partial autocorrelations are inside (-1, 1)
// (Barndorff-Nielsen and Schou 1973). dst and u have the same length.
//
// With the sine, u is equally informative everywhere, because the variance of a partial
// autocorrelation is (1-r^2)/n. Also, if the best moving average is on the unit circle,
// the optimum is a smooth one at u = ±pi/2. With tanh (Monahan 1984) it would be at
// infinity.
func fromPacf(dst, u []float64) {
	for k, v := range u {
		stepUp(dst, k, min(max(math.Sin(v), -maxPacf), maxPacf))
	}
}

// stepUp is one step of the Durbin-Levinson recursion. It turns the coefficients c[:k] of
// an autoregression into c[:k+1], whose last partial autocorrelation is r.
func stepUp(c []float64, k int, r float64) {
	c[k] = r
	for i, j := 0, k-1; i <= j; i, j = i+1, j-1 {
		c[i], c[j] = c[i]-r*c[j], c[j]-r*c[i]
	}
}

// toPacf is the inverse of fromPacf: it overwrites c with the arcsines of its partial
// autocorrelations. It returns false if one of them is not inside (-1, 1).
func toPacf(c []float64) bool {
	for k := len(c) - 1; k >= 0; k-- {
		r := c[k]
		d := 1 - r*r
		if !(d > 0) {
			return false
		}
		for i, j := 0, k-1; i <= j; i, j = i+1, j-1 {
			a, b := c[i], c[j]
			c[i], c[j] = (a+r*b)/d, (b+r*a)/d
		}
		c[k] = math.Asin(r)
	}
	return true
}

// A lagPoly is a sparse polynomial in the lag operator, without its leading 1.
type lagPoly struct {
	lag []int
	val []float64
}

// gather sets p to the given lags of a dense polynomial, whose index 0 is lag 1. It keeps a lag even if its
// coefficient is 0, so that neighbouring parameters are computed in the same way and the result does not jump.
func (p *lagPoly) gather(dense []float64, lags []int) {
	p.lag, p.val = p.lag[:0], p.val[:0]
	for _, l := range lags {
		p.lag = append(p.lag, l)
		p.val = append(p.val, dense[l-1])
	}
}

// structure lists the lags 1 to order.
func structure(order int) []int {
	lags := make([]int, order)
	for i := range lags {
		lags[i] = i + 1
	}
	return lags
}

// difference returns the coefficients of (1-B)^d, lag 0 first.
func difference(d int) []float64 {
	c := make([]float64, d+1)
	c[0] = 1
	for range d {
		for i := d; i > 0; i-- {
			c[i] -= c[i-1]
		}
	}
	return c
}
