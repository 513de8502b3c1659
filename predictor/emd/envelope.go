package emd

import "math"

// pad is the number of extrema that are mirrored beyond each end: two for each envelope.
const pad = 4

// An envelope has the extrema of a signal and the two cubic splines through them. Maxima
// and minima alternate, so one list has the knots of both splines: each spline uses every
// second entry. One loop over the list solves two independent tridiagonal systems, which
// the CPU can overlap.
type envelope struct {
	first, last int // the signal's own extrema are pos[first:last+1], with pad mirrored ones before and after
	crossings   int // number of sign changes of the signal
	turns       turns
	// Knot j: its position in samples (fractional if the top was interpolated) and value.
	// Then the cubic from knot j to j+2: val + b t + c t² + d t³.
	pos, val, b, c, d []float64
	inv               []float64 // 1 / (pos[j+2]-pos[j])

	piece []int32 // scratch, one per sample
}

// A cubic is a + b y + c y² + d y³.
type cubic struct{ a, b, c, d float64 }

// grow allocates memory for a signal of n samples. It has at most n-2 extrema, and each
// end may count as another one.
func (e *envelope) grow(n int) {
	n += 2*pad + 4
	if len(e.pos) < n {
		all := make([]float64, 6*n)
		for i, p := range []*[]float64{&e.pos, &e.val, &e.b, &e.c, &e.d, &e.inv} {
			*p = all[i*n : (i+1)*n : (i+1)*n]
		}
		e.piece = make([]int32, n)
		e.turns.at = make([]int32, n)
	}
}

// extrema returns the number of extrema without the ends of the signal.
func (e *envelope) extrema() int { return e.last - e.first + 1 }

// find lists the extrema of h.
func (e *envelope) find(h []float64) {
	e.turns.list(h)
	e.locateExtrema(h)
}

// locateExtrema finds the extrema of h; its turns must be listed. A plateau is one extremum at
// its middle. The top of a single sample is that of the parabola through it and its
// neighbours. Without this, the envelope of an oscillation with 12 samples per period is
// 3 % too low.
func (e *envelope) locateExtrema(h []float64) {
	turns := e.turns.at[:e.turns.n]
	if len(turns) > 0 && !(h[turns[0]] < h[0]) {
		turns = turns[1:] // not an extremum: h begins to rise here
	}

	e.first = pad + 1 // leave one entry for an end that counts as an extremum
	e.last = e.first + len(turns) - 1
	e.crossings = 0
	if len(h) == 0 {
		return
	}

	pos, val := e.pos[e.first:][:len(turns)], e.val[e.first:][:len(turns)]
	before := math.Float64bits(h[0])
	crossings := uint64(0)
	for j, t := range turns {
		at := int(t)
		left, v, right := h[at-1], h[at], h[at+1]
		p := float64(at)
		if left == v { // the end of a plateau
			s := at - 1
			for h[s-1] == v {
				s--
			}
			p = float64(s+at) / 2
		} else {
			// Both neighbours are lower, so the shift is less than 1/2.
			shift := 0.5 * (right - left) / ((v - left) + (v - right))
			p += shift
			v += 0.25 * (right - left) * shift
		}

		// The sign bits differ if the signal has crossed zero since the previous extremum.
		now := math.Float64bits(v)
		crossings += (now ^ before) >> 63
		before = now
		pos[j], val[j] = p, v
	}

	crossings += (math.Float64bits(h[len(h)-1]) ^ before) >> 63
	e.crossings = int(crossings)
}

// mirror adds pad extrema beyond each end of h (Rilling, Flandrin and Gonçalves 2003). If
// the end of the signal is between the values of the last two extrema, it mirrors across
// the last extremum; otherwise across the end, which then counts as an extremum. There
// must be at least two extrema.
func (e *envelope) mirror(h []float64) {
	n := len(h)
	pos, val := e.pos, e.val
	f, l := e.first, e.last
	leftAxis, rightAxis := f, l

	// An end becomes the axis if it lies beyond the value of the second extremum from it (below a
	// minimum, or above a maximum), or if the mirrored extrema would not reach it.
	if maximum := val[f] > val[f+1]; (h[0] < val[f+1]) == maximum && h[0] != val[f+1] || !e.reaches(f, 0) {
		leftAxis = f - 1
		pos[leftAxis], val[leftAxis] = 0, h[0]
	}
	if maximum := val[l] > val[l-1]; (h[n-1] < val[l-1]) == maximum && h[n-1] != val[l-1] || !e.reaches(l, float64(n-1)) {
		rightAxis = l + 1
		pos[rightAxis], val[rightAxis] = float64(n-1), h[n-1]
	}

	// If there are fewer than pad extrema, the list is mirrored again at its other end.
	// k counts the entries from each axis.
	for k := 1; k <= pad; k++ {
		dist, v := e.fold(leftAxis, rightAxis, k)
		pos[leftAxis-k], val[leftAxis-k] = pos[leftAxis]-dist, v
		dist, v = e.fold(rightAxis, leftAxis, k)
		pos[rightAxis+k], val[rightAxis+k] = pos[rightAxis]+dist, v
	}
	e.first, e.last = leftAxis, rightAxis
}

// reaches reports whether both envelopes cover the end of the signal after mirroring across
// extremum j.
func (e *envelope) reaches(j int, end float64) bool {
	dist, _ := e.fold(j, e.first+e.last-j, pad-1)
	return dist >= math.Abs(end-e.pos[j])
}

// fold returns the k-th entry from entry axis in the direction of entry other, as a
// distance and a value. Beyond other, it continues in the opposite direction.
func (e *envelope) fold(axis, other, k int) (dist, v float64) {
	count, step := other-axis, 1
	if count < 0 {
		count, step = -count, -1
	}
	span := math.Abs(e.pos[other] - e.pos[axis])
	reversals, rest := k/count, k%count
	if reversals%2 == 0 {
		j := axis + step*rest
		return float64(reversals)*span + math.Abs(e.pos[j]-e.pos[axis]), e.val[j]
	}
	j := other - step*rest
	return float64(reversals)*span + math.Abs(e.pos[j]-e.pos[other]), e.val[j]
}

// solve fits both natural cubic splines through all knots.
func (e *envelope) solve() {
	lo, hi := e.first-pad, e.last+pad
	n := hi - lo + 1
	pos, val := e.pos[lo:hi+1], e.val[lo:hi+1]
	b := e.b[lo : hi+1]
	c := e.c[lo : hi+1]
	d := e.d[lo : hi+1]
	inv := e.inv[lo : hi+1]
	_ = pos[n-1] // bounds check hint for the compiler

	// q is a sixth of the second derivative: h0 q0 + 2 (h0+h2) q2 + h2 q4 = s2 - s0, with
	// h the widths and s the slopes of the chords. c stores the upper diagonal, d the
	// right side, b the slopes. The loop also does the work that does not depend on
	// earlier knots, while the CPU waits for the divisions.
	for j := range 2 {
		inv[j] = 1 / (pos[j+2] - pos[j])
		b[j] = (val[j+2] - val[j]) * inv[j]
		c[j], d[j] = 0, 0
	}
	for j := 2; j < n-2; j++ {
		h0, h2 := pos[j]-pos[j-2], pos[j+2]-pos[j]
		iv := 1 / h2
		slope := (val[j+2] - val[j]) * iv
		w := 1 / (2*(h0+h2) - h0*c[j-2])
		inv[j] = iv
		b[j] = slope
		c[j] = h2 * w
		d[j] = (slope - b[j-2] - h0*d[j-2]) * w
	}

	// Substitute backwards, and compute the coefficients of each cubic.
	q1, q2 := 0.0, 0.0 // of knots j+1 and j+2
	for j := n - 3; j >= 0; j-- {
		q := d[j] - c[j]*q2
		b[j] -= (pos[j+2] - pos[j]) * (2*q + q2)
		c[j] = 3 * q
		d[j] = (q2 - q) * inv[j]
		q1, q2 = q, q1
	}
}

// meanCubic returns the mean of both splines between knots j and j+1, as a function of the distance
// from knot j. One spline's piece begins at knot j. The other's begins s samples earlier, and is shifted.
func (e *envelope) meanCubic(j int) cubic {
	k := j - 1
	s := e.pos[j] - e.pos[k]
	b, c, d := e.b[k], e.c[k], e.d[k]
	return cubic{
		a: 0.5 * (e.val[k] + s*(b+s*(c+s*d)) + e.val[j]),
		b: 0.5 * (b + s*(2*c+3*s*d) + e.b[j]),
		c: 0.5 * (c + 3*s*d + e.c[j]),
		d: 0.5 * (d + e.d[j]),
	}
}
