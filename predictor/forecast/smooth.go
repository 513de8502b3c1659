package forecast

// smootherBank has the constants of the seasonal smoothers: a slow level with
// long-lasting deviations, a quick level with a quick week, and a slow level with
// quick seasons.
var smootherBank = []smootherRates{
	{level: 0.01, carry: 0.9, season: [2]float64{0.1, 0.2}},
	{level: 0.1, carry: 0.6, season: [2]float64{0.03, 0.3}},
	{level: 0.03, carry: 0.5, season: [2]float64{0.2, 0.3}},
}

type smootherRates struct {
	level  float64
	carry  float64 // autocorrelation of the remaining errors
	season [2]float64
}

// A smoother is exponential smoothing with up to two seasons and autocorrelated errors (Taylor, Short-term electricity demand
// forecasting using double seasonal exponential smoothing, 2003).
type smoother struct {
	rates    smootherRates
	level    float64
	residual float64 // error of level and seasons at the newest sample
	seasons  [][]float64
	t        int
}

func newSmoother(o smootherRates, seasons []int) *smoother {
	m := &smoother{rates: o}
	for _, p := range seasons {
		m.seasons = append(m.seasons, make([]float64, p))
	}
	return m
}

func (m *smoother) season(t int) float64 {
	v := 0.0
	for _, s := range m.seasons {
		v += s[t%len(s)]
	}
	return v
}

func (m *smoother) push(z float64) {
	t := m.t
	if t == 0 {
		m.level = z
	}

	off := z - m.level - m.season(t)
	e := off - m.rates.carry*m.residual
	levelRate := max(m.rates.level, min(0.1, 1/float64(t+1)))
	m.level += levelRate * e
	m.residual = off - levelRate*e

	for i, s := range m.seasons {
		slot := t % len(s)
		n := float64(t/len(s) + 1) // samples of the slot, this one included
		seasonRate := max(m.rates.season[i], 0.5/n)
		if n == 1 {
			// Half of a slot's first value counts as season, the other half as
			// chance. In the first week the deviations are assigned to the day.
			if i > 0 {
				continue
			}
			seasonRate = 0.5
		}
		s[slot] += seasonRate * (e + (off-e)/n)
	}
	m.t++
}

// predict writes forecasts of the steps after the newest sample.
func (m *smoother) predict(dst []float64) {
	left := m.residual
	for h := range dst {
		left *= m.rates.carry
		dst[h] = m.level + m.season(m.t+h) + left
	}
}
