package forecast

import "math"

const (
	mixHalf  = 200   // samples after which the weight of a loss has halved
	mixEta   = 10    // how strongly a high average relative regret lowers an expert's weight
	mixShare = 0.01  // share of the weight that is distributed equally, so that an expert can recover
	mixWorst = 5     // the largest relative regret that counts
	mixDecay = 0.3   // share of the past regrets that remains after a change of regime
	lossRate = 0.005 // smoothing rate of the running absolute errors
)

// A mixer weights the experts, separately for each block of horizons, such as 1 to 3 steps ahead.
//
// The loss of a forecast is its absolute error. An expert's regret is the sum of how much its losses exceeded those
// of the mixture, in units of the mixture's usual loss; older samples count less. The weight falls exponentially
// with the regret, except for a small fixed share (Herbster and Warmuth 1998).
type mixer struct {
	numExperts int
	blocks     [][2]int
	regret     []float64 // block × expert
	weights    []float64 // block × expert, over those that are active
	loss       []float64 // block: of the mixture
	scratch    []float64
	active     []bool // the expert has made a forecast before
}

func newMixer(k, horizon int) *mixer {
	m := &mixer{numExperts: k, blocks: blocks(horizon)}
	m.regret = make([]float64, len(m.blocks)*k)
	m.weights = make([]float64, len(m.blocks)*k)
	m.loss = make([]float64, len(m.blocks))
	m.scratch = make([]float64, k)
	m.active = make([]bool, k)
	return m
}

// learn adds the sample y. past returns the forecasts for it that were made h+1 steps
// before, by the experts and by the mixture.
func (m *mixer) learn(y float64, past func(h int) (experts []float64, center float64, ok bool)) {
	keep := math.Exp2(-1.0 / mixHalf)
	for b, r := range m.blocks {
		expertLoss := m.scratch
		clear(expertLoss)
		mixtureLoss, n := 0.0, 0.0
		for h := r[0]; h < r[1]; h++ {
			experts, center, ok := past(h)
			if !ok {
				continue
			}
			for i, v := range experts {
				expertLoss[i] += math.Abs(y - v)
			}
			mixtureLoss += math.Abs(y - center)
			n++
		}
		if n == 0 {
			continue
		}

		mixtureLoss /= n
		if m.loss[b] == 0 {
			m.loss[b] = mixtureLoss
		}
		m.loss[b] += lossRate * (mixtureLoss - m.loss[b])
		if m.loss[b] <= 0 {
			continue
		}

		regret := m.regret[b*m.numExperts:][:m.numExperts]
		for i := range regret {
			regret[i] = keep*regret[i] + min((expertLoss[i]/n-mixtureLoss)/m.loss[b], mixWorst)
		}
	}
	m.weigh()
}

// weigh converts regrets to weights of the active experts.
func (m *mixer) weigh() {
	rate := mixEta * (1 - math.Exp2(-1.0/mixHalf))
	n := 0.0
	for _, a := range m.active {
		if a {
			n++
		}
	}

	for b := range m.blocks {
		regret := m.regret[b*m.numExperts:][:m.numExperts]
		w := m.weights[b*m.numExperts:][:m.numExperts]
		best := math.Inf(1)
		for i, v := range regret {
			if m.active[i] {
				best = min(best, v)
			}
		}

		sum := 0.0
		for i, v := range regret {
			w[i] = 0
			if m.active[i] {
				w[i] = math.Exp(rate * (best - v))
				sum += w[i]
			}
		}

		for i := range w {
			if m.active[i] {
				w[i] = (1-mixShare)*w[i]/sum + mixShare/n
			}
		}
	}
}

// activate makes an expert active. It starts with the same regret as the mixture.
func (m *mixer) activate(i int) {
	m.active[i] = true
	for b := range m.blocks {
		m.regret[b*m.numExperts+i] = 0
	}
	m.weigh()
}

// decay reduces the past regrets after a change of regime.
func (m *mixer) decay() {
	for i := range m.regret {
		m.regret[i] *= mixDecay
	}
	m.weigh()
}
