package series

import (
	"math"
	"time"
)

const (
	// outlierFactor is the multiple of the highest load so far from which a sample is in doubt.
	outlierFactor = 10
	// confirmAfter is how long such samples must last to be believed. One wrong scrape is read several times.
	confirmAfter = 2 * time.Minute
	// highHalfLife is how fast the highest load decays.
	highHalfLife = 7 * 24 * time.Hour
)

// Outliers tells which samples nothing should be learnt from. One wrong sample of a huge size would otherwise
// disturb means and errors for days.
type Outliers struct {
	maxDoubted int     // samples in a row that are doubted
	keep       float64 // share of high that is left after a sample
	high       float64
	doubted    int // samples in a row
}

// NewOutliers returns Outliers for samples at an interval.
func NewOutliers(every time.Duration) Outliers {
	return Outliers{maxDoubted: max(1, int(confirmAfter/every)), keep: math.Exp2(-float64(every) / float64(highHalfLife))}
}

// Doubts adds a valid sample. It reports whether the sample is far above all earlier ones, unless such
// samples have already lasted for confirmAfter.
func (o *Outliers) Doubts(y float64) bool {
	if o.high > 0 && y > outlierFactor*o.high && o.doubted < o.maxDoubted {
		o.doubted++
		return true
	}

	if o.doubted > 0 {
		o.high *= 2 // raise the threshold, so that recurring spikes are eventually believed
	}
	o.high = max(y, o.keep*o.high)
	o.doubted = 0
	return false
}
