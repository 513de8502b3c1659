package capacity

import (
	"math"
	"math/rand/v2"
)

// lags are ranges of ticks, counted back from now. Their means are inputs of a
// forecast.
var lags = [...][2]int{{1, 1}, {2, 2}, {3, 3}, {4, 4}, {5, 6}, {7, 8}, {9, 12}, {13, 16}, {17, 24}, {25, 40}, {41, 80}, {81, 240}}

// Inputs of a forecast: a constant, the lags, four comparisons with earlier seasons
// (two values each), and moves far beyond the usual size.
const (
	seasonTerms = 8
	hingeTerms  = 4
	terms       = 1 + len(lags) + seasonTerms + hingeTerms
	sizeTerms   = 8 // of the expected error
)

const (
	ringTicks = 512 // ticks that are kept; a power of two, larger than all lags and windows
	levelOver = 40  // ticks whose mean is the level; all other values are relative to it
	longOver  = 240 // the level is at least a tenth of the mean of this many ticks

	// How much of a sample's weight is left after each tick. In the slow models it is
	// 0.37 after 10,000 ticks (a day has 5,760 ticks of 15 s), in the quick ones
	// after 1,000.
	keepSlow   = 0.9999
	keepQuick  = 0.999
	keepSize   = 0.9998
	keepErrors = 0.9998
	keepLoss   = 0.998

	hingeAt    = 3   // in usual moves; a larger move is a separate input
	huber      = 6   // in expected errors; a larger error counts like one of this size
	mixRate    = 0.1 // how strongly the better of slow and quick is preferred
	smoothOver = 20  // ticks in each direction over which earlier seasons are smoothed
	maxPhases  = 20
)

// A forecaster learns the distribution of the maximum load in windows of future
// ticks. Each window has its own models: a slow and a quick regression of the maximum
// relative to the current level, a regression of the size of their error, and the
// distribution of past errors in units of that size. All values are relative, so the
// unit of the load does not matter. Each position of a tick within a step has its own
// models.
type forecaster struct {
	perStep int   // ticks in a step, which is the time between two samples of the history
	seasons []int // lengths of a day and a week, in steps
	phases  int   // positions within a step that have their own models

	ring         [ringTicks]float64
	n            int       // number of ticks so far
	stepSums     []float64 // prefix sums of complete steps
	sum          float64   // of the unfinished step
	smoothSteps  int       // steps in each direction over which earlier seasons are smoothed
	level        float64
	usualMove    float64 // typical size of a move
	sharedInputs [terms]float64
	jumps        [2]float64 // inputs for the size of the error
	models       []*model
	reserve      reserve
}

// A window is a range of ticks from now, including both ends. 0 is the tick that
// begins now.
type window struct{ from, to int }

func newForecaster(perStep int, seasons []int, windows ...window) *forecaster {
	f := &forecaster{perStep: perStep, seasons: seasons, phases: min(perStep, maxPhases), smoothSteps: max(1, smoothOver/perStep), stepSums: []float64{0}}
	for _, w := range windows {
		f.models = append(f.models, newModel(w, f.phases))
	}
	return f
}

// seed learns from the steps of a history. It interpolates ticks between the middles
// of the steps and adds noise. After each tick it calls seen.
func (f *forecaster) seed(steps []float64, noise float64, seen func(i int, load float64)) {
	random := rand.New(rand.NewPCG(1, 2))
	for i := range steps {
		for k := range f.perStep {
			at := float64(i) + float64(k)/float64(f.perStep) - 0.5
			from := int(math.Floor(at))
			lo, hi := steps[max(from, 0)], steps[min(from+1, len(steps)-1)]
			load := max(0, (lo+(hi-lo)*(at-float64(from)))*(1+noise*random.NormFloat64()))
			f.observe(load)
			seen(i*f.perStep+k, load)
		}
	}
}

// at returns the load of an earlier tick; 1 is the newest.
func (f *forecaster) at(ago int) float64 { return f.ring[(f.n-ago)&(ringTicks-1)] }

func (f *forecaster) ready() bool { return f.n >= ringTicks }

// observe adds the load of one tick.
func (f *forecaster) observe(v float64) {
	f.push(v)
	f.reserve.observe(v)
	if !f.ready() {
		return
	}

	for _, m := range f.models {
		m.learn(f)
	}
	f.updateInputs()
	for _, m := range f.models {
		m.forecast(f)
	}
}

// miss adds a tick whose load is not known. It uses the last load instead, learns
// nothing, and drops the unfinished forecasts.
func (f *forecaster) miss() {
	v := 0.0
	if f.n > 0 {
		v = f.at(1)
	}
	f.push(v)
	if !f.ready() {
		return
	}

	f.updateInputs()
	for _, m := range f.models {
		for i := range m.pending {
			m.pending[i].valid = false
		}
		m.forecast(f)
		m.pending[f.n%len(m.pending)].valid = false
	}
}

func (f *forecaster) push(v float64) {
	f.ring[f.n&(ringTicks-1)] = v
	f.n++
	f.sum += v
	if f.n%f.perStep == 0 {
		f.stepSums = append(f.stepSums, f.stepSums[len(f.stepSums)-1]+f.sum/float64(f.perStep))
		f.sum = 0
	}
}

// before returns the smoothed load at a tick, a number of steps earlier.
func (f *forecaster) before(tick, steps int) (v float64, ok bool) {
	at := float64(tick)/float64(f.perStep) - 0.5 - float64(steps)
	i := int(math.Floor(at))
	if i-f.smoothSteps < 0 || i+1+f.smoothSteps >= len(f.stepSums)-1 {
		return 0, false
	}

	mean := func(i int) float64 {
		return (f.stepSums[i+f.smoothSteps+1] - f.stepSums[i-f.smoothSteps]) / float64(2*f.smoothSteps+1)
	}
	lo, hi := mean(i), mean(i+1)
	return lo + (hi-lo)*(at-float64(i)), true
}

func (f *forecaster) mean(r [2]int) float64 {
	sum := 0.0
	for i := r[0]; i <= r[1]; i++ {
		sum += f.at(i)
	}
	return sum / float64(r[1]-r[0]+1)
}

// recent is the mean load of the last ticks, or of all if there were fewer.
func (f *forecaster) recent(ticks int) float64 { return f.mean([2]int{1, max(1, min(ticks, f.n))}) }

// highest is the highest load of the last ticks, or of all if there were fewer.
func (f *forecaster) highest(ticks int) float64 {
	peak := 0.0
	for i := 1; i <= min(ticks, f.n, ringTicks); i++ {
		peak = max(peak, f.at(i))
	}
	return peak
}

// updateInputs updates the inputs that all windows share.
func (f *forecaster) updateInputs() {
	f.level = max(f.mean([2]int{1, levelOver}), 0.1*f.mean([2]int{1, longOver})) + 1e-9
	x := &f.sharedInputs
	x[0] = 1
	for i, r := range lags {
		x[1+i] = f.mean(r)/f.level - 1
	}

	// Compare the newest two ticks with those 9 to 16 ago, and the newest four with
	// those 25 to 40 ago.
	short := (x[1]+x[2])/2 - (x[7]+x[8])/2
	long := (x[1]+x[2]+x[3]+x[4])/4 - x[10]

	// A hinge is the part of a move that exceeds the limit, or 0. The four hinges are, in this order:
	// short rise, short fall, long rise and long fall.
	hinges := x[terms-hingeTerms:]
	clear(hinges)
	f.jumps = [2]float64{}
	if f.usualMove > 0 {
		limit := hingeAt * f.usualMove
		for i, d := range [2]float64{short, long} {
			over := min(math.Abs(d)-limit, 5)
			if over > 0 && d > 0 {
				hinges[2*i] = over
			} else if over > 0 {
				hinges[2*i+1] = over
			}
		}
		f.jumps = [2]float64{math.Log(1 + hinges[0]/f.usualMove), math.Log(1 + hinges[1]/f.usualMove)}
	}

	// The cap limits the influence of an outlier. Adding 1e-3 lets usualMove grow from 0.
	f.usualMove += 0.0005 * (min(math.Abs(short), 5*f.usualMove+1e-3) - f.usualMove)
}
