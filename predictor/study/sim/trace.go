package sim

import (
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"time"
)

// A Trace is a load in equal steps, and the same load in ticks.
type Trace struct {
	Name        string
	Start       time.Time      // of the history; zero: not known
	Zone        *time.Location // of regular shows; nil: not known
	StepSeconds int
	Seasons     []int     // steps per day and per week
	History     []float64 // steps before the test, which policies may use from the start
	Load        []float64 // load of each tick of history and test
	First       int       // index of the first tick of the test
	PerStep     int       // ticks per step
}

// DefaultNoise is the noise of the reference program, which suits counts of requests.
const DefaultNoise = 0.02

// NewTrace returns a trace of steps; the last "test" steps are replayed. Each tick differs
// at random by a share of about noise, with the name as the seed.
func NewTrace(name string, steps []float64, stepSeconds, test int, seasons []int, noise float64) (*Trace, error) {
	per := stepSeconds / TickSeconds
	switch {
	case stepSeconds%TickSeconds != 0 || per < 1:
		return nil, fmt.Errorf("trace %s: a step of %d s is not a multiple of a tick", name, stepSeconds)
	case test < 1 || test >= len(steps):
		return nil, fmt.Errorf("trace %s: cannot test %d steps of %d", name, test, len(steps))
	case (len(steps)-test)*per < metricTicks:
		return nil, fmt.Errorf("trace %s: no metric before the test", name)
	}
	for i, v := range steps {
		if math.IsNaN(v) || math.IsInf(v, 0) || v < 0 {
			return nil, fmt.Errorf("trace %s: step %d is %v", name, i, v)
		}
	}

	t := &Trace{
		Name: name, StepSeconds: stepSeconds, Seasons: seasons,
		History: slices.Clone(steps[:len(steps)-test]),
		Load:    make([]float64, len(steps)*per),
		First:   (len(steps) - test) * per, PerStep: per,
	}

	random := newNoise(crc32.ChecksumIEEE([]byte(name)))
	for j := range t.Load {
		t.Load[j] = max(0, between(steps, float64(stepSeconds), float64(j*TickSeconds))*math.Exp(noise*random.normal()))
	}
	return t, nil
}

// between interpolates linearly between the middles of the steps, at second s.
func between(steps []float64, step, s float64) float64 {
	i := int(math.Floor(s/step - 0.5))
	switch {
	case i < 0:
		return steps[0]
	case i >= len(steps)-1:
		return steps[len(steps)-1]
	}

	from := (float64(i) + 0.5) * step
	slope := (steps[i+1] - steps[i]) / step
	return slope*(s-from) + steps[i]
}

// metricTicks is the number of ticks over which the metric is averaged.
const metricTicks = 4

// Metric returns the input of an autoscaler at tick j: the mean of the previous four
// ticks.
func (t *Trace) Metric(j int) float64 {
	return (t.Load[j-1] + t.Load[j-2] + t.Load[j-3] + t.Load[j-4]) / 4
}

// Completed returns the mean of the step that ended at tick j. ok is false if no step
// ended there since the first tick of the test.
func (t *Trace) Completed(j int) (mean float64, ok bool) {
	if j%t.PerStep != 0 || j <= t.First {
		return 0, false
	}
	sum := 0.0
	for _, v := range t.Load[j-t.PerStep : j] {
		sum += v
	}
	return sum / float64(t.PerStep), true
}

// Ticks returns the number of ticks that are replayed.
func (t *Trace) Ticks() int { return len(t.Load) - t.First }

// Capacity returns the load per pod for which the 99th percentile of the test needs this
// number of pods.
func (t *Trace) Capacity(pods int) float64 {
	sorted := slices.Sorted(slices.Values(t.Load[t.First:]))
	at := 0.99 * float64(len(sorted)-1)
	i := int(at)
	if i+1 >= len(sorted) {
		return sorted[i] / float64(pods)
	}
	return (sorted[i] + (at-float64(i))*(sorted[i+1]-sorted[i])) / float64(pods)
}
