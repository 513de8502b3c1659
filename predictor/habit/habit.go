// Package habit finds habits: sudden rises of the load ("steps") that recur at the same minute every day or week, such as
// the start of a nightly show. Forecasts miss them, because they are fitted to the usual minute.
// The package is pure: no clock, no I/O.
package habit

import (
	"cmp"
	"math"
	"slices"
	"time"

	"gonum.org/v1/gonum/stat/distuv"

	"github.com/barrage-im/barrage/predictor/series"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
	// MaxStep is the longest time between two samples with which habits are found.
	MaxStep = 5 * time.Minute
	// timeTolerance is how much the times of a habit may differ.
	timeTolerance = 3 * time.Minute
	// maxFalseHabitsPerDay limits how often random steps may be mistaken for a habit.
	maxFalseHabitsPerDay = 0.025
	// margin allows for a step that is a little higher than usual.
	margin = 1.08
	// stepRetention is how long a step is remembered.
	stepRetention = 4*week + 2*time.Hour
)

// A period says how often a habit recurs. For example, a daily habit needs a step on 3 of the last 7 dates.
type period struct {
	length   time.Duration
	dates    int
	minDates int // dates on which it must have come
}

var periods = [...]period{{day, 7, 3}, {week, 4, 2}}

// A Finder gets one sample after another. It is not safe for concurrent use.
type Finder struct {
	start    time.Time      // of the first sample; zero: not known
	zone     *time.Location // of the audience; nil: not known
	interval time.Duration
	lead     int // samples
	slack    int // timeTolerance, in samples
	outliers series.Outliers
	latest   []float64 // the newest samples, in which stepIn looks for a step
	n        int       // samples so far
	steps    []step    // by time
}

// New returns a Finder for samples that begin at start, which is zero if the date is not known. Habits follow the
// clock changes of zone; if it is nil, a change is only noticed from the load. lead is how long before a step it is
// expected.
func New(start time.Time, zone *time.Location, every, lead time.Duration) *Finder {
	f := &Finder{start: start, zone: zone, interval: every, outliers: series.NewOutliers(every)}
	// A step may begin just after the sample before it.
	f.lead = f.samples(lead) + 1
	f.slack = f.samples(timeTolerance)
	return f
}

func (f *Finder) samples(d time.Duration) int { return int((d + f.interval - 1) / f.interval) }

// Add adds the next samples. NaN means missing.
func (f *Finder) Add(samples ...float64) {
	if f.interval > MaxStep {
		return
	}

	// stepIn needs three equal periods: before, during and after the rise.
	need := 3 * f.samples(riseWithin)
	for _, y := range samples {
		f.n++
		if !(y >= 0) || math.IsInf(y, 0) || f.outliers.Doubts(y) {
			if len(f.latest) == 0 {
				continue
			}
			y = f.latest[len(f.latest)-1]
		}

		f.latest = append(f.latest, y)
		if len(f.latest) < need {
			continue
		}
		f.latest = f.latest[len(f.latest)-need:]

		if s, ok := stepIn(f.latest, f.samples(halfWithin)); ok && len(f.stepsFrom(f.n-need)) == 0 { // not a part of the step before
			// Convert the indexes in f.latest to indexes in the whole series.
			s.at = s.at + f.n - need
			s.top = s.top + f.n - need
			f.steps = append(f.stepsFrom(f.n-f.samples(stepRetention)), s)
		}
	}
}

// stepsFrom returns the steps that began at a sample or later.
func (f *Finder) stepsFrom(sample int) []step {
	i, _ := slices.BinarySearchFunc(f.steps, sample, func(s step, at int) int { return cmp.Compare(s.at, at) })
	return f.steps[i:]
}

// stepNear returns the step that began at about a sample.
func (f *Finder) stepNear(sample int) (step, bool) {
	if later := f.stepsFrom(sample - f.slack); len(later) > 0 && later[0].at <= sample+f.slack {
		return later[0], true
	}
	return step{}, false
}

// Expected returns the load after a step that is due within the lead, or is under way. It is 0 without one.
func (f *Finder) Expected() (load float64) {
	// Project the steps of earlier days and weeks to today. A change of clocks may have moved them by an hour.
	for _, p := range periods {
		for _, moved := range []time.Duration{0, -time.Hour, time.Hour} {
			for date := 1; date <= p.dates; date++ {
				ago := int((time.Duration(date)*p.length + moved) / f.interval)
				for _, s := range f.stepsFrom(f.n - ago - f.slack - f.samples(riseWithin)) {
					if s.at+ago > f.n+f.lead {
						break
					}
					if s.top+ago+f.slack >= f.n {
						load = max(load, f.expectedAt(s.at+ago, p, moved))
					}
				}
			}
		}
	}
	return load
}

// expectedAt returns the load after a step at a sample, or 0 if there is no such habit. moved is how much later the
// habit comes than it used to.
func (f *Finder) expectedAt(sample int, p period, moved time.Duration) float64 {
	length := int(p.length / f.interval)
	usual := sample - int(moved/f.interval)
	var loads []float64 // the latest first
	for date := 1; date <= p.dates; date++ {
		if s, ok := f.stepNear(usual - date*length); ok {
			loads = append(loads, s.load)
		}
	}
	if !f.regular(loads, p) || moved != 0 && !f.hasMoved(usual, sample, p) {
		return 0
	}

	// Use the median of the latest three steps.
	loads = loads[:min(len(loads), 3)]
	slices.Sort(loads)
	return margin * loads[len(loads)/2]
}

// regular reports whether a step has recurred too often to be a coincidence. loads has its height on each date.
func (f *Finder) regular(loads []float64, p period) bool {
	if len(loads) < p.minDates {
		return false
	}

	seen := min(f.n, f.samples(stepRetention))
	small := slices.Min(loads) / minRise
	rate := 0.0 // of steps that are about as high, by sample
	for _, s := range f.stepsFrom(f.n - seen) {
		if s.load >= small {
			rate += 1 / float64(seen)
		}
	}

	// Estimate how many random steps a day would recur on as many of the other dates.
	others := distuv.Binomial{N: float64(p.dates - 1), P: min(0.9, rate*float64(2*f.slack+1))}
	return rate*float64(f.samples(day))*others.Survival(float64(len(loads)-2)) <= maxFalseHabitsPerDay
}

// hasMoved reports whether there is a sign that a habit comes at another sample than the usual one, as after a change
// of clocks.
func (f *Finder) hasMoved(usual, sample int, p period) bool {
	// The habit has moved if the previous date already had its step at the new time only.
	length := int(p.length / f.interval)
	_, cameThen := f.stepNear(sample - length)
	_, cameAsUsual := f.stepNear(usual - length)
	if cameThen && !cameAsUsual {
		return true
	}

	// Without a calendar, a step that has not come at its usual time may still come an hour later.
	if f.start.IsZero() || f.zone == nil {
		_, came := f.stepNear(usual)
		return usual < sample && !came
	}

	// Otherwise the zone's offset must have changed by exactly the difference since the previous date.
	at := f.start.Add(time.Duration(sample) * f.interval).In(f.zone)
	_, before := at.Add(-p.length).Zone()
	_, after := at.Zone()
	return time.Duration(before-after)*time.Second == time.Duration(sample-usual)*f.interval
}
