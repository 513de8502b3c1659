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
	level  float64    // share of an error by which the level is corrected
	carry  float64    // share of a deviation that is expected to remain one step later
	season [2]float64 // share of an error by which the daily and the weekly offset are corrected
}

// A smoother is exponential smoothing with up to two seasons and autocorrelated errors (Taylor, Short-term electricity demand
// forecasting using double seasonal exponential smoothing, 2003).
type smoother struct {
	rates    smootherRates
	level    float64
	residual float64     // error of level and seasons at the newest sample
	seasons  [][]float64 // for the day and the week: the offset from the level in each slot (step of the season)
	t        int         // number of samples so far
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

// push learns from the next sample. The rates are higher while there are few samples.
func (m *smoother) push(z float64) {
	t := m.t
	if t == 0 {
		m.level = z
	}

	deviation := z - m.level - m.season(t)
	forecastError := deviation - m.rates.carry*m.residual
	levelRate := max(m.rates.level, min(0.1, 1/float64(t+1)))
	m.level += levelRate * forecastError
	m.residual = deviation - levelRate*forecastError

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
		// A new slot learns from the whole deviation. With more samples, it learns mostly from the forecast error.
		s[slot] += seasonRate * (forecastError + (deviation-forecastError)/n)
	}
	m.t++
}

// predict writes forecasts of the steps after the newest sample.
func (m *smoother) predict(dst []float64) {
	remainingDeviation := m.residual
	for h := range dst {
		remainingDeviation *= m.rates.carry
		dst[h] = m.level + m.season(m.t+h) + remainingDeviation
	}
}
