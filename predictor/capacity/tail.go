package capacity

import "math"

// Errors, in units of their expected size, are counted in bins of equal width in
// asinh. The bins are narrow in the middle and wide in the tail.
const (
	bins    = 192
	lowest  = -6.0 // lower edge of the first bin
	highest = 60.0 // upper edge of the last bin
	perUnit = 4    // scales errors before asinh; a larger value narrows the middle bins
)

var (
	binFrom  = math.Asinh(lowest * perUnit)
	binWidth = (math.Asinh(highest*perUnit) - binFrom) / bins
	edges    = func() (e [bins + 1]float64) {
		for i := range e {
			e[i] = math.Sinh(binFrom+float64(i)*binWidth) / perUnit
		}
		return e
	}()
)

// bin returns the fractional index of the bin for the error z. It is outside [0, bins) if no bin covers z.
func bin(z float64) float64 { return (math.Asinh(z*perUnit) - binFrom) / binWidth }

// counts are the numbers of errors in each bin. Older errors count less.
type counts struct {
	count [bins]float64
	total float64
	unit  float64 // weight of a new error
}

// add counts an error. keep is the share of the old weight that remains.
func (c *counts) add(z, keep float64) {
	if c.unit == 0 {
		c.unit = 1
	}

	b := min(max(int(bin(z)), 0), bins-1)
	c.count[b] += c.unit
	c.total += c.unit
	// Giving later errors more weight has the same effect as reducing all old counts.
	c.unit /= keep

	// Scale everything down before the weights overflow.
	if c.unit > 1e100 {
		for i := range c.count {
			c.count[i] /= c.unit
		}
		c.total /= c.unit
		c.unit = 1
	}
}

// A tail is the distribution of the maximum load in a window.
type tail struct {
	mean, scale float64
	above       [bins + 1]float64 // probability of more than mean + edge × scale
}

// poolShare is how many errors of a single phase weigh as much as the whole pool.
const poolShare = 20

// fill computes t.above from two histograms of errors. The first is for the current phase (the position of the tick
// within a step). The pool covers all phases, and matters mostly while the first has few errors.
func (t *tail) fill(phase, pool *counts) {
	var phaseWeight, poolWeight float64 // weights of a count
	if phase.total > 0 {
		phaseWeight = 1 / phase.unit
	}
	if pool.total > 0 {
		poolWeight = poolShare / pool.total
	}

	total := phaseWeight*phase.total + poolWeight*pool.total
	sum := 0.0
	t.above[bins] = 0
	for i := bins - 1; i >= 0; i-- {
		sum += phaseWeight*phase.count[i] + poolWeight*pool.count[i]
		t.above[i] = sum / total
	}
}

// exceeds is the probability that the load is higher than x.
func (t *tail) exceeds(x float64) float64 {
	z := (x - t.mean) / t.scale
	at := bin(z)
	if at < 0 {
		return 1
	}
	i := int(at)
	if i >= bins {
		return 0
	}
	f := (z - edges[i]) / (edges[i+1] - edges[i])
	return t.above[i] + (t.above[i+1]-t.above[i])*f
}

// An ascent gives the same results as exceeds, for loads in ascending order. It does
// not have to search for the bin each time.
type ascent struct {
	t *tail
	i int // bin of the last load
}

func (a *ascent) exceeds(x float64) float64 {
	z := (x - a.t.mean) / a.t.scale
	if z <= edges[0] {
		return 1
	}
	for a.i < bins && edges[a.i+1] <= z {
		a.i++
	}
	if a.i == bins {
		return 0
	}
	f := (z - edges[a.i]) / (edges[a.i+1] - edges[a.i])
	return a.t.above[a.i] + (a.t.above[a.i+1]-a.t.above[a.i])*f
}

// quantile is the load that is exceeded with probability 1-p.
func (t *tail) quantile(p float64) float64 {
	for i := range bins {
		if hi, lo := t.above[i], t.above[i+1]; lo <= 1-p {
			f := 0.0
			if hi > lo {
				f = (hi - (1 - p)) / (hi - lo)
			}
			return max(0, t.mean+t.scale*(edges[i]+f*(edges[i+1]-edges[i])))
		}
	}
	return t.mean + t.scale*highest
}
