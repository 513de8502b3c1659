package emd

import "math"

// Crossings returns how often a mode changes its sign.
func Crossings(mode []float64) int {
	count := 0
	for i := 1; i < len(mode); i++ {
		if (mode[i] < 0) != (mode[i-1] < 0) {
			count++
		}
	}
	return count
}

// Period returns the mean period of a mode in samples, or +Inf if its sign never changes.
func Period(mode []float64) float64 {
	return 2 * float64(len(mode)) / float64(Crossings(mode))
}

// RunsTest is the test of Wald and Wolfowitz (1940) for whether the signs of a mode are
// in random order. It returns the number of runs of one sign, and how many standard
// deviations this is above the expected number: near 0 for noise, above 0 for the fastest
// mode of noise, far below 0 for a slow oscillation. z is 0 if all signs are equal.
func RunsTest(mode []float64) (runs int, z float64) {
	if len(mode) == 0 {
		return 0, 0
	}

	runs = Crossings(mode) + 1
	negative := 0.0
	for _, v := range mode {
		if v < 0 {
			negative++
		}
	}

	n := float64(len(mode))
	mean := 2*negative*(n-negative)/n + 1
	variance := (mean - 1) * (mean - 2) / (n - 1)
	if !(variance > 0) {
		return runs, 0
	}
	return runs, (float64(runs) - mean) / math.Sqrt(variance)
}

// Groups has the modes of a signal in three parts, each of which needs its own
// forecasting model. Their sum is the signal. The zero value is ready to use, and can be
// reused.
type Groups struct {
	High   []float64 // faster than the season, mean 0
	Middle []float64 // with about the period of the season
	Low    []float64 // slower than the season, with the residue: has the level
}

const (
	// A mode belongs to the season if its mean period is between a sixth of the season
	// and 1.5 times the season. A daily load has strong harmonics, which can be in modes
	// of their own.
	shortestOfSeason = 1.0 / 6
	longestOfSeason  = 1.5

	// Without a season: the runs of the first mode of white noise have 1.5 samples on
	// average, and twice as many in each following mode. Modes with runs up to fastRun
	// are treated as noise.
	fastRun = 4.0
	// fewRuns is the number of runs below which an oscillation cannot be learnt.
	fewRuns = 10
)

// BySeason groups modes by their mean period; season is in samples.
func (g *Groups) BySeason(modes [][]float64, residue []float64, season float64) {
	g.group(modes, residue, func(mode []float64) *[]float64 {
		switch p := Period(mode); {
		case p < season*shortestOfSeason:
			return &g.High
		case p <= season*longestOfSeason:
			return &g.Middle
		default:
			return &g.Low
		}
	})
}

// ByRuns groups modes by runs of one sign (Chen and Wang 2019), for signals without a
// known season. Modes whose runs are as short as in noise are High; modes with too few
// runs to learn an oscillation are Low.
func (g *Groups) ByRuns(modes [][]float64, residue []float64) {
	g.group(modes, residue, func(mode []float64) *[]float64 {
		switch runs, z := RunsTest(mode); {
		// 1.96 standard deviations are the usual bound for significance at 5 %.
		case z > -1.96 && runs > 1 || float64(len(mode)) < fastRun*float64(runs):
			return &g.High
		case runs >= fewRuns:
			return &g.Middle
		default:
			return &g.Low
		}
	})
}

func (g *Groups) group(modes [][]float64, residue []float64, of func(mode []float64) *[]float64) {
	for _, part := range []*[]float64{&g.High, &g.Middle, &g.Low} {
		if cap(*part) < len(residue) {
			*part = make([]float64, len(residue))
		}
		*part = (*part)[:len(residue)]
		clear(*part)
	}

	copy(g.Low, residue)
	for _, mode := range modes {
		part := *of(mode)
		for i, v := range mode {
			part[i] += v
		}
	}
}
