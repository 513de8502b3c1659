package emd

import "math"

// sift turns h into its fastest mode: it subtracts the mean of the envelopes until this
// mean is negligible. Only samples from..to decide when to stop; the others are
// continuation.
func (e *envelope) sift(h []float64, from, to int, o Options) {
	sifts := positiveOr(o.Sifts, o.MaxSifts)
	e.turns.list(h)
	for siftsLeft := sifts - 1; siftsLeft >= 0; siftsLeft-- {
		e.locateExtrema(h)
		extrema := e.extrema()
		crossings := e.crossings
		if extrema < minExtrema {
			return
		}

		e.mirror(h)
		e.solve()
		// Stopping early is possible only if the number of sifts is not fixed, this is not the last sift anyway,
		// and the numbers of extrema and zero crossings differ by at most one.
		stop := stopping{
			possible: o.Sifts <= 0 && siftsLeft > 0 && -1 <= extrema-crossings && extrema-crossings <= 1,
			theta1:   o.Theta1, theta2: o.Theta2,
			maxAbove: o.Alpha * float64(to-from),
		}
		e.subtractMean(h, from, to, &stop)
		if stop.possible {
			return // the criterion held up to the last sample
		}
	}
}

// stopping is the state of evaluating Rilling's criterion for ending the sifts.
// The criterion is met if the mean exceeds theta1 times the amplitude only rarely, and theta2 times it nowhere.
// Most sifts fail it within a few samples. For the remaining samples, the amplitude is then not computed.
type stopping struct {
	possible       bool // the criterion can still be met
	theta1, theta2 float64
	maxAbove       float64 // limit for above
	above          uint64  // samples with a mean above theta1 times the amplitude
}

// add adds the counts of samples with a mean above theta1 and theta2 times the amplitude.
func (s *stopping) add(above1, above2 uint64) {
	s.above += above1
	s.possible = above2 == 0 && float64(s.above) < s.maxAbove
}

// If there are more than dense extrema per sample, the envelopes are evaluated sample by
// sample instead of piece by piece.
const dense = 1.0 / 6

// subtractMean subtracts the mean of the envelopes from h and lists the turns of the
// result. It also checks the stopping criterion for samples from..to; the amplitude is
// half the distance between the envelopes.
func (e *envelope) subtractMean(h []float64, from, to int, stop *stopping) {
	if float64(e.extrema()) > dense*float64(len(h)) {
		e.subtractBySample(h, from, to, stop)
		return
	}

	e.turns.start()
	// A piece is the stretch between two neighbouring extrema, j and j+1. i is its first sample.
	for i, j := 0, e.first-pad+1; i < len(h); j++ {
		end := len(h)
		if p := e.pos[j+1]; p < float64(i) {
			continue // no sample in this piece
		} else if p < float64(end-1) {
			end = int(p) + 1
		}

		m := e.meanCubic(j)
		y := float64(i) - e.pos[j]
		if stop.possible && from <= i && end <= to { // ignore the few samples of a piece that is partly continuation
			half := cubic{m.a - e.val[j], m.b - e.b[j], m.c - e.c[j], m.d - e.d[j]}
			m.subtractAndCheck(h[i:end], y, &half, stop)
			e.turns.add(h[i:end], i)
		} else {
			m.subtract(h[i:end], y, i, &e.turns)
		}
		i = end
	}
}

// subtract subtracts the cubic's values at y, y+1, … from h, and records in t where the result changes direction.
// i is the index of h[0] in the whole signal.
func (m *cubic) subtract(h []float64, y float64, i int, t *turns) {
	a, b, c, d := m.a, m.b, m.c, m.d
	last, rising := t.last, t.rising
	for k := range h {
		v := h[k] - (a + y*(b+y*(c+y*d)))
		h[k] = v
		y++
		if rising && v < last || !rising && v > last {
			t.at[t.n] = int32(i + k - 1)
			t.n++
			rising = !rising
		}
		last = v
	}
	t.last, t.rising = last, rising
}

// subtractAndCheck subtracts the cubic's values at y, y+1, … from h, and counts in stop how many exceed the thresholds.
// half is the amplitude (half the distance between the envelopes), or its negative.
func (m *cubic) subtractAndCheck(h []float64, y float64, half *cubic, stop *stopping) {
	a, b, c, d := m.a, m.b, m.c, m.d
	t := stop.theta1
	ra, rb, rc, rd := t*half.a, t*half.b, t*half.c, t*half.d
	t = stop.theta2 / t // below, r is theta1 times the amplitude, so t*r is theta2 times the amplitude
	var above1, above2 uint64
	for i := range h {
		v := a + y*(b+y*(c+y*d))
		r := math.Abs(ra + y*(rb+y*(rc+y*rd)))
		h[i] -= v
		y++
		v = math.Abs(v)
		if v > r {
			above1++
			if v > t*r {
				above2++
			}
		}
	}
	stop.add(above1, above2)
}

// subtractBySample is subtractMean for signals with many extrema: there, finding the end
// of each piece would take longer than the piece itself.
func (e *envelope) subtractBySample(h []float64, from, to int, stop *stopping) {
	// index[i] becomes the piece of sample i: it increases by one after each extremum.
	index := e.piece[:len(h)+1]
	clear(index)
	own := e.pos[e.first : e.last+1]
	for _, p := range own {
		index[int(p)+1]++
	}
	piece := int32(e.first - 1)
	for i, extremaPassed := range index {
		piece += extremaPassed
		index[i] = piece
	}

	e.subtractSamples(h, 0, from)
	// Check in chunks, so that the cheaper loop can take over as soon as the criterion has failed.
	for i := from; i < to; {
		if !stop.possible {
			e.subtractSamples(h, i, to)
			break
		}
		end := min(i+256, to)
		e.subtractAndCheck(h, i, end, stop)
		i = end
	}
	e.subtractSamples(h, to, len(h))
	e.turns.list(h)
}

// subtractSamples subtracts the mean of the envelopes from h[from:to]. At each sample, u is the
// envelope through the preceding knot j, and v the other envelope, through knot k.
func (e *envelope) subtractSamples(h []float64, from, to int) {
	n := len(e.pos)
	pos, val, b, c, d := e.pos[:n], e.val[:n], e.b[:n], e.c[:n], e.d[:n]
	index := e.piece[:len(h)]
	for i := from; i < to; i++ {
		j := int(index[i])
		k := j - 1
		y, z := float64(i)-pos[j], float64(i)-pos[k]
		u := val[j] + y*(b[j]+y*(c[j]+y*d[j]))
		v := val[k] + z*(b[k]+z*(c[k]+z*d[k]))
		h[i] -= 0.5 * (u + v)
	}
}

// subtractAndCheck is subtractSamples, but also evaluates the stopping criterion.
func (e *envelope) subtractAndCheck(h []float64, from, to int, stop *stopping) {
	n := len(e.pos)
	pos, val, b, c, d := e.pos[:n], e.val[:n], e.b[:n], e.c[:n], e.d[:n]
	var above1, above2 uint64
	index := e.piece[:len(h)]
	for i := from; i < to; i++ {
		j := int(index[i])
		k := j - 1
		y, z := float64(i)-pos[j], float64(i)-pos[k]
		u := val[j] + y*(b[j]+y*(c[j]+y*d[j]))
		v := val[k] + z*(b[k]+z*(c[k]+z*d[k]))
		m := 0.5 * (u + v)
		h[i] -= m
		m = math.Abs(m)
		r := math.Abs(0.5 * (u - v))
		// The sign bit is 1 if the mean m is above its share of the amplitude r.
		above1 += math.Float64bits(stop.theta1*r-m) >> 63
		above2 += math.Float64bits(stop.theta2*r-m) >> 63
	}
	stop.add(above1, above2)
}
