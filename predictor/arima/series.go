package arima

import (
	"fmt"
	"math"
	"slices"
)

// A series has the samples and the missing samples, prepared for all
// orders with the same differences.
//
// There are two ways to treat a missing sample, with the same likelihood. It can have a
// regressor of its own, which is 1 at this sample and has a flat prior; then the data is
// complete, and the fast filter can be used. Or the filter for gaps leaves it out, which
// is better if many are missing. Missing samples among the first d always get a
// regressor.
type series struct {
	d     int       // number of differences
	delta []float64 // undoes the differencing: y_t = w_t + sum delta_j y_{t-1-j}, where w is the differenced series
	scale float64   // samples are divided by it, a power of two
	lead  int       // number of missing samples at the beginning, which have no information

	levels   [][]float64 // the columns before differencing: y, then the regressors of missing samples, then the constant
	missing  []bool      // samples that the filter for gaps leaves out
	cols     [][]float64 // levels, differenced
	manyGaps bool        // use the filter for gaps

	nmiss  int     // number of columns for missing samples
	nconst int     // number of columns for the constant: 0 or 1
	nobs   int     // number of known samples minus d
	unit   float64 // the constant is unit times the coefficient of its column

	residuals [2][]float64 // differenced y minus its regression, without and with the constant
	innov     [2][]float64 // innovations of a long autoregression of residuals
	autocov   [2][]float64 // autocovariances of residuals
}

// maxSample is the largest sample: the squares of larger ones would
// overflow.
const maxSample = 1e120

// check refuses input to which no model can be fitted. It returns the indexes of the
// first and the last known sample.
func check(y []float64) (first, last int, err error) {
	if len(y) > MaxLen {
		return 0, 0, fmt.Errorf("%w: %d samples, at most %d are allowed", ErrOrder, len(y), MaxLen)
	}

	first, last = -1, -1
	for t, v := range y {
		if math.IsNaN(v) {
			continue
		}
		if math.Abs(v) > maxSample {
			return 0, 0, fmt.Errorf("%w: sample %d is %g, the limit is %g", ErrInfinite, t, v, maxSample)
		}
		if first < 0 {
			first = t
		}
		last = t
	}
	if first < 0 {
		return 0, 0, fmt.Errorf("%w of %d", ErrEmpty, len(y))
	}
	return first, last, nil
}

// newSeries prepares y between its first and its last known sample. There is a column for
// the constant if constant is set and there is at most one difference.
func newSeries(y []float64, d int, constant bool) (*series, error) {
	first, last, err := check(y)
	if err != nil {
		return nil, err
	}

	s := &series{d: d, lead: first}
	c := difference(d)
	for _, v := range c[1:] {
		s.delta = append(s.delta, -v)
	}

	y = y[first : last+1]
	lostToDiff := len(s.delta)
	if len(y) <= lostToDiff {
		return nil, fmt.Errorf("%w: %d samples, differencing takes %d", ErrShort, len(y), lostToDiff)
	}

	largest := 0.0
	for _, v := range y {
		if !math.IsNaN(v) {
			largest = max(largest, math.Abs(v))
		}
	}
	s.scale = 1
	if largest > 0 {
		_, e := math.Frexp(largest)
		s.scale = math.Ldexp(1, min(max(e, -1000), 1000))
	}

	if err := s.fill(y); err != nil {
		return nil, err
	}
	if constant && d <= 1 {
		s.addConstant()
	}
	for _, col := range s.levels {
		s.cols = append(s.cols, s.differenced(col))
	}
	return s, nil
}

// fill scales the samples, interpolates the missing ones, and makes the columns.
func (s *series) fill(y []float64) error {
	lostToDiff := len(s.delta)
	level := make([]float64, len(y))
	s.missing = make([]bool, len(y))
	var gaps []int
	early := 0
	prev := 0 // last known sample; the first one is always known
	for t, v := range y {
		if math.IsNaN(v) {
			gaps = append(gaps, t)
			s.missing[t] = true
			if t < lostToDiff {
				early++
			}
			continue
		}

		level[t] = v / s.scale
		for u := prev + 1; u < t; u++ {
			a := float64(u-prev) / float64(t-prev)
			level[u] = level[prev]*(1-a) + level[t]*a
		}
		prev = t
	}

	s.nobs = len(y) - lostToDiff - len(gaps)
	if s.nobs < 1 {
		return fmt.Errorf("%w: %d samples, differencing takes %d", ErrShort, len(y)-len(gaps), lostToDiff)
	}

	// With many gaps, only those among the first d samples get a regressor. The filter for gaps skips the others.
	s.manyGaps = len(gaps) > 4
	if s.manyGaps {
		gaps = gaps[:early]
	}
	s.levels = append(s.levels, level)
	for _, t := range gaps {
		col := make([]float64, len(y))
		col[t] = 1
		s.levels = append(s.levels, col)
		s.missing[t] = false
	}
	s.nmiss = len(gaps)
	return nil
}

// addConstant adds the column of the mean or the drift. Its norm is 1 after differencing.
func (s *series) addConstant() {
	col := make([]float64, len(s.levels[0]))
	for t := range col {
		col[t] = 1
		if s.d == 1 {
			col[t] = float64(t)
		}
	}
	norm := math.Sqrt(float64(len(col) - s.d))
	for t := range col {
		col[t] /= norm
	}
	s.levels = append(s.levels, col)
	s.nconst = 1
	s.unit = 1 / norm
}

func (s *series) differenced(level []float64) []float64 {
	lostToDiff := len(s.delta)
	out := slices.Clone(level[lostToDiff:])
	for j, c := range s.delta {
		if c == 0 {
			continue
		}
		from := level[lostToDiff-1-j:]
		for t := range out {
			out[t] -= c * from[t]
		}
	}
	return out
}

// slot is the index of a cached result in residuals, innov and autocov.
func slot(constant bool) int {
	if constant {
		return 1
	}
	return 0
}

// detrended returns y after differencing and regression by least squares.
func (s *series) detrended(constant bool) []float64 {
	which := slot(constant)
	if s.residuals[which] != nil {
		return s.residuals[which]
	}

	out := slices.Clone(s.cols[0])
	last := len(s.cols)
	if !constant {
		last -= s.nconst
	}
	for _, col := range s.cols[1+s.nmiss : last] { // the constant, with a norm of 1
		p := weightedDot(out, col, nil)
		for t, v := range col {
			out[t] -= p * v
		}
	}
	s.residuals[which] = out
	return out
}
