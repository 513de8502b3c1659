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

// A guest is an expert from another package. It does not influence the forecasts of
// the other experts. For each block of horizons it gets the share of the forecast
// with which it would have reduced their errors. Without proof of that it gets none
// (stacking, Wolpert 1992).
type guest struct {
	expert  Expert
	alone   bool // it makes the whole forecast
	horizon int
	blocks  [][2]int
	part    []float64 // block

	ring   int
	others []float64 // origin × horizon: forecasts of the other experts
	own    []float64 // origin × horizon: its own forecasts; NaN: none
	ahead  []float64

	// For each block: usual is the other experts' usual error. gain, doubt and apart
	// are sums in units of it. gain sums their error times the guest's distance from
	// their forecast, doubt the squares of these products, and apart the squared
	// distances. errors is the guest's usual error.
	usual, gain, doubt, apart, errors []float64
}

func newGuest(e Expert, alone bool, horizon int) *guest {
	g := &guest{expert: e, alone: alone, horizon: horizon, blocks: blocks(horizon), ring: horizon + 1}
	g.others = make([]float64, g.ring*horizon)
	g.own = make([]float64, g.ring*horizon)
	g.ahead = make([]float64, horizon)
	fill(g.own, math.NaN())

	n := len(g.blocks)
	g.part = make([]float64, n)
	g.usual = make([]float64, n)
	g.gain = make([]float64, n)
	g.doubt = make([]float64, n)
	g.apart = make([]float64, n)
	g.errors = make([]float64, n)
	fill(g.errors, math.NaN())
	return g
}

// learn compares the forecasts for sample t with the sample.
func (g *guest) learn(t int, y float64) {
	const keep = 1 - 1.0/guestMemory
	for b, r := range g.blocks {
		var othersError, guestError, product, square, n float64
		for h := r[0]; h < min(r[1], t); h++ {
			at := (t-1-h)%g.ring*g.horizon + h
			if math.IsNaN(g.own[at]) {
				continue
			}

			e := y - g.others[at]
			distance := g.own[at] - g.others[at]
			othersError += math.Abs(e)
			guestError += math.Abs(y - g.own[at])
			if u := g.usual[b]; u > 0 {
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

		if math.IsNaN(g.errors[b]) {
			g.errors[b] = guestError / n
			g.usual[b] = othersError / n
		}
		g.errors[b] += lossRate * (guestError/n - g.errors[b])
		g.usual[b] += lossRate * (othersError/n - g.usual[b])

		product, square = product/n, square/n
		g.gain[b] = keep*g.gain[b] + product
		g.doubt[b] = keep*g.doubt[b] + product*product
		g.apart[b] = keep*g.apart[b] + square

		// Errors of neighbouring origins are correlated. So as many of them as the
		// block's distance in steps count as one.
		proven := g.gain[b] - guestProof*math.Sqrt(g.doubt[b]*float64(r[1]))
		g.part[b] = min(max(0, proven/(g.apart[b]+guestRidge)), 1)
	}
}

// skip records that origin t has no forecast to learn from.
func (g *guest) skip(t int) { fill(g.own[t%g.ring*g.horizon:][:g.horizon], math.NaN()) }

// join adds the guest's share to the forecast from origin t. If query is false, the
// guest makes no forecast.
func (g *guest) join(t int, center []float64, query bool) {
	s := t % g.ring * g.horizon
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
			g.part[b] = 1
		}
		center[h] += g.part[b] * (own[h] - center[h])
	}
}
