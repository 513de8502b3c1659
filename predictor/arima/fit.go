package arima

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// Fit estimates a model of the given order by exact maximum likelihood, from several
// starts. It does not keep y.
//
// Missing samples (NaN) are left out of the likelihood. If the model explains the series
// exactly (constant, or linear with a drift), Sigma2 is 0, LogLik is +Inf and the
// coefficients are 0. Errors: ErrEmpty, ErrShort, ErrInfinite, ErrOrder.
func Fit(y []float64, order Order, o Options) (*Model, error) {
	if err := order.check(); err != nil {
		return nil, err
	}

	s, err := newSeries(y, order.D, o.Constant)
	if err != nil {
		return nil, err
	}

	constant := s.nconst > 0
	if need := order.params() + s.nconst + 1; s.nobs < need {
		return nil, fmt.Errorf("%w %v: %d after differencing, at least %d", ErrShort, order, s.nobs, need)
	}
	if s.exact(constant) {
		return exactModel(y, s, order, constant), nil
	}

	f := newFit(s, order, constant)
	if !f.searchThoroughly(nil) {
		return nil, fmt.Errorf("%w %v: the likelihood cannot be computed", ErrShort, order)
	}
	return f.model(y), nil
}

// exact reports whether the series is 0 after differencing and regression, except for
// rounding errors.
func (s *series) exact(constant bool) bool {
	// The samples are scaled to at most 1. Each differencing amplifies rounding errors, so the limit is 1e-13 × 4^d.
	limit := 1e-13 * math.Ldexp(1, 2*s.d)
	for _, v := range s.detrended(constant) {
		if math.Abs(v) > limit {
			return false
		}
	}
	return true
}

func exactModel(y []float64, s *series, order Order, constant bool) *Model {
	f := newFit(s, order, constant)
	f.lik.set(f.params)

	// All ARMA coefficients explain such a series equally well, so they stay 0. Only the constant is estimated,
	// by least squares on the differenced data.
	beta := make([]float64, len(f.lik.beta))
	for c, col := range s.cols[1+s.nmiss : f.lik.ncol] {
		beta[s.nmiss+c] = weightedDot(s.cols[0], col, nil)
	}

	m := f.assemble(y, beta, 0)
	m.LogLik = math.Inf(1)
	m.setAICc()
	return m
}

// A fitting is the search for the parameters of one order on one series. The parameters, called
// u in this file, are the arcsines of partial autocorrelations, so any real values are valid.
type fitting struct {
	s               *series
	ord             Order
	constant        bool
	lik             *likelihood
	search          *search
	surrogate       *surrogate // faster approximation of the likelihood; nil: not needed
	surrogateSearch *search    // nil if there is no surrogate
	params          []float64  // best parameters so far
	value           float64    // negative log-likelihood of params
}

func newFit(s *series, o Order, constant bool) *fitting {
	f := &fitting{s: s, ord: o, constant: constant, lik: newLikelihood(o, s, constant), value: math.Inf(1)}
	f.params = make([]float64, o.params())
	f.search = newSearch(f.lik.value)
	f.search.curvature = float64(s.nobs)
	f.surrogate = newSurrogate(f.lik, constant)
	if f.surrogate != nil {
		f.surrogateSearch = newSearch(f.surrogate.value)
		f.surrogateSearch.curvature = f.search.curvature
		f.surrogateSearch.tol = roughTol
	}
	return f
}

// A search ends if a step improves the log-likelihood by less than this.
const (
	roughTol = 1e-3
	fineTol  = 1e-9
)

// An effort limits a search.
type effort struct {
	optima         int     // number of local optima of the surrogate from which the likelihood is searched
	surrogateSteps int     // maximum iterations on the surrogate
	steps          int     // maximum iterations on the likelihood
	tol            float64 // the search ends if a step gains less
}

var (
	thorough = effort{optima: 3, surrogateSteps: 100, steps: 100, tol: roughTol}
	serious  = effort{optima: 2, surrogateSteps: 40, steps: 12, tol: roughTol}
	rough    = effort{optima: 1, surrogateSteps: 25, steps: 2, tol: 10 * roughTol}
)

// searchThoroughly searches from several starts, including the given ones. It returns false if none
// of them has a likelihood.
func (f *fitting) searchThoroughly(given [][]float64) bool {
	optima := f.climb(f.starts(given), thorough)
	// Polish the best result, and those that are almost as good but have other parameters: they may overtake it.
	for i, e := range optima {
		if i > 0 && (e.value > optima[0].value+10*roughTol || near(e.params, optima[0].params)) {
			continue
		}
		f.polish(e.params)
	}
	return len(optima) > 0
}

// polish searches from u until the search converges.
func (f *fitting) polish(u []float64) {
	u = slices.Clone(u)
	f.search.tol = fineTol
	f.search.steps = thorough.steps
	if f.surrogate != nil {
		f.search.learnCurvature(f.surrogate.value, u)
	}
	f.keepIfBetter(optimum{u, f.search.run(u)})
}

func (f *fitting) keepIfBetter(e optimum) {
	if e.value < f.value {
		f.value = e.value
		copy(f.params, e.params)
	}
}

// climb searches roughly from all starts and returns the results, best first. If there is
// a surrogate, all starts use it, and only its best optima are improved on the
// likelihood.
func (f *fitting) climb(starts [][]float64, e effort) []optimum {
	if f.surrogate != nil {
		f.surrogateSearch.steps = e.surrogateSteps
		starts = distinct(searchFromEach(f.surrogateSearch, starts), e.optima)
		f.search.steps = e.steps
	}

	f.search.tol = e.tol
	var out []optimum
	for _, u := range starts {
		if f.surrogate != nil {
			f.search.learnCurvature(f.surrogate.value, u)
		}
		out = append(out, searchFromEach(f.search, [][]float64{u})...)
	}
	return sorted(out)
}

// searchFromEach returns the results of a search from each start, best first.
func searchFromEach(s *search, starts [][]float64) []optimum {
	var out []optimum
	for _, u := range starts {
		e := optimum{params: slices.Clone(u)}
		e.value = s.run(e.params)
		if !math.IsInf(e.value, 1) {
			out = append(out, e)
		}
	}
	return sorted(out)
}

func sorted(e []optimum) []optimum {
	slices.SortStableFunc(e, func(a, b optimum) int { return cmp.Compare(a.value, b.value) })
	return e
}

// distinct returns the parameters of the best results that are not close to each other:
// at most count, without the hopeless ones.
func distinct(optima []optimum, count int) [][]float64 {
	const hopeless = 20 // difference of log-likelihood to the best result, on the surrogate
	var out [][]float64
	for _, e := range optima {
		same := func(u []float64) bool { return near(u, e.params) }
		if len(out) < count && e.value < optima[0].value+hopeless && !slices.ContainsFunc(out, same) {
			out = append(out, e.params)
		}
	}
	return out
}

// An optimum is the result of a search: parameters, and their negative log-likelihood.
type optimum struct {
	params []float64
	value  float64
}

// near reports whether two sets of parameters have almost the same partial autocorrelations.
func near(a, b []float64) bool {
	for i, v := range a {
		if math.Abs(math.Sin(v)-math.Sin(b[i])) > 0.02 {
			return false
		}
	}
	return true
}

// starts returns the starting points: the estimate of Hannan and Rissanen, zero, the
// given ones, and the best two points of a coarse grid over the first AR and the first MA
// parameter.
func (f *fitting) starts(given [][]float64) [][]float64 {
	k := f.ord.params()
	if k == 0 {
		return [][]float64{nil}
	}

	var out [][]float64
	if u, ok := f.s.hannanRissanen(f.ord, f.constant); ok {
		out = append(out, u)
	}
	out = append(out, given...)
	out = append(out, make([]float64, k))

	if k == 1 {
		return out // with one parameter, the search finds the optimum from any start
	}
	for _, g := range f.grid()[:2] {
		out = append(out, g.params)
	}
	return out
}

// grid tries both signs of the first AR and the first MA parameter, and returns the points, best
// first. There are at least two points if there is a parameter.
func (f *fitting) grid() []optimum {
	var heads []int
	at := 0
	for _, n := range []int{f.ord.P, f.ord.Q} {
		if n > 0 {
			heads = append(heads, at)
		}
		at += n
	}

	var grid []optimum
	for bits := range 1 << len(heads) {
		u := make([]float64, len(f.params))
		for i, h := range heads {
			u[h] = 0.7
			if bits>>i&1 == 1 {
				u[h] = -0.7
			}
		}
		grid = append(grid, optimum{u, f.quickValue(u)})
	}
	return sorted(grid)
}

// quickValue evaluates the surrogate or, if there is none, the likelihood.
func (f *fitting) quickValue(u []float64) float64 {
	if f.surrogate != nil {
		return f.surrogate.value(u)
	}
	return f.lik.value(u)
}

// model returns the model with the best parameters.
func (f *fitting) model(y []float64) *Model {
	l := f.lik
	l.value(f.params)
	s := f.s
	beta := slices.Clone(l.beta)
	sigma2 := l.sigma2
	loglik := l.loglik
	m := f.assemble(y, beta, sigma2*s.scale*s.scale)
	m.LogLik = loglik - float64(s.nobs)*math.Log(s.scale)
	m.setAICc()
	return m
}

// assemble makes a model from the coefficients that are set in the likelihood, and runs
// its filter over the samples.
func (f *fitting) assemble(y []float64, beta []float64, sigma2 float64) *Model {
	s := f.s
	l := f.lik
	m := &Model{Order: f.ord, HasConstant: f.constant, NObs: s.nobs, Sigma2: sigma2}
	ar, ma := f.ord.parts(slices.Clone(l.coef))
	m.AR, m.MA = slices.Clip(ar), ma

	k := f.ord.params()
	if f.constant {
		m.Constant = s.unit * beta[s.nmiss] * s.scale
		k++
	}
	m.Sigma2Unbiased = sigma2
	if s.nobs > k {
		m.Sigma2Unbiased = sigma2 * float64(s.nobs) / float64(s.nobs-k)
	}

	// Collect the first d levels. Missing ones are estimated from their regressors.
	first := make([]float64, len(s.delta))
	missing := make([]bool, len(s.delta))
	for t := range first {
		first[t] = s.levels[0][t]
		for c := range s.nmiss {
			if s.levels[1+c][t] != 0 {
				first[t] -= beta[c]
				missing[t] = true
			}
		}
		first[t] *= s.scale
	}
	m.run(y, s.lead, l.polys, s.delta, first, missing)
	return m
}
