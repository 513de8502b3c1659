package forecast

import "math"

// inputs are the known inputs, such as a schedule, from the newest sample's step to
// the horizon, row by row.
type inputs struct {
	perStep, horizon int
	values           []float64 // (horizon+1) × k
}

func newInputs(k, horizon int) *inputs {
	return &inputs{perStep: k, horizon: horizon, values: make([]float64, (horizon+1)*k)}
}

func (i *inputs) at(h int) []float64 { return i.values[h*i.perStep:][:i.perStep] }

// set stores the rows of the current step and the following ones. Missing rows repeat
// the last one. Invalid numbers become 0.
func (i *inputs) set(rows []float64) {
	if i.perStep == 0 {
		return
	}
	n := min(len(rows)/i.perStep*i.perStep, len(i.values))
	for j, v := range rows[:n] {
		if math.IsNaN(v) || math.Abs(v) > MaxLoad {
			v = 0
		}
		i.values[j] = v
	}
	for j := n; j < len(i.values); j++ {
		if j < i.perStep {
			i.values[j] = 0
		} else {
			i.values[j] = i.values[j-i.perStep]
		}
	}
}
