package arima

import "math"

// minPivot is the tolerance of Solve when a model is fitted.
const minPivot = 1e-12

// Solve overwrites b with the solution of a symmetric positive definite system. a has the
// lower triangle of its matrix in row-major order, and is overwritten by its Cholesky
// factor. Solve returns false if a pivot is not above tolerance times its diagonal element:
// the matrix is then not positive definite, or nearly singular.
func Solve(a, b []float64, tolerance float64) bool {
	n := len(b)
	for j := range n {
		d := a[j*n+j]
		whole := d
		for k := range j {
			d -= a[j*n+k] * a[j*n+k]
		}
		if !(d > tolerance*whole) {
			return false
		}
		d = math.Sqrt(d)
		a[j*n+j] = d
		for i := j + 1; i < n; i++ {
			v := a[i*n+j]
			for k := range j {
				v -= a[i*n+k] * a[j*n+k]
			}
			a[i*n+j] = v / d
		}
	}
	for i := range n {
		v := b[i]
		for k := range i {
			v -= a[i*n+k] * b[k]
		}
		b[i] = v / a[i*n+i]
	}
	for i := n - 1; i >= 0; i-- {
		v := b[i]
		for k := i + 1; k < n; k++ {
			v -= a[k*n+i] * b[k]
		}
		b[i] = v / a[i*n+i]
	}
	return true
}
