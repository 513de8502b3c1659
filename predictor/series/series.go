// Package series stores demand as equally spaced samples, and repairs points that are
// missing, duplicate or invalid. It has no clock and no I/O.
package series

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// A Point is one sample as it was read from the source.
type Point struct {
	At    time.Time
	Value float64
}

// A Series has samples at Start, Start+Step and so on. NaN is a missing sample.
type Series struct {
	Start  time.Time
	Step   time.Duration
	Values []float64
}

// At returns the time of sample i.
func (s *Series) At(i int) time.Time { return s.Start.Add(time.Duration(i) * s.Step) }

// Repairs counts the problems of the points. A point that cannot be used also counts as
// missing, unless another point has the same place.
type Repairs struct {
	Missing   int // places without a point
	Duplicate int // several points for one place: the last one in the input counts
	Unordered int // points with an earlier time than the one before them
	Negative  int // below 0, which demand cannot be: not used
	NotFinite int // NaN or infinite: not used
	TooLarge  int // above MaxLoad: not used
	Outside   int // before the beginning or after the end of the series
}

// Any reports whether there were problems.
func (r Repairs) Any() bool { return r != Repairs{} }

// String lists the problems, for display.
func (r Repairs) String() string {
	var parts []string
	for _, p := range []struct {
		n    int
		what string
	}{
		{r.Missing, "missing"},
		{r.Duplicate, "twice or more"},
		{r.Unordered, "out of order"},
		{r.Negative, "negative"},
		{r.NotFinite, "not finite"},
		{r.TooLarge, "too large"},
		{r.Outside, "outside"},
	} {
		if p.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", p.n, p.what))
		}
	}
	if len(parts) == 0 {
		return "nothing to repair"
	}
	return strings.Join(parts, ", ")
}

// MaxSamples is the maximum length of a series. 28 days of minutes are 40,320 samples.
const MaxSamples = 1 << 21

// MaxLoad is the largest valid sample. A larger one is a mistake.
const MaxLoad = 1e15

// Grid assigns points to n places that begin at start: each point to the nearest place.
// step must be positive.
func Grid(points []Point, start time.Time, step time.Duration, n int) ([]float64, Repairs) {
	values := slices.Repeat([]float64{math.NaN()}, n)
	r := Repairs{Missing: n}
	var last time.Time
	for i, p := range points {
		if i > 0 && p.At.Before(last) {
			r.Unordered++
		}
		last = p.At
		switch place := nearest(p.At.Sub(start), step); {
		case place < 0 || place >= int64(n):
			r.Outside++
		case math.IsNaN(p.Value) || math.IsInf(p.Value, 0):
			r.NotFinite++
		case p.Value < 0:
			r.Negative++
		case p.Value > MaxLoad:
			r.TooLarge++
		case math.IsNaN(values[place]):
			r.Missing--
			values[place] = p.Value
		default:
			r.Duplicate++
			values[place] = p.Value
		}
	}
	return values, r
}

// nearest returns a duration in steps, rounded to the nearest whole number.
func nearest(after, step time.Duration) int64 {
	n := int64(after / step)
	switch rest := after % step; {
	case rest >= step-rest:
		n++
	case -rest > step+rest:
		n--
	}
	return n
}

// FromPoints makes a series from points with an unknown step. It chooses the step that
// explains nearly all distances between neighbours. Collectors often read samples a
// little late; these are assigned to the right place. At least two points are needed.
func FromPoints(points []Point) (Series, Repairs, error) {
	if len(points) < 2 {
		return Series{}, Repairs{}, fmt.Errorf("%d samples: at least two are needed to find the step", len(points))
	}

	var r Repairs
	sorted := slices.Clone(points)
	for i := 1; i < len(points); i++ {
		if points[i].At.Before(points[i-1].At) {
			r.Unordered++
		}
	}
	slices.SortStableFunc(sorted, func(a, b Point) int { return a.At.Compare(b.At) })

	step, late, err := findStep(sorted)
	if err != nil {
		return Series{}, r, err
	}

	first, last := sorted[0].At, sorted[len(sorted)-1].At
	// If the times are inexact, start at a nearby round time: 14:00:02 becomes 14:00:00 with a step of a minute.
	if rounded := first.Round(step); late && rounded.Sub(first).Abs() <= step/lateShare {
		first = rounded
	}
	n := nearest(last.Sub(first), step) + 1
	if n > MaxSamples {
		return Series{}, r, fmt.Errorf("from %s to %s there are %d steps of %v: at most %d are allowed", first.Format(time.RFC3339), last.Format(time.RFC3339), n, step, MaxSamples)
	}

	values, repairs := Grid(sorted, first, step, int(n))
	repairs.Unordered = r.Unordered
	return Series{Start: first, Step: step, Values: values}, repairs, nil
}

// commonSteps are common steps of collectors and exports.
var commonSteps = []time.Duration{
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 15 * time.Second, 20 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 3 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute, 20 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 3 * time.Hour, 4 * time.Hour, 6 * time.Hour, 8 * time.Hour, 12 * time.Hour, 24 * time.Hour, 7 * 24 * time.Hour,
}

const (
	lateShare         = 10  // a sample may be late by a tenth of the step
	minExplainedShare = 0.9 // share of the distances that the step must explain
)

// findStep returns the most frequent distance between sorted points, if most distances
// are equal; of several equally frequent ones, the shortest. Otherwise it returns the
// longest of commonSteps of which nearly all distances are a multiple, within a small
// tolerance; then late is true. If no such step fits, it returns the most frequent
// distance after all.
// For example, the distances 59 s, 61 s and 120 s give a step of one minute.
func findStep(sorted []Point) (step time.Duration, late bool, err error) {
	counts := map[time.Duration]int{}
	all := 0
	for i := 1; i < len(sorted); i++ {
		if d := sorted[i].At.Sub(sorted[i-1].At); d > 0 {
			counts[d]++
			all++
		}
	}

	for d, n := range counts {
		if step == 0 || n > counts[step] || n == counts[step] && d < step {
			step = d
		}
	}
	if step == 0 {
		return 0, false, fmt.Errorf("all %d samples have the time %s: at least two different times are needed", len(sorted), sorted[0].At.Format(time.RFC3339))
	}
	if counts[step]*2 > all && step%time.Second == 0 {
		return step, false, nil
	}

	for _, candidate := range slices.Backward(commonSteps) {
		multiples, oneStepApart := 0, 0
		for d, n := range counts {
			times := nearest(d, candidate)
			if times >= 1 && (d-time.Duration(times)*candidate).Abs() <= candidate/lateShare {
				multiples += n
				if times == 1 {
					oneStepApart += n
				}
			}
		}
		if float64(multiples) >= minExplainedShare*float64(all) && oneStepApart*2 >= all {
			return candidate, true, nil
		}
	}
	return step, false, nil
}
