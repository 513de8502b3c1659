package forecast

import "math"

// An Expert is a forecasting method from another package.
type Expert interface {
	Name() string
	// Observe adds the sample of the next step. If it is missing, y is the expected
	// value.
	Observe(y float64)
	// Forecast writes the forecasts of the steps after the newest sample, one for
	// each element of dst. It returns false if it cannot make a forecast yet.
	Forecast(dst []float64) bool
}

const (
	externalMemory = 1500 // samples on which an external model's share is based, approximately
	externalProof  = 2    // standard errors by which its benefit must be proven
	externalRidge  = 10   // weight of the assumption that it has no benefit, in samples
	externalClip   = 5    // in usual errors; a larger error counts like one of this size
)

// An externalModel is an expert from another package. Its forecast is blended with the finished mixture of the other
// experts (stacking, Wolpert 1992). Its share is the one that would have reduced the mixture's past errors most, minus
// a margin for chance. Each block of horizons, such as 1 to 3 steps ahead, has its own share.
type externalModel struct {
	expert  Expert
	alone   bool // it makes the whole forecast
	horizon int
	blocks  [][2]int
	share   []float64 // the external model's share of the forecast, for each block

	// Recent forecasts wait in a ring, indexed by their origin: the newest sample that they used.
	ringSize int
	others   []float64 // origin × horizon: forecasts of the other experts
	own      []float64 // origin × horizon: its own forecasts; NaN: none
	ahead    []float64

	// The remaining fields have one entry for each block.
	othersError []float64 // usual absolute error of the other experts
	ownError    []float64 // usual absolute error of the external model

	// These sums are in units of othersError. The distance is the external model's forecast minus that of the others.
	gain            []float64 // sum of the others' error times the distance
	gainSquares     []float64 // sum of the squares of those products
	distanceSquares []float64 // sum of the squared distances
}

func newExternalModel(e Expert, alone bool, horizon int) *externalModel {
	m := &externalModel{expert: e, alone: alone, horizon: horizon, blocks: blocks(horizon), ringSize: horizon + 1}
	m.others = make([]float64, m.ringSize*horizon)
	m.own = make([]float64, m.ringSize*horizon)
	m.ahead = make([]float64, horizon)
	fill(m.own, math.NaN())

	n := len(m.blocks)
	m.share = make([]float64, n)
	m.othersError = make([]float64, n)
	m.gain = make([]float64, n)
	m.gainSquares = make([]float64, n)
	m.distanceSquares = make([]float64, n)
	m.ownError = make([]float64, n)
	fill(m.ownError, math.NaN())
	return m
}

// learn compares the forecasts for sample t with the sample.
func (m *externalModel) learn(t int, y float64) {
	const keep = 1 - 1.0/externalMemory
	for b, r := range m.blocks {
		var othersError, externalError, product, square, n float64
		for h := r[0]; h < min(r[1], t); h++ {
			at := (t-1-h)%m.ringSize*m.horizon + h
			if math.IsNaN(m.own[at]) {
				continue
			}

			e := y - m.others[at]
			distance := m.own[at] - m.others[at]
			othersError += math.Abs(e)
			externalError += math.Abs(y - m.own[at])
			if u := m.othersError[b]; u > 0 {
				e = max(-externalClip, min(externalClip, e/u))
				distance = max(-externalClip, min(externalClip, distance/u))
				product += e * distance
				square += distance * distance
			}
			n++
		}
		if n == 0 {
			continue
		}

		if math.IsNaN(m.ownError[b]) {
			m.ownError[b] = externalError / n
			m.othersError[b] = othersError / n
		}
		m.ownError[b] += lossRate * (externalError/n - m.ownError[b])
		m.othersError[b] += lossRate * (othersError/n - m.othersError[b])

		product, square = product/n, square/n
		m.gain[b] = keep*m.gain[b] + product
		m.gainSquares[b] = keep*m.gainSquares[b] + product*product
		m.distanceSquares[b] = keep*m.distanceSquares[b] + square

		// The least-squares share is gain / distanceSquares. Only the gain beyond externalProof standard errors counts.
		// Errors of neighbouring origins are correlated. If the block ends 8 steps ahead,
		// 8 errors therefore count as one independent error.
		proven := m.gain[b] - externalProof*math.Sqrt(m.gainSquares[b]*float64(r[1]))
		m.share[b] = min(max(0, proven/(m.distanceSquares[b]+externalRidge)), 1)
	}
}

// skip records that origin t has no forecast to learn from.
func (m *externalModel) skip(t int) { fill(m.own[t%m.ringSize*m.horizon:][:m.horizon], math.NaN()) }

// join adds the external model's share to the forecast from origin t. If query is false, the
// external model makes no forecast.
func (m *externalModel) join(t int, center []float64, query bool) {
	s := t % m.ringSize * m.horizon
	own := m.own[s:][:m.horizon]
	copy(m.others[s:], center)
	if !query || !m.expert.Forecast(m.ahead) {
		m.skip(t)
		return
	}

	b := 0
	for h, v := range m.ahead {
		if h >= m.blocks[b][1] {
			b++
		}
		own[h] = min(max(0, v), MaxLoad)
		if m.alone {
			m.share[b] = 1
		}
		center[h] += m.share[b] * (own[h] - center[h])
	}
}
