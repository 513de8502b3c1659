package cmd

import (
	"math"
	"time"

	"github.com/barrage-im/barrage/predictor/series"
	"github.com/barrage-im/barrage/predictor/study/sim"
)

// trimMissing removes the missing samples at both ends of a series, and returns their number.
func trimMissing(y *series.Series) int {
	n := len(y.Values)
	for len(y.Values) > 0 && math.IsNaN(y.Values[0]) {
		y.Start = y.At(1)
		y.Values = y.Values[1:]
	}
	for len(y.Values) > 0 && math.IsNaN(y.Values[len(y.Values)-1]) {
		y.Values = y.Values[:len(y.Values)-1]
	}
	return n - len(y.Values)
}

// replayStep returns the step at which a series is replayed: its own if that is a whole number of ticks, otherwise
// the next shorter one that also divides a day, and at least a tick.
func replayStep(step time.Duration) time.Duration {
	const tick = sim.TickSeconds * time.Second
	if step%tick == 0 {
		return step
	}
	step = max(tick, min(day, step.Truncate(tick)))
	for day%step != 0 {
		step -= tick
	}
	return step
}

// resample returns the time-weighted means of a series without gaps over another step.
// For example, 10 20 40 in steps of 20 s become about 13 and 33 in steps of 30 s.
func resample(y series.Series, step time.Duration) series.Series {
	out := series.Series{Start: y.Start, Step: step, Values: make([]float64, y.At(len(y.Values)).Sub(y.Start)/step)}
	for i := range out.Values {
		from, end := time.Duration(i)*step, time.Duration(i+1)*step
		for from < end {
			to := min(end, from.Truncate(y.Step)+y.Step)
			out.Values[i] += y.Values[from/y.Step] * float64(to-from) / float64(step)
			from = to
		}
	}
	return out
}
