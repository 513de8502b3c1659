package forecast

import (
	"gonum.org/v1/gonum/blas"
	"gonum.org/v1/gonum/blas/blas64"
	"gonum.org/v1/gonum/lapack/lapack64"
)

// ridgeSolve solves (A + ridge diag(A) + tiny) w = b by Cholesky factorisation, without allocating. A is a Gram matrix,
// given as its packed lower triangle (row by row). scratch has space for the whole of it. If the matrix is singular, w
// stays as it is and the result is false.
func ridgeSolve(a, b []float64, ridge, tiny float64, scratch, w []float64) bool {
	n := len(b)
	for i := range n {
		copy(scratch[i*n:], a[i*(i+1)/2:][:i+1])
		scratch[i*n+i] = scratch[i*n+i]*(1+ridge) + tiny
	}
	factor, ok := lapack64.Potrf(blas64.Symmetric{Uplo: blas.Lower, N: n, Stride: n, Data: scratch})
	if ok {
		copy(w, b)
		x := blas64.Vector{N: n, Inc: 1, Data: w}
		blas64.Trsv(blas.NoTrans, factor, x)
		blas64.Trsv(blas.Trans, factor, x)
	}
	return ok
}
