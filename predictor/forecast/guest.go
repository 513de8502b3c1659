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
	guestMemory = 1500 // samples on which a guest's share is based, approximately
	guestProof  = 2    // standard errors by which its benefit must be proven
	guestRidge  = 10   // weight of the assumption that it has no benefit, in samples
	guestClip   = 5    // in usual errors; a larger error counts like one of this size
)

// A guest is an expert from another package. Its forecast is blended with the finished mixture of the other experts
// (stacking, Wolpert 1992). Its share is the one that would have reduced the mixture's past errors most, minus
// a margin for chance. Each block of horizons, such as 1 to 3 steps ahead, has its own share.
type guest struct {
	expert  Expert
	alone   bool // it makes the whole forecast
	horizon int
	blocks  [][2]int
	share   []float64 // the guest's share of the forecast, for each block

	// Recent forecasts wait in a ring, indexed by their origin: the newest sample that they used.
	ringSize int
	others   []float64 // origin × horizon: forecasts of the other experts
	own      []float64 // origin × horizon: its own forecasts; NaN: none
	ahead    []float64

	// The remaining fields have one entry for each block.
	othersError []float64 // usual absolute error of the other experts
	ownError    []float64 // usual absolute error of the guest

	// These sums are in units of othersError. The distance is the guest's forecast minus that of the others.
	gain            []float64 // sum of the others' error times the distance
	gainSquares     []float64 // sum of the squares of those products
	distanceSquares []float64 // sum of the squared distances
}

func newGuest(e Expert, alone bool, horizon int) *guest {
	g := &guest{expert: e, alone: alone, horizon: horizon, blocks: blocks(horizon), ringSize: horizon + 1}
	g.others = make([]float64, g.ringSize*horizon)
	g.own = make([]float64, g.ringSize*horizon)
	g.ahead = make([]float64, horizon)
	fill(g.own, math.NaN())

	n := len(g.blocks)
	g.share = make([]float64, n)
	g.othersError = make([]float64, n)
	g.gain = make([]float64, n)
	g.gainSquares = make([]float64, n)
	g.distanceSquares = make([]float64, n)
	g.ownError = make([]float64, n)
	fill(g.ownError, math.NaN())
	return g
}

// learn compares the forecasts for sample t with the sample.
func (g *guest) learn(t int, y float64) {
	const keep = 1 - 1.0/guestMemory
	for b, r := range g.blocks {
		var othersError, guestError, product, square, n float64
		for h := r[0]; h < min(r[1], t); h++ {
			at := (t-1-h)%g.ringSize*g.horizon + h
			if math.IsNaN(g.own[at]) {
				continue
			}

			e := y - g.others[at]
			distance := g.own[at] - g.others[at]
			othersError += math.Abs(e)
			guestError += math.Abs(y - g.own[at])
			if u := g.othersError[b]; u > 0 {
				e = max(-guestClip, min(guestClip, e/u))
				distance = max(-guestClip, min(guestClip, distance/u))
				product += e * distance
				square += distance * distance
			}
			n++
		}
		if n == 0 {
			continue
		}

		if math.IsNaN(g.ownError[b]) {
			g.ownError[b] = guestError / n
			g.othersError[b] = othersError / n
		}
		g.ownError[b] += lossRate * (guestError/n - g.ownError[b])
		g.othersError[b] += lossRate * (othersError/n - g.othersError[b])

		product, square = product/n, square/n
		g.gain[b] = keep*g.gain[b] + product
		g.gainSquares[b] = keep*g.gainSquares[b] + product*product
		g.distanceSquares[b] = keep*g.distanceSquares[b] + square

		// The least-squares share is gain / distanceSquares. Only the gain beyond guestProof standard errors counts.
		// Errors of neighbouring origins are correlated. If the block ends 8 steps ahead,
		// 8 errors therefore count as one independent error.
		proven := g.gain[b] - guestProof*math.Sqrt(g.gainSquares[b]*float64(r[1]))
		g.share[b] = min(max(0, proven/(g.distanceSquares[b]+guestRidge)), 1)
	}
}

// skip records that origin t has no forecast to learn from.
func (g *guest) skip(t int) { fill(g.own[t%g.ringSize*g.horizon:][:g.horizon], math.NaN()) }

// join adds the guest's share to the forecast from origin t. If query is false, the
// guest makes no forecast.
func (g *guest) join(t int, center []float64, query bool) {
	s := t % g.ringSize * g.horizon
	own := g.own[s:][:g.horizon]
	copy(g.others[s:], center)
	if !query || !g.expert.Forecast(g.ahead) {
		g.skip(t)
		return
	}

	b := 0
	for h, v := range g.ahead {
		if h >= g.blocks[b][1] {
			b++
		}
		own[h] = min(max(0, v), MaxLoad)
		if g.alone {
			g.share[b] = 1
		}
		center[h] += g.share[b] * (own[h] - center[h])
	}
}
