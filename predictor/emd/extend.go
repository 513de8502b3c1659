package emd

import (
	"math"

	"gonum.org/v1/gonum/blas"
	"gonum.org/v1/gonum/blas/blas64"
	"gonum.org/v1/gonum/lapack/lapack64"
)

// Envelopes need extrema beyond the ends of a signal, so this file forecasts the signal at both
// ends. It thins the signal, fits an autoregression, forecasts, and interpolates the forecast.
// A step is the distance between two samples of the thinned signal.
//
// For example, if extrema are 20 samples apart, a step has 4 samples, and 160 samples are added.
// The parameters count extrema or steps, so that fast and slow modes are treated alike.
const (
	extendBy    = 8   // extrema to add; more distant ones would not influence the envelopes
	spacingOver = 16  // extrema at an end from which their mean distance is computed
	perExtremum = 5   // steps between two extrema, approximately
	arWindow    = 128 // steps to which the model is fitted
	arOrder     = 32
	holdOut     = 16 // last steps, which the candidate models forecast so that they can be compared
	arRidge     = 1e-4
	clampAt     = 2.0 // limit of a forecast, as a multiple of the largest deviation from the mean in the window
	knownKnots  = 8   // steps before the end that are part of the interpolation
	maxSteps    = 2*perExtremum*extendBy + 4
)

// forgetting lists the candidate models by the weight of a step relative to the next one. 0 means
// Burg's method, whose forecasts never grow. The others are weighted least squares,
// forward and backward, which continue a trend or a sum of tones almost exactly.
var forgetting = [...]float64{0, 0.95, 0.98, 1}

// An extension continues signals beyond their ends.
type extension struct {
	window   [arWindow]float64 // thinned signal, its end last, in units of the largest deviation from the mean
	forecast [maxSteps]float64

	// Scratch memory of the fit.
	coefficients      [arOrder]float64
	history           [arOrder + maxSteps]float64
	cov               [(arOrder + 1) * (arOrder + 1)]float64
	chol              [arOrder * arOrder]float64
	forward, backward [arWindow]float64

	// Scratch memory of the spline.
	knots [knownKnots + maxSteps]float64 // values through which it passes
	bend  [knownKnots + maxSteps]float64 // a sixth of its second derivative at each knot
	upper [knownKnots + maxSteps]float64 // upper diagonal of its tridiagonal system
}

// extend continues the n samples buf[room:room+n] at both ends. e must have their
// extrema. It returns the number of samples that were added at each end, at most room.
func (x *extension) extend(buf []float64, room, n int, e *envelope) (left, right int) {
	k := min(spacingOver, e.extrema()-1)
	spacing := func(from, to int) float64 { return (e.pos[to] - e.pos[from]) / float64(to-from) }
	right = x.extendSide(buf, room+n-1, 1, n, room, spacing(e.last-k, e.last))
	left = x.extendSide(buf, room, -1, n, room, spacing(e.first, e.first+k))
	return left, right
}

// extendSide continues the signal of n samples that ends at buf[end], to the right if dir is 1
// and to the left if it is -1. spacing is the mean distance of the extrema at that end.
// It returns the number of samples that were added, at most room.
func (x *extension) extendSide(buf []float64, end, dir, n, room int, spacing float64) int {
	stride := max(1, int(spacing/perExtremum))
	samples := min(room, int(math.Ceil(extendBy*spacing)))
	steps := (samples+stride-1)/stride + 2
	if steps > maxSteps { // not possible, because spacing is less than 2*perExtremum steps
		steps = maxSteps
		samples = min(samples, (steps-2)*stride)
	}
	size := min(arWindow, (n-1)/stride+1)

	// Thin the signal, and scale it to the range from -1 to 1 around its mean.
	window := x.window[:size]
	mean := 0.0
	for i := range window {
		window[i] = buf[end-dir*stride*(size-1-i)]
		mean += window[i]
	}
	mean /= float64(size)
	scale := 0.0
	for i := range window {
		window[i] -= mean
		scale = max(scale, math.Abs(window[i]))
	}
	if scale == 0 {
		return 0
	}
	for i := range window {
		window[i] /= scale
	}

	forecast := x.forecast[:steps]
	x.predict(window, forecast)

	if stride == 1 {
		for i, v := range forecast[:samples] {
			buf[end+dir*(i+1)] = mean + scale*v
		}
		return samples
	}

	// Interpolate between the steps of the forecast with a spline.
	known := min(knownKnots, size)
	knots := append(append(x.knots[:0], window[size-known:]...), forecast...)
	x.spline(knots)
	// j is the knot at which a piece of the spline begins, and i the next sample to add.
	for j, i := known-1, 0; i < samples; j++ {
		v0, v1, b0, b1 := knots[j], knots[j+1], x.bend[j], x.bend[j+1]
		first := stride * (j + 1 - known)
		for ; i < samples && i+1 < first+stride; i++ {
			at := float64(i+1) / float64(stride)
			t := at - float64(j+1-known)
			u := 1 - t
			v := u*v0 + t*v1 - u*t*((1+u)*b0+(1+t)*b1)
			buf[end+dir*(i+1)] = mean + scale*v
		}
	}
	return samples
}

// spline sets bend to a sixth of the second derivatives of the natural spline through
// values one apart.
func (x *extension) spline(v []float64) {
	n := len(v)
	x.bend[0], x.upper[0], x.bend[n-1] = 0, 0, 0
	for i := 1; i < n-1; i++ {
		q := 1 / (4 - x.upper[i-1])
		x.upper[i] = q
		x.bend[i] = (v[i-1] - 2*v[i] + v[i+1] - x.bend[i-1]) * q
	}
	for i := n - 2; i > 0; i-- {
		x.bend[i] -= x.upper[i] * x.bend[i+1]
	}
}

// predict continues w with the candidate that forecasts the last steps of w best from the
// steps before them.
func (x *extension) predict(w, forecast []float64) {
	best := 0
	if size := len(w); size >= 4*holdOut {
		lowest := math.Inf(1)
		heldOut := min(holdOut, len(forecast))
		for i, lambda := range forgetting {
			x.fit(w[:size-heldOut], lambda, forecast[:heldOut])
			squaredError := 0.0
			for j, v := range forecast[:heldOut] {
				d := v - w[size-heldOut+j]
				squaredError += d * d
			}
			if squaredError < lowest {
				lowest, best = squaredError, i
			}
		}
	}
	x.fit(w, forgetting[best], forecast)
}

// fit fits an autoregression to w and forecasts.
func (x *extension) fit(w []float64, lambda float64, forecast []float64) {
	order := min(arOrder, len(w)/3)
	coefficients := x.coefficients[:order]
	if lambda == 0 {
		x.burg(w, coefficients)
	} else {
		x.leastSquares(w, lambda, coefficients)
	}

	history := x.history[:order+len(forecast)]
	copy(history, w[len(w)-order:])
	for i := range forecast {
		past := history[i : i+order]
		next := 0.0
		for k, v := range coefficients {
			next += v * past[order-1-k]
		}
		next = max(-clampAt, min(clampAt, next))
		history[order+i] = next
		forecast[i] = next
	}
}

// burg sets a to the coefficients of lags 1, 2, … by Burg's method.
func (x *extension) burg(w, a []float64) {
	n := len(w)
	// f and b are the forward and backward prediction errors. k is the reflection coefficient.
	f, b := x.forward[:n], x.backward[:n]
	copy(f, w)
	copy(b, w)
	clear(a)

	var num, den float64
	for i := 1; i < n; i++ {
		num += f[i] * b[i-1]
		den += f[i]*f[i] + b[i-1]*b[i-1]
	}

	for m := range a {
		if den == 0 {
			return
		}
		k := 2 * num / den
		for i, j := 0, m-1; i <= j; i, j = i+1, j-1 {
			a[i], a[j] = a[i]-k*a[j], a[j]-k*a[i]
		}
		a[m] = k

		// Compute the errors of the next order and, in the same loop, the sums for the
		// order after it: products of each forward error with the backward error of the
		// step before.
		num, den = 0, 0
		before, past := b[m], 0.0 // b[i-1] of the old and of the new order
		for i := m + 1; i < n; i++ {
			ahead := f[i] - k*before
			behind := before - k*f[i]
			before = b[i]
			f[i], b[i] = ahead, behind
			if i > m+1 {
				num += ahead * past
				den += ahead*ahead + past*past
			}
			past = behind
		}
	}
}

// leastSquares sets a to the coefficients that predict each step of w from the steps
// before it, and from those after it, with the smallest sum of squares. The weight
// decreases by lambda per step into the past. A small ridge keeps unneeded coefficients
// small, which would otherwise make forecasts grow.
func (x *extension) leastSquares(w []float64, lambda float64, a []float64) {
	n, p := len(w), len(a)
	// Entry i, j of cov is the weighted sum over t = p..n-1 of w[t-i] w[t-j].
	weighted := x.forward[:n]
	oldestWeight := 1.0 // lambda^(n-p)
	for t, f := n-1, 1.0; t >= p; t-- {
		weighted[t] = w[t] * f
		f *= lambda
		oldestWeight = f
	}

	width := p + 1
	cov := x.cov[:width*width]
	// Compute the first row, four entries at a time so that the CPU can overlap the additions.
	// There are always enough entries, because p is at least 16.
	for j := 0; j < width; j += 4 {
		var s0, s1, s2, s3 float64
		k := min(j, width-4)
		for t, v := range weighted[p:] {
			past := w[p-k-3+t:][:4]
			s0 += v * past[3]
			s1 += v * past[2]
			s2 += v * past[1]
			s3 += v * past[0]
		}
		cov[k], cov[k+1], cov[k+2], cov[k+3] = s0, s1, s2, s3
	}

	// Every other entry is the sum above and to the left of it, moved one step into the past:
	// it gains an older term and loses the newest one.
	inv := 1 / lambda
	for i := range p {
		u, v := oldestWeight*w[p-1-i], w[n-1-i]
		above, below := cov[i*width+i:][:p-i], cov[(i+1)*width+i+1:][:p-i]
		first, last := w[:p-i], w[n-p:][:p-i]
		for j, s := range above {
			k := p - i - 1 - j
			below[j] = inv * (s + u*first[k] - v*last[k])
		}
	}

	at := func(i, j int) float64 {
		if i > j {
			i, j = j, i
		}
		return cov[i*width+j]
	}
	// g and a become the normal equations of both directions together.
	g := x.chol[:p*p]
	trace := 0.0
	for i := range p {
		for j := range i + 1 {
			g[i*p+j] = cov[(j+1)*width+i+1] + cov[(p-1-i)*width+p-1-j]
		}
		trace += g[i*p+i]
		a[i] = at(i+1, 0) + at(p-1-i, p)
	}
	solve(g, a, arRidge*trace/float64(p))
}

// solve replaces r by the solution of (g + ridge) x = r, or by zeros if that is singular. g
// is symmetric, and only its lower half is used.
func solve(g, r []float64, ridge float64) {
	p := len(r)
	for i := range p {
		g[i*p+i] += ridge
	}
	factor, ok := lapack64.Potrf(blas64.Symmetric{Uplo: blas.Lower, N: p, Stride: p, Data: g})
	if !ok {
		clear(r)
		return
	}
	x := blas64.Vector{N: p, Inc: 1, Data: r}
	blas64.Trsv(blas.NoTrans, factor, x)
	blas64.Trsv(blas.Trans, factor, x)
}
