package forecast

import "math"

// A regression forecasts z[t+h]-z[t] by robust ridge regression on what is known at
// t. The features are recent samples and levels, the same slots of earlier days and
// weeks, seasonal profiles, the forecasts of the smoothers, and known inputs. Only
// some horizons ("nodes") have their own coefficients; those between them are
// interpolated. Old samples lose their weight exponentially. Parts of the day may
// have their own equations, which are regularised towards those of the whole day.
//
// z is the series in the scale of the view. The origin of a forecast is the newest sample that
// it uses. For example, a horizon of 10 has the nodes 1, 2, 3, 4, 6, 9 and 10, and the forecast
// for 5 steps ahead uses the mean of the coefficients of 4 and 6.
//
// Tables are flat slices. A comment such as "part × node" gives the order of their indexes.
type regression struct {
	opt         regressionOptions
	view        *view
	known       *inputs
	numFeatures int
	horizon     int
	nodes       []int     // ascending horizons
	nodeBelow   []int     // horizon-1 -> node at or below
	frac        []float64 // horizon-1 -> its distance from that node, as a share of the way to the next one

	// These are the normal equations. x is the features, and y the change that followed them.
	sumXX        []float64 // part × node: packed lower triangle of the weighted sum of xxᵀ
	sumXY        []float64 // part × node: weighted sum of xy
	weight       []float64 // part × node: weight of the newest sample; it grows, so that the old sums need not be reduced
	totalWeight  []float64 // part × node: sum of weights
	coefficients []float64 // part × node: coefficients in force
	solved       []bool    // part × node

	featureSize []float64 // node × feature: running absolute value; features are clipped at a multiple of it
	usualError  []float64 // node: running absolute error

	// Recent forecasts wait in a ring until the sample that they predict arrives.
	ringSize      int       // number of origins that are kept
	pastFeatures  []float64 // origin × node × feature
	pastForecasts []float64 // origin × node
	pastSamples   []float64 // origin: z
	pastValid     []bool    // origin × node: the features and the forecast were stored

	nextNode                   int       // node to solve next
	row                        []float64 // scratch for the features of a horizon between two nodes
	common                     []float64 // the features that all horizons share
	cholesky, mixedXX, mixedXY []float64 // scratch of solve
	minSamples                 int       // samples that are needed before the first forecast
}

type regressionOptions struct {
	lags       int     // z[t-1]-z[t] … z[t-lags]-z[t]
	levels     []int   // indices of levelRates
	seasons    int     // how many of the seasons are used by their lags
	weekAndDay bool    // the slot one day before last week's, which shows how much a day differs from its week
	profiles   []int   // profiles of the view
	smooth     bool    // the bank of smoothers
	inputs     bool    // known inputs
	memory     float64 // samples
	ridge      float64 // strength of the prior for 0, in samples
	parts      int     // of the day
	start      int     // first origin from which it learns
	thin       int     // a node only learns from every thin-th origin
}

const (
	errorClip     = 3  // in typical errors; a larger error counts like one of this size
	featureClip   = 8  // the same limit for features
	wholeDayPrior = 50 // strength of the prior for the coefficients of the whole day, in samples
	sizeRate      = 0.003
	errorRate     = 0.01
)

func newRegression(v *view, known *inputs, horizon int, o regressionOptions) *regression {
	o.parts = max(1, o.parts)
	o.thin = max(1, o.thin)
	// Count the features that collectCommonFeatures and features will write.
	p := 1 + o.lags + len(o.levels) + 4*o.seasons + 2*len(o.profiles)
	if o.weekAndDay {
		p += 2
	}
	if o.smooth {
		p += len(v.smoothers)
	}
	if o.inputs {
		p += 2 * known.perStep
	}

	r := &regression{opt: o, view: v, known: known, numFeatures: p, horizon: horizon, ringSize: horizon + 1}
	for h := 1; h < horizon; h += max(1, h/2) {
		r.nodes = append(r.nodes, h)
	}
	r.nodes = append(r.nodes, horizon)
	n := len(r.nodes)

	r.nodeBelow = make([]int, horizon)
	r.frac = make([]float64, horizon)
	for h := 1; h <= horizon && n > 1; h++ {
		i := 0
		for i+2 < n && r.nodes[i+1] <= h {
			i++
		}
		r.nodeBelow[h-1] = i
		r.frac[h-1] = float64(h-r.nodes[i]) / float64(r.nodes[i+1]-r.nodes[i])
	}

	triangleSize := p * (p + 1) / 2
	equations := o.parts * n
	r.sumXX = make([]float64, equations*triangleSize)
	r.sumXY = make([]float64, equations*p)
	r.coefficients = make([]float64, equations*p)
	r.weight = make([]float64, equations)
	r.totalWeight = make([]float64, equations)
	r.solved = make([]bool, equations)
	fill(r.weight, 1)
	r.featureSize = make([]float64, n*p)
	r.usualError = make([]float64, n)
	r.pastFeatures = make([]float64, r.ringSize*n*p)
	r.pastForecasts = make([]float64, r.ringSize*n)
	r.pastSamples = make([]float64, r.ringSize)
	r.pastValid = make([]bool, r.ringSize*n)
	r.row = make([]float64, p)
	r.common = make([]float64, 0, p)
	r.cholesky = make([]float64, p*p)
	r.mixedXX = make([]float64, triangleSize)
	r.mixedXY = make([]float64, p)

	// The first forecast must wait for the feature that looks back furthest.
	r.minSamples = o.lags
	for _, m := range v.seasons[:o.seasons] {
		r.minSamples = max(r.minSamples, m+2)
	}
	if o.weekAndDay {
		r.minSamples = max(r.minSamples, v.seasons[0]+v.seasons[len(v.seasons)-1]+1)
	}
	for _, i := range o.profiles {
		r.minSamples = max(r.minSamples, len(v.profiles[i].averages))
	}
	r.minSamples = max(r.minSamples, o.start)
	return r
}

// part returns the part of the day of index t.
func (r *regression) part(t int) int {
	if r.opt.parts == 1 {
		return 0
	}
	m := r.view.seasons[0]
	return t % m * r.opt.parts / m
}

// learnsFrom reports whether node i learns from the forecast of origin o.
func (r *regression) learnsFrom(i, o int) bool {
	return r.opt.thin == 1 || (o+2*r.nodes[i])%r.opt.thin == 0
}

// learn learns from the newest sample of the view.
func (r *regression) learn() {
	t := r.view.n - 1
	z := r.view.at(t)
	p := r.numFeatures
	triangleSize := p * (p + 1) / 2
	n := len(r.nodes)
	grow := 1 / (1 - float64(r.opt.parts)/r.opt.memory)

	for i, h := range r.nodes {
		origin := t - h
		if origin < 0 {
			break
		}
		slot := origin % r.ringSize
		if !r.pastValid[slot*n+i] || !r.learnsFrom(i, origin) {
			continue
		}

		x := r.pastFeatures[(slot*n+i)*p:][:p]
		change := z - r.pastSamples[slot]
		absError := math.Abs(z - r.pastForecasts[slot*n+i])

		// An outlier gets less weight (Huber).
		weight := 1.0
		if r.usualError[i] > 0 {
			if lim := errorClip * r.usualError[i]; absError > lim {
				weight = lim / absError
			}
			r.usualError[i] += errorRate * (min(absError, 5*r.usualError[i]) - r.usualError[i])
		} else {
			r.usualError[i] = absError
		}

		size := r.featureSize[i*p:][:p]
		for j, v := range x {
			v = math.Abs(v)
			if size[j] == 0 {
				size[j] = v
			} else {
				size[j] += sizeRate * (min(v, 5*size[j]) - size[j])
			}
		}

		// Add the features x and the change that followed them to the normal equations.
		equation := r.part(t)*n + i
		weight *= r.weight[equation]
		r.totalWeight[equation] += weight
		sumXX, sumXY := r.sumXX[equation*triangleSize:][:triangleSize], r.sumXY[equation*p:][:p]
		k := 0
		for j, xj := range x {
			v := weight * xj
			sumXY[j] += v * change
			row := sumXX[k : k+j+1]
			for m, xm := range x[:len(row)] {
				row[m] += v * xm
			}
			k += j + 1
		}

		// Scale the sums down when the weight has grown large.
		r.weight[equation] *= grow
		if r.weight[equation] > 1e6 {
			c := 1 / r.weight[equation]
			for j := range sumXX {
				sumXX[j] *= c
			}
			for j := range sumXY {
				sumXY[j] *= c
			}
			r.totalWeight[equation] *= c
			r.weight[equation] = 1
		}
	}
}

// refit solves the equations of one node at a time. If a node enters a new part of
// the day, the equations of that part are solved at once.
func (r *regression) refit(solveNext bool) {
	t := r.view.n - 1
	if r.opt.parts > 1 {
		for i, h := range r.nodes {
			if p := r.part(t + h); p != r.part(t+h-1) {
				r.solve(i, p)
			}
		}
	}
	if solveNext {
		r.solve(r.nextNode, r.part(t+r.nodes[r.nextNode]))
		r.nextNode = (r.nextNode + 1) % len(r.nodes)
	}
}

// solve updates the coefficients of node i in a part of the day.
func (r *regression) solve(i, part int) {
	p := r.numFeatures
	triangleSize := p * (p + 1) / 2
	n := len(r.nodes)
	equation := part*n + i
	sumXX, sumXY := r.sumXX[equation*triangleSize:][:triangleSize], r.sumXY[equation*p:][:p]
	weight := r.weight[equation]
	effectiveSamples := r.totalWeight[equation] / r.weight[equation]

	// Mix in the equations of the whole day, with the weight of wholeDayPrior samples.
	// With or without parts, a solution needs at least as many samples as there are features.
	if r.opt.parts > 1 {
		clear(r.mixedXX)
		clear(r.mixedXY)
		total := 0.0
		for k := i; k < r.opt.parts*n; k += n {
			c := 1 / r.weight[k]
			total += c * r.totalWeight[k]
			addScaled(r.mixedXX, c, r.sumXX[k*triangleSize:][:triangleSize])
			addScaled(r.mixedXY, c, r.sumXY[k*p:][:p])
		}
		if total == 0 {
			return
		}

		wholeDayShare := wholeDayPrior / total
		for j, v := range sumXX {
			r.mixedXX[j] = wholeDayShare*r.mixedXX[j] + v/weight
		}
		for j, v := range sumXY {
			r.mixedXY[j] = wholeDayShare*r.mixedXY[j] + v/weight
		}
		sumXX, sumXY = r.mixedXX, r.mixedXY
		weight = 1
		if total < float64(p) {
			return
		}
		effectiveSamples += min(wholeDayPrior, total)
	} else if effectiveSamples < float64(p) {
		return
	}

	w := r.coefficients[equation*p:][:p]
	if !ridgeSolve(sumXX, sumXY, r.opt.ridge/effectiveSamples+1e-9, 1e-12*weight, r.cholesky, w) {
		return
	}
	for _, v := range w {
		if math.IsNaN(v) || math.IsInf(v, 0) {
			clear(w)
			return
		}
	}
	r.solved[equation] = true
}

func addScaled(dst []float64, c float64, src []float64) {
	for i, v := range src[:len(dst)] {
		dst[i] += c * v
	}
}

// storeFeatures only stores the features that learn will need, with the newest sample as
// the origin.
func (r *regression) storeFeatures() {
	if !r.collectCommonFeatures() {
		return
	}
	t := r.view.n - 1
	n := len(r.nodes)
	slot := t % r.ringSize
	for i, h := range r.nodes {
		if r.learnsFrom(i, t) {
			x := r.pastFeatures[(slot*n+i)*r.numFeatures:][:r.numFeatures]
			r.features(h, i, x)
			r.pastForecasts[slot*n+i] = r.eval(h, x)
			r.pastValid[slot*n+i] = true
		}
	}
}

// predict writes forecasts from the newest sample, in the scale of the view. It
// returns false if it has not learnt enough yet; dst must then not be used.
func (r *regression) predict(dst []float64) bool {
	if !r.collectCommonFeatures() {
		return false
	}

	t := r.view.n - 1
	n := len(r.nodes)
	slot := t % r.ringSize
	ready := true
	i := 0
	for h := 1; h <= r.horizon; h++ {
		if h == r.nodes[i] {
			x := r.pastFeatures[(slot*n+i)*r.numFeatures:][:r.numFeatures]
			r.features(h, i, x)
			dst[h-1] = r.eval(h, x)
			r.pastForecasts[slot*n+i] = dst[h-1]
			r.pastValid[slot*n+i] = true
			ready = ready && r.solved[r.part(t+h)*n+i]
			i++
		} else {
			r.features(h, r.nodeBelow[h-1], r.row)
			dst[h-1] = r.eval(h, r.row)
		}
	}
	return ready
}

// collectCommonFeatures collects the features that all horizons share. It returns false if there are
// fewer samples than the longest lag.
func (r *regression) collectCommonFeatures() bool {
	v := r.view
	t := v.n - 1
	slot := t % r.ringSize
	n := len(r.nodes)
	clear(r.pastValid[slot*n:][:n])
	if t < r.minSamples {
		return false
	}

	z := v.at(t)
	r.pastSamples[slot] = z
	// The first feature takes the place of the intercept, in units of the usual change between two samples.
	c := append(r.common[:0], v.usualChange)
	for k := 1; k <= r.opt.lags; k++ {
		c = append(c, v.at(t-k)-z)
	}
	for _, i := range r.opt.levels {
		c = append(c, v.levels[i]-z)
	}
	r.common = c
	return true
}

// features fills x for horizon h. Values are clipped by the feature sizes of a node.
func (r *regression) features(h, node int, x []float64) {
	v := r.view
	t := v.n - 1
	z := v.at(t)
	k := copy(x, r.common)

	// Each season adds four features from the same times in an earlier season: the change up to the
	// target, the origin and its predecessor relative to z, and how the target differs from its neighbours.
	for _, season := range v.seasons[:r.opt.seasons] {
		target := v.earlier(t+h, season)
		origin := max(target-h, 1)
		x[k] = v.at(target) - v.at(origin)
		x[k+1] = v.at(origin) - z
		x[k+2] = v.at(origin-1) - z
		x[k+3] = (v.at(target-1)+v.at(min(target+1, t)))/2 - v.at(target)
		k += 4
	}

	if r.opt.weekAndDay {
		x[k], x[k+1] = 0, 0
		if m := v.seasons[0] + v.seasons[len(v.seasons)-1]; h <= m {
			x[k] = v.at(t+h-m) - v.at(t-m)
			x[k+1] = v.at(t-m) - z
		}
		k += 2
	}

	for _, i := range r.opt.profiles {
		now := v.profiles[i].at(t)
		x[k] = v.profiles[i].at(t+h) - now
		x[k+1] = now - z
		k += 2
	}

	if r.opt.smooth {
		for _, a := range v.ahead {
			x[k] = a[h-1] - z
			k++
		}
	}

	size := r.featureSize[node*r.numFeatures:][:k]
	for j, f := range x[:k] {
		if lim := featureClip * size[j]; lim > 0 {
			if f > lim {
				x[j] = lim
			} else if f < -lim {
				x[j] = -lim
			}
		}
	}

	if r.opt.inputs { // not clipped, because rare events are not outliers
		now, then := r.known.at(0), r.known.at(h)
		for j := range now {
			x[k] = (then[j] - now[j]) * v.usualChange
			x[k+1] = then[j] * v.usualChange
			k += 2
		}
	}
}

// eval returns the forecast for horizon h from the features x, interpolated between two nodes.
func (r *regression) eval(h int, x []float64) float64 {
	t := r.view.n - 1
	equation := r.part(t+h)*len(r.nodes) + r.nodeBelow[h-1]
	lower := r.coefficients[equation*r.numFeatures:][:len(x)]
	change := 0.0
	if fraction := r.frac[h-1]; fraction == 0 {
		for j, v := range x {
			change += lower[j] * v
		}
	} else {
		upper := r.coefficients[(equation+1)*r.numFeatures:][:len(x)]
		lowerChange, upperChange := 0.0, 0.0
		for j, v := range x {
			lowerChange += lower[j] * v
			upperChange += upper[j] * v
		}
		change = lowerChange + fraction*(upperChange-lowerChange)
	}
	return r.view.at(t) + change
}
