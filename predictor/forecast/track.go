package forecast

import "gonum.org/v1/gonum/stat/distuv"

const (
	trackMemory = 400  // samples on which a tracked quantile is based, approximately
	laplace     = 1.25 // standard deviation of normal errors, in units of their mean absolute size
)

// A tracker follows quantiles of errors, in units of the expected absolute error, for
// each horizon. A quantile moves one step up for each sample above it, and one step
// down for each sample below it. In the long run the shares are therefore right for
// any distribution of errors (Gibbs and Candès 2021, Angelopoulos et al. 2023).
type tracker struct {
	levels    []float64
	step      []float64 // per level
	quantiles []float64 // row × level
}

// newTracker returns a tracker with one row for each horizon. The levels are probabilities, such as 0.95.
// The quantiles start as those of normal errors. Their steps are larger in the tails, where samples are sparse.
func newTracker(rows int, levels []float64) *tracker {
	t := &tracker{levels: levels, quantiles: make([]float64, 0, rows*len(levels))}
	for _, p := range levels {
		t.step = append(t.step, laplace/(trackMemory*distuv.UnitNormal.Prob(distuv.UnitNormal.Quantile(p))))
	}
	for range rows {
		for _, p := range levels {
			t.quantiles = append(t.quantiles, laplace*distuv.UnitNormal.Quantile(p))
		}
	}
	return t
}

// row returns the current quantiles.
func (t *tracker) row(i int) []float64 { return t.quantiles[i*len(t.levels):][:len(t.levels)] }

// learn adds the error u to row i. The steps up and down cancel out when a share p of the errors is below the quantile.
func (t *tracker) learn(i int, u float64) {
	c := t.row(i)
	for j, p := range t.levels {
		if u <= c[j] {
			c[j] -= t.step[j] * (1 - p)
		} else {
			c[j] += t.step[j] * p
		}
	}
}

// insertionSort sorts q, which is nearly sorted already.
func insertionSort(q []float64) {
	for i := 1; i < len(q); i++ {
		for j := i; j > 0 && q[j] < q[j-1]; j-- {
			q[j], q[j-1] = q[j-1], q[j]
		}
	}
}
