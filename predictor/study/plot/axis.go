package plot

import (
	"math"
	"strconv"
	"time"
)

// An axis has the range of the values that are shown.
type axis struct {
	label    string
	min, max float64 // min > max: nothing yet
	log      bool    // equal factors have equal distances
	ticks    func(lo, hi float64) []tick
}

// A tick is a mark on an axis. Without a label it is short.
type tick struct {
	value float64
	label string
}

func newAxis() axis { return axis{min: math.Inf(1), max: math.Inf(-1), ticks: roundTicks} }

// include extends the range.
func (a *axis) include(v float64) {
	if !math.IsNaN(v) && !math.IsInf(v, 0) {
		a.min, a.max = min(a.min, v), max(a.max, v)
	}
}

// ensureRange makes sure that the range has a length.
func (a *axis) ensureRange() {
	if a.min > a.max {
		a.min, a.max = 0, 1
	}
	switch {
	case a.min < a.max:
	case a.log:
		a.min, a.max = a.min/2, a.max*2
	default:
		a.min, a.max = a.min-1, a.max+1
	}
}

// share returns where a value is between the ends of the axis, from 0 to 1.
func (a *axis) share(v float64) float64 {
	if a.log {
		return math.Log(v/a.min) / math.Log(a.max/a.min)
	}
	return (v - a.min) / (a.max - a.min)
}

// roundTicks returns four to ten ticks at round values.
func roundTicks(lo, hi float64) (ticks []tick) {
	power := math.Floor(math.Log10((hi - lo) / 4))
	step := math.Pow(10, power)
	for _, n := range []float64{5, 2} {
		if (hi-lo)/(n*step) >= 4 {
			step *= n
			break
		}
	}

	digits := max(0, -int(power))
	for i := math.Ceil(lo / step); i*step <= hi+step/1e6; i++ {
		ticks = append(ticks, tick{i * step, strconv.FormatFloat(i*step+0, 'f', digits, 64)}) // + 0: no negative zero
	}
	return ticks
}

// powerTicks returns the powers of ten with labels, and their multiples without.
func powerTicks(lo, hi float64) (ticks []tick) {
	for power := math.Floor(math.Log10(lo)); ; power++ {
		for n := 1.0; n < 10; n++ {
			v := n * math.Pow(10, power)
			if v > hi*(1+1e-9) {
				return ticks
			}
			if v < lo*(1-1e-9) {
				continue
			}
			t := tick{value: v}
			if n == 1 {
				t.label = strconv.FormatFloat(v, 'g', 3, 64)
			}
			ticks = append(ticks, t)
		}
	}
}

// noTicks is for an axis without marks.
func noTicks(_, _ float64) []tick { return nil }

// endTicks marks only the ends of an axis.
func endTicks(lo, hi float64) []tick {
	label := func(v float64) string {
		if size := math.Abs(v); size >= 100 && size < 1e6 {
			return strconv.FormatFloat(v, 'f', 0, 64)
		}
		return strconv.FormatFloat(v, 'g', 3, 64)
	}
	return []tick{{lo, label(lo)}, {hi, label(hi)}}
}

const day = 24 * time.Hour

// timeTicks returns the function for an axis of samples: about eight labels, at round
// times.
func timeTicks(start time.Time, step time.Duration) func(lo, hi float64) []tick {
	return func(lo, hi float64) (ticks []tick) {
		span := time.Duration((hi - lo) * float64(step))
		every := time.Minute
		for _, d := range []time.Duration{5 * time.Minute, 15 * time.Minute, 30 * time.Minute, time.Hour, 2 * time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, day, 2 * day, 7 * day, 14 * day, 28 * day, 84 * day, 364 * day} {
			if span/every <= 9 {
				break
			}
			every = d
		}

		layout := "15:04"
		switch {
		case every >= day:
			layout = "2 Jan"
		case span > day:
			layout = "2 Jan 15:04"
		}

		for t := start.Add(time.Duration(lo * float64(step))).Truncate(every); ; t = t.Add(every) {
			x := float64(t.Sub(start)) / float64(step)
			if x > hi {
				return ticks
			}
			if x >= lo {
				ticks = append(ticks, tick{x, t.Format(layout)})
			}
		}
	}
}
