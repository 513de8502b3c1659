package habit

import (
	"math"
	"slices"
	"time"
)

// LastWeek remembers the load of a week, so that a Ceiling can allow for the rises that are usual at this time of day.
type LastWeek struct {
	Interval time.Duration // between two samples
	Lead     time.Duration

	samples []float64
}

// Add adds the next samples. NaN means missing, and counts as no change.
func (w *LastWeek) Add(samples ...float64) {
	for _, load := range samples {
		if !math.IsNaN(load) {
			w.samples = append(w.samples, load)
		} else if len(w.samples) > 0 {
			w.samples = append(w.samples, w.samples[len(w.samples)-1])
		}
	}
	w.samples = w.samples[max(0, len(w.samples)-1-int(week/w.Interval)):]
}

// Rise returns by how much the load rose within the lead, a day or a week ago.
func (w *LastWeek) Rise() (rise float64) {
	for _, p := range periods {
		then := len(w.samples) - 1 - int(p.length/w.Interval)
		if then < 0 {
			continue
		}
		ahead := int((w.Lead + timeTolerance + w.Interval - 1) / w.Interval)
		end := min(then+ahead+1, len(w.samples))
		rise = max(rise, slices.Max(w.samples[then:end])-w.samples[then])
	}
	return rise
}
