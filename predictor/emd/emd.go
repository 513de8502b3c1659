// Package emd splits a signal into oscillating modes, from fast to slow, and a residue:
// empirical mode decomposition (Huang et al. 1998).
//
// A decomposition is least accurate at the ends of the signal, because the envelopes have
// no support beyond them. But forecasts start at the end. So before each mode is
// extracted, an autoregressive model continues the rest of the signal beyond both ends;
// the continuation is removed afterwards. Beyond it, extrema are mirrored.
//
// The package has no clock, no I/O and no goroutines: the same input gives the same bits.
// It does not know time stamps or missing samples. To forecast from modes, decompose only
// the past, and do so again for each origin of a forecast.
package emd

import (
	"errors"
	"fmt"
	"math"
)

// ErrInput is the error for a signal with a NaN, an infinity, or a number above
// MaxMagnitude. The package repairs nothing, because the caller knows better what the
// series means.
var ErrInput = errors.New("not a finite number of at most 1e300")

const (
	// MaxMagnitude is the largest allowed number. Modes and envelopes can be larger than
	// the signal and must not overflow.
	MaxMagnitude = 1e300
	// MaxModes is the maximum number of modes of one decomposition. Each mode has about
	// half as many extrema as the one before, so 2^24 samples have about 24 modes.
	MaxModes = 24

	// minExtrema is the minimum for extracting a mode: two maxima and one minimum, or the
	// reverse.
	minExtrema = 3
	// minSamples is the length of the shortest signal that can have minExtrema.
	minSamples = 5
	// minRange ends the decomposition if the rest varies by less than this share of the
	// signal's range (an energy of 1e-10).
	minRange = 1e-5
	// maxPeak is the largest value of a mode, as a share of the range of the signal from
	// which it was extracted. A true mode stays within about half of the range. Larger
	// values show that the splines diverged.
	maxPeak = 0.8
)

// Options control the sifting. One sift subtracts the mean of the two envelopes, the splines through the signal's
// maxima and through its minima. Repeated sifts leave the fastest mode. The zero value has good defaults.
type Options struct {
	// MaxModes limits the number of modes; slower oscillations stay in the residue. 0:
	// the constant MaxModes.
	MaxModes int

	// Sifts is a fixed number of sifts per mode. 0: the three thresholds decide.
	Sifts int
	// MaxSifts limits the sifts if the thresholds are not reached. 0: 10. In noise of
	// 10,000 samples, some place always needs more (50 are common). But more sifts make
	// the modes neither more accurate nor more stable at the end of the signal.
	MaxSifts int
	// Rilling's thresholds. Sifting ends when the mean of the envelopes is below Theta1
	// times their amplitude, except for a share Alpha of the samples, and below Theta2
	// times the amplitude everywhere, and extrema and zero crossings alternate. 0: 0.05,
	// 0.5, 0.05.
	Theta1, Theta2, Alpha float64

	// NoExtension turns off the continuation beyond the ends; extrema are only mirrored.
	NoExtension bool
}

func (o Options) withDefaults() Options {
	if o.MaxModes <= 0 || o.MaxModes > MaxModes {
		o.MaxModes = MaxModes
	}
	o.MaxSifts = positiveOr(o.MaxSifts, 10)
	o.Theta1 = positiveOr(o.Theta1, 0.05)
	o.Theta2 = positiveOr(o.Theta2, 0.5)
	o.Alpha = positiveOr(o.Alpha, 0.05)
	return o
}

// positiveOr returns v if it is above 0, and otherwise the default.
func positiveOr[T int | float64](v, byDefault T) T {
	if v > 0 {
		return v
	}
	return byDefault
}

// Decompose returns the modes of x, from fast to slow, and the residue, all with the
// length of x. Their sum is x, except for rounding.
//
// A signal that is empty, constant or monotone, or has fewer than 5 samples or 3 extrema,
// is returned as the residue. A plateau counts as one extremum at its middle. The only
// error is ErrInput.
func Decompose(x []float64, o Options) (modes [][]float64, residue []float64, err error) {
	return new(Workspace).Decompose(x, o)
}

// A Workspace reuses the memory of decompositions, so that the next one of the same
// length allocates nothing. Only one goroutine may use it at a time. The zero value is
// ready to use.
type Workspace struct {
	env  envelope
	ends extension
	rest []float64   // x without the modes so far; finally the residue
	ext  []float64   // rest with its continuations
	work []float64   // the signal that is being sifted
	rows [][]float64 // memory of modes
}

// Decompose is like the function Decompose. The result is valid until the next call on w.
func (w *Workspace) Decompose(x []float64, o Options) (modes [][]float64, residue []float64, err error) {
	span, unit, err := w.start(x)
	if err != nil {
		return nil, nil, err
	}

	o = o.withDefaults()
	k := 0
	for ; k < o.MaxModes; k++ {
		lo, hi, ok := w.hasAnotherMode(span)
		if !ok {
			break
		}
		extended, signalStart := w.extend(o.NoExtension)
		if !w.sift(extended, signalStart, maxPeak*(hi-lo), o) {
			break
		}

		mode := w.row(k)
		copy(mode, w.work[signalStart:])
		rest := w.rest[:len(mode)]
		for i, v := range mode {
			rest[i] -= v
		}
	}

	w.finish(k, unit)
	return w.rows[:k], w.rest, nil
}

// start checks x and copies it. If its numbers are so large or small that their squares
// would leave the range of float64, it scales them by a power of two.
// unit is that divisor, or 1. span is the range of the scaled copy.
func (w *Workspace) start(x []float64) (span, unit float64, err error) {
	lo, hi := math.Inf(1), math.Inf(-1)
	for i, v := range x {
		if !(math.Abs(v) <= MaxMagnitude) {
			return 0, 0, fmt.Errorf("sample %d is %v: %w", i, v, ErrInput)
		}
		lo, hi = min(lo, v), max(hi, v)
	}

	unit = 1
	if size := max(-lo, hi); size > 1e100 || size < 1e-100 && size > 0 {
		_, e := math.Frexp(size)
		unit = math.Ldexp(1, max(e, -1000))
	}

	w.grow(len(x))
	for i, v := range x {
		w.rest[i] = v / unit
	}
	return (hi - lo) / unit, unit, nil
}

func (w *Workspace) grow(n int) {
	if cap(w.rest) < n {
		long := n + 2*room(n)
		all := make([]float64, n+2*long)
		w.rest = all[:n:n]
		w.ext = all[n : n+long : n+long]
		w.work = all[n+long:]
		w.env.grow(long)
	}
	long := n + 2*room(n)
	w.rest = w.rest[:n]
	w.ext = w.ext[:long]
	w.work = w.work[:long]
}

// room returns the length of the longest continuation of n samples.
func room(n int) int { return n / 2 }

// row returns the memory for mode k.
func (w *Workspace) row(k int) []float64 {
	n := len(w.rest)
	for len(w.rows) <= k {
		w.rows = append(w.rows, nil)
	}
	if cap(w.rows[k]) < n {
		w.rows[k] = make([]float64, n)
	}
	w.rows[k] = w.rows[k][:n]
	return w.rows[k]
}

// finish scales the result back to the units of the input.
func (w *Workspace) finish(modes int, unit float64) {
	if unit == 1 {
		return
	}
	// k = -1 stands for the residue.
	for k := -1; k < modes; k++ {
		row := w.rest
		if k >= 0 {
			row = w.rows[k]
		}
		for i := range row {
			row[i] *= unit
		}
	}
}

// hasAnotherMode reports whether rest has another mode. It finds the extrema of rest, and its smallest
// and largest value. span is the range of the whole signal.
func (w *Workspace) hasAnotherMode(span float64) (lo, hi float64, ok bool) {
	if len(w.rest) < minSamples {
		return 0, 0, false
	}
	w.env.find(w.rest)
	if w.env.extrema() < minExtrema {
		return 0, 0, false
	}
	lo, hi = bounds(w.rest)
	return lo, hi, hi-lo > minRange*span
}

func bounds(x []float64) (lo, hi float64) {
	lo, hi = math.Inf(1), math.Inf(-1)
	for _, v := range x {
		if v < lo {
			lo = v
		}
		if v > hi {
			hi = v
		}
	}
	return lo, hi
}

// extend returns rest with its continuations, and the index at which rest begins. The
// extrema of rest must be known.
func (w *Workspace) extend(mirrorOnly bool) (h []float64, at int) {
	n := len(w.rest)
	room := room(n)
	copy(w.ext[room:], w.rest)
	left, right := 0, 0
	if !mirrorOnly {
		left, right = w.ends.extend(w.ext, room, n, &w.env)
	}
	return w.ext[room-left : room+n+right], left
}

// sift extracts the fastest mode of h into work. The samples of the signal begin at index
// at; the others are continuation. If the mode diverges (a value above peak), sift tries
// again without the continuation. If this fails too, it returns false: no reliable mode
// is left.
func (w *Workspace) sift(h []float64, at int, peak float64, o Options) bool {
	n := len(w.rest)
	work := w.work[:len(h)]
	copy(work, h)
	w.env.sift(work, at, at+n, o)
	if within(work[at:at+n], peak) {
		return true
	}

	work = work[at : at+n]
	copy(work, h[at:])
	w.env.sift(work, 0, n, o)
	return within(work, peak)
}

func within(x []float64, peak float64) bool {
	for _, v := range x {
		if !(math.Abs(v) <= peak) {
			return false
		}
	}
	return true
}
