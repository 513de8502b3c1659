package emd

import (
	"math"
	"math/rand/v2"
)

// noiseSifts is the fixed number of sifts in CEEMDAN if Options has none. It must be the
// same for all trials, because otherwise their means would combine different modes (Wu
// and Huang 2009 also use 10).
const noiseSifts = 10

// A Noise has the white noises of CEEMDAN and their modes. It depends on the length of
// the signal but not on the signal, so it can be reused. It needs about
// 4·trials·n·log2(2n) bytes. It is immutable, and workspaces and goroutines may share it.
type Noise struct {
	samples, pairs, sifts int
	seed                  uint64

	modes [][][]float32 // modes of each noise, which has a variance of 1
	first float64       // mean standard deviation of the first modes
}

// NewNoise makes the noises for signals of n samples and decomposes them with o.Sifts
// sifts. There are o.Trials noises; one half is the negative of the other.
func NewNoise(n int, o Options, seed uint64) *Noise {
	o = o.withDefaults()
	v := &Noise{samples: n, pairs: (o.Trials + 1) / 2, sifts: positiveOr(o.Sifts, noiseSifts), seed: seed}
	var w Workspace
	white := make([]float64, n+2*room(n))
	for i := range v.pairs {
		r := rand.New(rand.NewPCG(seed, uint64(i)))
		for j := range white {
			white[j] = r.NormFloat64()
		}
		// The noise is longer than the signal, so errors at its ends do not matter.
		modes, _, _ := w.Decompose(white, Options{Sifts: v.sifts, NoExtension: true})
		small := make([][]float32, len(modes))
		for k, m := range modes {
			small[k] = make([]float32, len(m))
			for j, x := range m {
				small[k][j] = float32(x)
			}
		}
		v.modes = append(v.modes, small)
		if len(modes) > 0 {
			v.first += deviation(modes[0]) / float64(v.pairs)
		}
	}
	return v
}

func (v *Noise) is(n int, o Options, seed uint64) bool {
	return v != nil && v.samples == n && v.pairs == (o.Trials+1)/2 && v.sifts == o.Sifts && v.seed == seed
}

func deviation(x []float64) float64 {
	mean := 0.0
	for _, v := range x {
		mean += v
	}
	mean /= float64(len(x))
	sum := 0.0
	for _, v := range x {
		sum += (v - mean) * (v - mean)
	}
	return math.Sqrt(sum / float64(len(x)))
}

// CEEMDAN returns modes and a residue like Decompose. But each slower residue is the
// average over many copies of the signal with added noise. So an oscillation that starts
// and stops does not move between modes. The noise of step k is the k-th mode of white
// noise (Colominas, Schlotthauer and Torres 2014). The same seed gives exactly the same
// result.
func CEEMDAN(x []float64, o Options, seed uint64) (modes [][]float64, residue []float64, err error) {
	return new(Workspace).CEEMDAN(x, o, seed)
}

// CEEMDAN is like the function CEEMDAN. The result is valid until the next call on w. The
// noise is reused for signals of the same length.
func (w *Workspace) CEEMDAN(x []float64, o Options, seed uint64) (modes [][]float64, residue []float64, err error) {
	span, unit, err := w.start(x)
	if err != nil {
		return nil, nil, err
	}
	o = o.withDefaults()
	o.Sifts = positiveOr(o.Sifts, noiseSifts)
	n := len(x)
	if cap(w.noisy) < len(w.ext) {
		w.noisy = make([]float64, len(w.ext))
		w.mean = make([]float64, n)
	}
	w.mean = w.mean[:n]
	k := 0
	for ; k < o.MaxModes; k++ {
		lo, hi, ok := w.more(span)
		if !ok {
			break
		}
		if !w.noise.is(n, o, seed) {
			w.noise = NewNoise(n, o, seed)
		}
		h, at := w.extend(o.NoExtension)
		w.average(h, at, k, hi-lo, o)
		mode := w.row(k)
		for i, m := range w.mean {
			mode[i] = w.rest[i] - m
			w.rest[i] = m
		}
	}
	w.finish(k, unit)
	return w.rows[:k], w.rest, nil
}

// average sets mean to the average residue of h: it adds each k-th noise mode to h,
// removes the fastest mode, and averages the results. span is the range of the signal's
// own samples.
func (w *Workspace) average(h []float64, at, k int, span float64, o Options) {
	v := w.noise
	n := len(w.rest)
	amount := o.Noise * deviation(w.rest)
	if k == 0 && v.first > 0 {
		amount /= v.first
	}
	clear(w.mean)
	noisy := w.noisy[:len(h)]
	for _, modes := range v.modes {
		sign := amount
		for range 2 {
			copy(noisy, h)
			peak := maxPeak * span
			if k < len(modes) {
				largest := 0.0
				for i, e := range modes[k][room(n)-at:][:len(h)] {
					d := sign * float64(e)
					noisy[i] += d
					largest = max(largest, math.Abs(d))
				}
				peak += 2 * largest
			}
			own := noisy[at : at+n]
			if w.sift(noisy, at, peak, o) {
				for i, m := range w.work[at : at+n] {
					w.mean[i] += own[i] - m
				}
			} else {
				for i, m := range own {
					w.mean[i] += m
				}
			}
			sign = -sign
		}
	}
	for i := range w.mean {
		w.mean[i] /= float64(2 * v.pairs)
	}
}
