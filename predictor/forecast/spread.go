package forecast

import "math"

const (
	spreadTerms  = 5
	spreadMemory = 3000                                // samples
	spreadPacked = spreadTerms * (spreadTerms + 1) / 2 // a triangle of their products
	spreadRidge  = 5                                   // strength of the start values, in samples
	spreadLimit  = 4                                   // largest absolute value of log(spread / slow spread)
	spreadFast   = 0.15                                // smoothing rate of the recent error
	spreadSlow   = 0.01                                // smoothing rate of the long-term error
	spreadDay    = 0.15                                // smoothing rate of the error at each time of day
	spreadYoung  = 200                                 // samples until the errors alone determine the spread
)

// spreadStart has the coefficients before anything is learnt: half of the newest
// errors' difference from the usual ones is used.
var spreadStart = [spreadTerms]float64{0, 0.5, 0, 0, 0}

// An errorScale estimates the absolute error of each horizon. It is a log-linear
// model of recent errors, long-term errors, the time of day, the expected load and
// the disagreement of the experts. It is fitted by scoring of the Laplace likelihood,
// and old samples lose their weight exponentially.
type errorScale struct {
	horizon               int
	fast, slow            []float64 // horizon: running absolute errors
	day                   []float64 // slot of the first season: running absolute error at dayAt
	daySeen               []int32
	sumXX                 []float64 // horizon × packed triangle
	sumXY, coefficients   []float64 // horizon × term
	samples               []float64 // horizon
	features              []float64 // origin × horizon × term
	expected              []float64 // origin × horizon: expected error
	ringSize, nextHorizon int
	cholesky              [spreadTerms * spreadTerms]float64
}

func newSpread(horizon, season int) *errorScale {
	s := &errorScale{horizon: horizon, ringSize: horizon + 1}
	s.fast = make([]float64, horizon)
	s.slow = make([]float64, horizon)
	s.samples = make([]float64, horizon)
	s.day = make([]float64, season)
	s.daySeen = make([]int32, season)
	s.sumXX = make([]float64, horizon*spreadPacked)
	s.sumXY = make([]float64, horizon*spreadTerms)
	s.coefficients = make([]float64, horizon*spreadTerms)
	s.features = make([]float64, s.ringSize*horizon*spreadTerms)
	s.expected = make([]float64, s.ringSize*horizon)
	for h := range horizon {
		copy(s.coefficients[h*spreadTerms:], spreadStart[:])
	}
	return s
}

// dayAt is the horizon index whose errors are used for the daily profile.
func (s *errorScale) dayAt() int { return min(2, s.horizon-1) }

// learn adds the absolute error of the forecast for sample t. That forecast was made h+1 steps earlier,
// when the newest sample had the index origin.
func (s *errorScale) learn(t, origin, h int, absError float64) {
	if h == s.dayAt() {
		i := t % len(s.day)
		s.daySeen[i] = min(s.daySeen[i]+1, 1<<20)
		s.day[i] += max(spreadDay, 1/float64(s.daySeen[i])) * (absError - s.day[i])
	}

	meanRate := 1 / (s.samples[h] + 1)
	s.samples[h] = min(s.samples[h]+1, spreadMemory)
	s.fast[h] += max(spreadFast, meanRate) * (absError - s.fast[h])
	s.slow[h] += max(spreadSlow, meanRate) * (absError - s.slow[h])

	at := (origin%s.ringSize)*s.horizon + h
	expected := s.expected[at]
	if expected <= 0 {
		return
	}

	// Add the sample to the normal equations. Its target is the model's output plus the relative miss.
	const keep = 1 - 1.0/spreadMemory
	x := s.features[at*spreadTerms:][:spreadTerms]
	coefficients := s.coefficients[h*spreadTerms:][:spreadTerms]
	sumXY := s.sumXY[h*spreadTerms:][:spreadTerms]
	target := min(absError/expected, 5) - 1
	for j, xj := range x {
		target += coefficients[j] * xj
	}

	sumXX := s.sumXX[h*spreadPacked:][:spreadPacked]
	k := 0
	for j, xj := range x {
		for _, xm := range x[:j+1] {
			sumXX[k] = keep*sumXX[k] + xj*xm
			k++
		}
		sumXY[j] = keep*sumXY[j] + target*xj
	}
}

// refit fits one horizon, in rotation.
func (s *errorScale) refit() {
	h := s.nextHorizon
	s.nextHorizon = (s.nextHorizon + 1) % s.horizon
	if s.samples[h] < 20 {
		return
	}

	// Solve a copy of the normal equations, with a ridge that pulls the coefficients towards spreadStart.
	var a [spreadPacked]float64
	var b [spreadTerms]float64
	copy(a[:], s.sumXX[h*spreadPacked:])
	for j := range spreadTerms {
		a[j*(j+1)/2+j] += spreadRidge
		b[j] = s.sumXY[h*spreadTerms+j] + spreadRidge*spreadStart[j]
	}
	ridgeSolve(a[:], b[:], 0, 1e-12, s.cholesky[:], s.coefficients[h*spreadTerms:][:spreadTerms])
}

// expect returns the expected absolute error at horizon index h from origin t. center
// is the forecast, level the usual load, and apart the mean distance of the experts
// from center.
func (s *errorScale) expect(t, h int, center, level, apart float64) float64 {
	slow := s.slow[h]
	if s.samples[h] == 0 {
		slow = 0.1 * math.Abs(center) // nothing is known yet: assume 10 %
		// Prefer the error of the nearest shorter horizon that has samples.
		for i := h - 1; i >= 0; i-- {
			if s.samples[i] > 0 {
				slow = s.slow[i]
				break
			}
		}
	}
	if young := 1 - s.samples[h]/spreadYoung; young > 0 {
		slow = max(slow, young*0.8*math.Sqrt(math.Abs(center))) // at least the error of a random count
	}

	at := (t%s.ringSize)*s.horizon + h
	s.expected[at] = 0
	if slow <= 0 {
		return 0
	}

	// The model predicts the logarithm of a factor for the long-term error. eps avoids the logarithm of 0.
	eps := 0.05 * slow
	day := slow
	if i := (t + 1 + h) % len(s.day); s.daySeen[i] > 0 {
		day = s.day[i]
	}
	level = math.Abs(level) + eps
	x := s.features[at*spreadTerms:][:spreadTerms]
	x[0] = 1
	x[1] = math.Log((s.fast[h] + eps) / slow)
	x[2] = math.Log((math.Abs(center) + level*0.05) / level)
	x[3] = math.Log((apart + eps) / slow)
	x[4] = math.Log((day + eps) / slow)

	logFactor := 0.0
	for j, w := range s.coefficients[h*spreadTerms:][:spreadTerms] {
		logFactor += w * x[j]
	}
	e := slow * math.Exp(max(-spreadLimit, min(spreadLimit, logFactor)))
	s.expected[at] = e
	return e
}
