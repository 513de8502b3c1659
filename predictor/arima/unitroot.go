package arima

import (
	"math"
	"slices"
)

// kpss5 is the critical value at 5 % of the KPSS statistic for a level (Kwiatkowski,
// Phillips, Schmidt and Shin 1992, table 1).
const kpss5 = 0.463

// KPSS returns the statistic of Kwiatkowski, Phillips, Schmidt and Shin (1992) against
// the hypothesis that x is stationary around a level. It is above 0.463 for 5 % of the
// series for which the hypothesis is true. The long-run variance uses trunc(3 sqrt(n)/13)
// lags with Bartlett weights. Missing samples are removed, as if their neighbours were
// adjacent. The result is 0 for constant and empty series.
func KPSS(x []float64) float64 {
	e := present(x)
	n := len(e)
	if n == 0 {
		return 0
	}

	mean := 0.0
	for _, v := range e {
		mean += v
	}
	mean /= float64(n)

	partialSum, squaredSums := 0.0, 0.0
	for t := range e {
		e[t] -= mean
		partialSum += e[t]
		squaredSums += partialSum * partialSum
	}

	lags := int(3 * math.Sqrt(float64(n)) / 13)
	longRunVariance := weightedDot(e, e, nil)
	for k := 1; k <= lags; k++ {
		longRunVariance += 2 * (1 - float64(k)/float64(lags+1)) * weightedDot(e[k:], e[:n-k], nil)
	}
	if !(longRunVariance > 0) {
		return 0
	}
	return squaredSums / (float64(n) * longRunVariance)
}

// present returns a copy of the known samples.
func present(x []float64) []float64 { return slices.DeleteFunc(slices.Clone(x), math.IsNaN) }

func constant(x []float64) bool {
	for _, v := range x {
		if math.Abs(v-x[0]) > 1e-14*math.Abs(x[0]) {
			return false
		}
	}
	return true
}

// Differences returns how often x must be differenced until KPSS does not reject a
// stationary level at 5 %, at most twice.
func Differences(x []float64) int {
	e := present(x)
	d := 0
	for d < 2 && len(e) > 1 && !constant(e) && KPSS(e) > kpss5 {
		for t := range e[1:] {
			e[t] = e[t+1] - e[t]
		}
		e = e[:len(e)-1]
		d++
	}
	return d
}
