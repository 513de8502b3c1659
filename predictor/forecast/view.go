package forecast

import "math"

// levelRates are the smoothing constants of the exponential levels in every view.
var levelRates = [...]float64{0.5, 0.25, 0.1, 0.03, 0.01}

// A view is the series in one scale (unchanged, root or logarithm), with the running averages that all
// forecasting methods in that scale share.
type view struct {
	scale         scale
	seasons       []int     // ascending
	samples       []float64 // ring of the newest samples in this scale, called z in formulas
	mask          int       // len(samples)-1; the length is a power of two
	n             int       // number of samples; the newest has index n-1
	levels        [len(levelRates)]float64
	regimeMean    float64 // mean since the last change of regime, over at most maxRegimeSamples samples
	regimeSamples float64
	usualChange   float64 // running size of z[t]-z[t-1]; the intercept of a regression is in units of it
	profiles      []profile
	smoothers     []*smoother
	ahead         [][]float64 // each smoother's forecasts from the newest sample
}

const maxRegimeSamples = 2000

// A profile is an exponential average for each slot of a season.
type profile struct {
	rate     float64
	averages []float64
}

// profileRates are the smoothing rates of a slow and a quick profile, for the day and then for the week.
var profileRates = [2][2]float64{{0.1, 0.3}, {0.1, 0.45}}

func (p *profile) at(t int) float64 { return p.averages[t%len(p.averages)] }

func newView(s scale, seasons []int, horizon int) *view {
	// The ring must reach back by a day and a week together, with some space for the samples around that time.
	keep := 64
	for _, m := range seasons {
		keep += m
	}

	v := &view{scale: s, seasons: seasons}
	size := 1
	for size < keep+2*horizon {
		size <<= 1
	}
	v.samples = make([]float64, size)
	v.mask = size - 1

	for i, m := range seasons {
		for _, rate := range profileRates[i] {
			v.profiles = append(v.profiles, profile{rate: rate, averages: make([]float64, m)})
		}
	}
	return v
}

// addSmoothers adds the seasonal smoothers to the view.
func (v *view) addSmoothers(horizon int) {
	for _, o := range smootherBank {
		v.smoothers = append(v.smoothers, newSmoother(o, v.seasons))
		v.ahead = append(v.ahead, make([]float64, horizon))
	}
}

// at returns sample i in this scale. The sample must still be stored.
func (v *view) at(i int) float64 { return v.samples[i&v.mask] }

// earlier goes back from index i by whole seasons, until it is not after the newest
// sample. The result is negative if the series is too short.
func (v *view) earlier(i, season int) int {
	for i >= v.n {
		i -= season
	}
	return i
}

func (v *view) push(y float64) {
	z := v.scale.to(y)
	t := v.n
	// While there are few samples, the running averages are plain means.
	meanRate := 1 / float64(t+1)
	for i, rate := range levelRates {
		v.levels[i] += max(rate, meanRate) * (z - v.levels[i])
	}

	v.regimeSamples = min(v.regimeSamples+1, maxRegimeSamples)
	v.regimeMean += (z - v.regimeMean) / v.regimeSamples
	if t > 0 {
		v.usualChange += max(0.01, meanRate) * (math.Abs(z-v.at(t-1)) - v.usualChange)
	}

	for i := range v.profiles {
		p := &v.profiles[i]
		s := t % len(p.averages)
		n := float64(t/len(p.averages) + 1) // number of samples of the slot, including this one
		p.averages[s] += max(p.rate, 1/n) * (z - p.averages[s])
	}

	v.samples[t&v.mask] = z
	v.n++
	for i, s := range v.smoothers {
		s.push(z)
		s.predict(v.ahead[i])
	}
}
