package arima

import (
	"fmt"
	"math"
	"slices"
)

// Auto chooses the order of a model and fits it.
//
// d is the result of Differences, as in Hyndman and Khandakar (2008). The other orders
// and the constant minimise AICc.
// The search goes from the best models to their neighbours, until all neighbours of
// the best ones have been tried. Every candidate is fitted by exact likelihood, the best
// ones from several starts. Candidates with a root closer to the unit circle than 1.001
// are refused.
//
// If the series can be explained exactly (constant, linear, one sample), the model has no
// ARMA terms, Sigma2 = 0 and LogLik = +Inf. The errors are those of Fit.
func Auto(y []float64, o Options) (*Model, error) {
	first, last, err := check(y)
	if err != nil {
		return nil, err
	}

	d := Differences(y[first : last+1])
	s, err := newSeries(y, d, !o.NoConstant)
	if err != nil {
		return nil, err
	}

	a := &auto{series: s, base: Order{D: d}, seen: map[candidateKey]*candidate{}}
	if s.exact(s.nconst > 0) {
		return exactModel(y, s, a.order(0, 0), s.nconst > 0), nil
	}

	a.setLimits(o)
	best := a.search()
	if best == nil {
		return nil, fmt.Errorf("%w: no order can be fitted", ErrShort)
	}
	if best.fit.surrogate != nil {
		best.fit.polish(best.fit.params)
	}
	return best.fit.model(y), nil
}

type candidateKey struct {
	order    Order
	constant bool
}

type candidate struct {
	candidateKey
	fit      *fitting
	aicc     float64
	expanded bool // its neighbours have been tried
	refined  bool // fitted from several starts
}

// auto is the state of the search for the best order.
type auto struct {
	series *series
	base   Order // has the d that all candidates share
	limit  Order // the largest p and q
	seen   map[candidateKey]*candidate
	ranked []*candidate // the candidates that can be fitted, sorted by AICc
}

func (a *auto) order(p, q int) Order {
	o := a.base
	o.P, o.Q = p, q
	return o
}

// setLimits computes the maximum orders from the options and the number of samples.
func (a *auto) setLimits(o Options) {
	orDefault := func(v, otherwise int) int {
		if v <= 0 {
			v = otherwise
		}
		return min(v, MaxOrder)
	}
	n := a.series.nobs + len(a.series.delta) // the number of samples as R counts them
	l := &a.limit
	l.P = min(orDefault(o.MaxP, 5), n/3)
	l.Q = min(orDefault(o.MaxQ, 5), n/3)
}

func (a *auto) allowed(o Order) bool {
	l := a.limit
	return o.P >= 0 && o.Q >= 0 && o.P <= l.P && o.Q <= l.Q
}

// Limits of the search.
const (
	beam         = 6     // number of best models whose neighbours are all tried
	narrowBeam   = 3     // the same if the likelihood is expensive
	maxModels    = 300   // candidates
	refineWithin = 4.0   // a candidate is fitted from several starts if its AICc is at most this much above the best
	nearCircle   = 1.001 // a candidate is refused if one of its roots has a smaller modulus
	cheapSweep   = 5000  // all small orders are tried if samples times states is at most this
	maxWork      = 6e7   // maximum work of the search, in samples times states times evaluations
)

// search runs a beam search from a few small orders. It returns the best candidate, or nil if none can be fitted.
func (a *auto) search() *candidate {
	constants := []bool{false}
	if a.series.nconst > 0 {
		constants = []bool{true, false}
	}

	l := a.limit
	for _, c := range constants {
		a.try(a.order(min(2, l.P), min(2, l.Q)), c, nil)
		a.try(a.order(0, 0), c, nil)
		a.try(a.order(min(1, l.P), 0), c, nil)
		a.try(a.order(0, min(1, l.Q)), c, nil)
	}
	a.sweep(constants)

	// Refining can change the ranking, and so bring candidates with untried neighbours into the beam.
	for {
		if c := a.next(); c != nil {
			a.expand(c)
			continue
		}
		if !a.refine() {
			break
		}
	}

	if len(a.ranked) == 0 {
		return nil
	}
	return a.ranked[0]
}

// sweep tries all orders with at most five parameters, if this is cheap.
func (a *auto) sweep(constants []bool) {
	const limit = 5
	l := a.limit
	largest := a.order(min(l.P, limit), min(l.Q, limit)).states()
	if a.series.nobs*largest > cheapSweep {
		return
	}
	for p := range min(l.P, limit) + 1 {
		for q := range min(l.Q, limit-p) + 1 {
			for _, c := range constants {
				a.try(a.order(p, q), c, nil)
			}
		}
	}
}

// next returns the best candidate of the beam that has untried neighbours.
func (a *auto) next() *candidate {
	if len(a.seen) >= maxModels || a.work() > maxWork {
		return nil
	}
	for _, c := range a.ranked[:min(a.beam(), len(a.ranked))] {
		if !c.expanded {
			return c
		}
	}
	return nil
}

// work returns the cost of the search so far. It counts operations instead of time, so
// that the result does not depend on the machine.
func (a *auto) work() float64 {
	n := float64(a.series.nobs)
	sum := 0.0
	for _, c := range a.ranked {
		sum += float64(c.fit.lik.evals) * n * float64(c.fit.lik.r)
		if c.fit.surrogate != nil {
			sum += float64(c.fit.surrogate.evals) * min(n, whittleLags) * 5
		}
	}
	return sum
}

// beam returns the width of the beam. It is smaller if the likelihood is expensive.
func (a *auto) beam() int {
	for _, c := range a.ranked {
		if c.fit.surrogate != nil {
			return narrowBeam
		}
	}
	return beam
}

// expand tries the neighbours of c: the same order with the constant toggled, and the orders whose p and q differ by up to 1.
func (a *auto) expand(c *candidate) {
	c.expanded = true
	if a.series.nconst > 0 {
		a.try(c.order, !c.constant, c)
	}
	for _, step := range [][2]int{{1, 0}, {0, 1}, {-1, 0}, {0, -1}, {1, 1}, {-1, -1}, {1, -1}, {-1, 1}} {
		o := c.order
		o.P += step[0]
		o.Q += step[1]
		a.try(o, c.constant, c)
	}
}

// try fits a candidate roughly. It starts from the parameters of its parent or from those
// of Hannan and Rissanen, whichever are better.
func (a *auto) try(o Order, constant bool, parent *candidate) {
	key := candidateKey{o, constant}
	if !a.allowed(o) || a.seen[key] != nil || len(a.seen) >= maxModels {
		return
	}
	c := &candidate{candidateKey: key, aicc: math.Inf(1)}
	a.seen[key] = c

	s := a.series
	k := o.params() + s.nconst
	if !constant {
		k -= s.nconst
	}
	if s.nobs < k+3 { // AICc is not defined for so few samples
		return
	}

	c.fit = newFit(s, o, constant)
	f := c.fit
	var starts [][]float64
	if parent != nil {
		starts = append(starts, adapt(parent.fit.params, parent.order, o))
	}
	if u, ok := s.hannanRissanen(o, constant); ok {
		starts = append(starts, u)
	}
	if len(starts) == 0 {
		starts = append(starts, make([]float64, len(f.params)))
	}
	if f.surrogate == nil && len(f.params) > 1 {
		starts = append(starts, f.grid()[0].params)
	}

	if e := f.climb(starts, rough); len(e) > 0 {
		f.keepIfBetter(e[0])
	}
	a.rank(c)
}

// adapt converts the parameters of one order to another one. Nested models have the same
// partial autocorrelations.
func adapt(u []float64, from, to Order) []float64 {
	out := make([]float64, to.params())
	fromAR, fromMA := from.parts(u)
	toAR, toMA := to.parts(out)
	copy(toAR, fromAR)
	copy(toMA, fromMA)
	return out
}

// rank computes the AICc of a candidate and inserts it into the sorted list.
func (a *auto) rank(c *candidate) {
	a.ranked = slices.DeleteFunc(a.ranked, func(r *candidate) bool { return r == c })
	c.aicc = c.fit.aicc()
	if math.IsInf(c.aicc, 1) || math.IsNaN(c.aicc) {
		return
	}

	at := len(a.ranked)
	for at > 0 && a.ranked[at-1].aicc > c.aicc {
		at--
	}
	a.ranked = slices.Insert(a.ranked, at, c)
}

// aicc returns the AICc of the best parameters so far, in the units of the series. It
// returns +Inf near the unit circle.
func (f *fitting) aicc() float64 {
	if math.IsInf(f.value, 1) {
		return f.value
	}

	f.lik.set(f.params)
	ar, ma := f.ord.parts(f.lik.coef)
	for i, c := range [][]float64{ar, ma} {
		c = slices.Clone(c)
		if i == 1 { // theta(B) has plus signs, but minRoot expects minus signs
			for j := range c {
				c[j] = -c[j]
			}
		}
		if minRoot(c) < nearCircle {
			return math.Inf(1)
		}
	}

	// n is the number of samples, and k that of the parameters. ncol - nmiss is 1 for sigma2, plus 1 if there is a constant.
	k := float64(len(f.params) + f.lik.ncol - f.s.nmiss)
	n := float64(f.s.nobs)
	return 2*f.value + 2*k + 2*k*(k+1)/(n-k-1)
}

// refine fits the best candidates from several starts. It returns whether there were any
// that had not been refined before.
func (a *auto) refine() bool {
	var todo []*candidate
	for _, c := range a.ranked[:min(a.beam(), len(a.ranked))] {
		if c.aicc < a.ranked[0].aicc+refineWithin && !c.refined {
			todo = append(todo, c)
		}
	}

	for _, c := range todo {
		c.refined = true
		f := c.fit
		if f.surrogate == nil {
			f.searchThoroughly([][]float64{slices.Clone(f.params)})
		} else {
			for _, e := range f.climb(f.starts([][]float64{slices.Clone(f.params)}), serious) {
				f.keepIfBetter(e)
			}
		}
		a.rank(c)
	}
	return len(todo) > 0
}
