package series

import (
	"math"
	"time"
)

const (
	// absurd is the multiple of the highest load so far from which a sample is in doubt.
	absurd = 10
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

// Doubts adds a valid sample. It reports whether it is far above all earlier ones, and has not lasted yet.
func (o *Outliers) Doubts(y float64) bool {
	if o.high > 0 && y > absurd*o.high && o.doubted < o.maxDoubted {
		o.doubted++
		return true
	}

	if o.doubted > 0 {
		o.high *= 2 // what comes again and again is part of the load
	}
	o.high = max(y, o.keep*o.high)
	o.doubted = 0
	return false
}
