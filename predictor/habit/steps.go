package habit

import (
	"slices"
	"time"

	"gonum.org/v1/gonum/stat"
)

// A step is a sudden rise of the load. Its times are indexes of samples.
type step struct {
	at   int     // the first sample that has risen
	top  int     // the first sample near load
	load float64 // the highest load soon after at
}

const (
	// riseWithin is how long a step may take. It is also how long the load is compared before and after it.
	riseWithin = 10 * time.Minute
	// halfWithin is how long the first half of a step may take.
	halfWithin = 3 * time.Minute
	// minRise is the smallest step, as a multiple of the load before it.
	minRise = 1.4
)

// stepIn reports whether a step begins exactly after the first third of the samples. Half of its rise must be done
// within maxHalfSamples. Slower rises, and parts of longer ones, are not steps, because forecasts can follow them.
// For example, 100 100 | 300 310 | 305 300 has a step to 310.
func stepIn(samples []float64, maxHalfSamples int) (s step, ok bool) {
	n := len(samples) / 3
	before := samples[:n]
	during := samples[n : 2*n]
	after := samples[2*n:]

	base := slices.Max(before)
	load := slices.Max(during)
	rise := load - base
	roseBefore := stat.Mean(before[n/2:], nil) - stat.Mean(before[:n/2], nil)
	// Reject a rise that is too small, that was already under way, or that more than doubles afterwards.
	if !(load > minRise*base) || roseBefore > rise/8 || slices.Max(after)-load > rise {
		return step{}, false
	}

	reaches := func(share float64) int {
		return slices.IndexFunc(during, func(y float64) bool { return y >= base+share*rise })
	}
	if middle := reaches(0.5); middle > maxHalfSamples || slices.Min(during[:middle+1]) < base+rise/20 { // it is slow, or begins later
		return step{}, false
	}
	return step{at: n, top: n + reaches(0.9), load: load}, true
}
