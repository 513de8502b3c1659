package arima

import (
	"math"
	"math/cmplx"

	"gonum.org/v1/gonum/mat"
)

// minRoot returns the smallest modulus of the roots of 1 - c_1 z - ... - c_p z^p, or +Inf if there are no roots. They
// are the inverses of the eigenvalues of the companion matrix. It returns 0 if these cannot be computed.
func minRoot(c []float64) float64 {
	if len(c) == 0 {
		return math.Inf(1)
	}

	companion := mat.NewDense(len(c), len(c), nil)
	companion.SetRow(0, c)
	for i := range len(c) - 1 {
		companion.Set(i+1, i, 1)
	}

	var eigen mat.Eigen
	if !eigen.Factorize(companion, mat.EigenNone) {
		return 0
	}

	largest := 0.0
	for _, v := range eigen.Values(nil) {
		largest = max(largest, cmplx.Abs(v))
	}
	return 1 / largest
}
