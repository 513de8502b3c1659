package emd

import "math"

// turns lists the samples after which a signal begins to fall or to rise; of a plateau,
// it lists the last sample. The signal is assumed to fall before its first sample, so the
// list may begin with one turn too many.
type turns struct {
	at []int32
	n  int // number of turns

	// State after the last sample that was added.
	rising bool
	last   float64
}

func (t *turns) start() { t.n, t.rising, t.last = 0, false, math.Inf(1) }

// add continues with the samples h, which begin at index i. It is for smooth signals: the
// CPU mispredicts its branches only where the signal turns.
func (t *turns) add(h []float64, i int) {
	last, rising := t.last, t.rising
	for _, v := range h {
		if rising && v < last || !rising && v > last {
			t.at[t.n] = int32(i - 1)
			t.n++
			rising = !rising
		}
		last = v
		i++
	}
	t.last, t.rising = last, rising
}

// smooth is the number of turns per sample up to which branches are faster than code
// without branches.
const smooth = 1.0 / 12

// list finds the turns of h. The number of turns in the previous call decides which
// method it uses, but not the result.
func (t *turns) list(h []float64) {
	if float64(t.n) < smooth*float64(len(h)) {
		t.start()
		t.add(h, 0)
		return
	}
	t.listNoise(h)
}

// listNoise does not branch on the direction of the signal, because noise turns at
// random.
func (t *turns) listNoise(h []float64) {
	t.n = 0
	if len(h) == 0 {
		return
	}

	at := t.at[:len(h)]
	n := 0
	last := h[0]
	falling := uint64(1)
	for i, v := range h {
		d := v - last
		last = v
		sign := math.Float64bits(d) >> 63
		if d == 0 {
			sign = falling
		}
		// The index is always written, but kept only if the direction has changed.
		at[n] = int32(i - 1)
		n += int(sign ^ falling)
		falling = sign
	}
	t.n = n
}
