package capacity

import "math"

// A model forecasts the maximum load in one window of future ticks, and the size of that forecast's error.
// It works relative to the level, which is the recent mean load: 0.2 means a maximum 20 % above the level.
type model struct {
	window window

	// These have one entry for each phase, which is the position of a tick within a step.
	slow       []rls     // regression of the maximum, with a long memory
	quick      []rls     // regression of the maximum, with a short memory
	size       []rls     // regression of the logarithm of the absolute error
	errors     []counts  // histogram of the errors
	usualError []float64 // running absolute error

	pool          counts       // errors of all phases
	loss          [2]float64   // of the slow and the quick regression
	recentError   float64      // running error, relative to the usual one
	longTermError float64      // like recentError, over ten times as many ticks
	pending       []prediction // ring of unfinished forecasts, by tick
	latest        prediction
}

// prediction is a forecast whose window has not ended yet.
type prediction struct {
	inputs      [terms]float64
	sizeInputs  [sizeTerms]float64
	level       float64
	mean        float64 // forecast of maximum / level - 1
	slow, quick float64
	errorSize   float64
	phase       int
	valid       bool
}

func newModel(w window, phases int) *model {
	m := &model{window: w, pending: make([]prediction, w.to+2), recentError: 0.1, longTermError: 0.1}
	for range phases {
		m.slow = append(m.slow, newRLS(terms))
		m.quick = append(m.quick, newRLS(terms))
		m.size = append(m.size, newRLS(sizeTerms))
		m.errors = append(m.errors, counts{})
		m.usualError = append(m.usualError, 0.1)
	}
	return m
}

// learn learns from the forecast whose window ended with the newest tick.
func (m *model) learn(f *forecaster) {
	// Adding a multiple of the ring's length keeps the index from becoming negative.
	predicted := &m.pending[(f.n-1-m.window.to+len(m.pending)*ringTicks)%len(m.pending)]
	if !predicted.valid {
		return
	}
	predicted.valid = false

	highest := 0.0
	for d := m.window.from; d <= m.window.to; d++ {
		highest = max(highest, f.at(m.window.to-d+1))
	}
	// y is the actual maximum relative to the level, e the error, and z the error in expected errors.
	y := highest/predicted.level - 1
	e := y - predicted.mean
	z := e / predicted.errorSize
	m.errors[predicted.phase].add(z, keepErrors)
	m.pool.add(z, keepErrors)

	// Forecasts that were expected to be precise count more, and outliers less.
	weight := min(1e-2/(predicted.errorSize*predicted.errorSize), 1e3)
	if a := math.Abs(z); a > huber {
		weight *= huber / a
	}
	m.slow[predicted.phase].update(predicted.inputs[:], y, weight, keepSlow)
	m.quick[predicted.phase].update(predicted.inputs[:], y, weight, keepQuick)
	for i, v := range [2]float64{predicted.slow, predicted.quick} {
		m.loss[i] = keepLoss*m.loss[i] + min(math.Abs(y-v)/predicted.errorSize, 5)
	}

	// Learn the size of the errors.
	// The small constants avoid the logarithm of 0 and a division by 0.
	m.size[predicted.phase].update(predicted.sizeInputs[:], math.Log(math.Abs(e)+1e-3), 1, keepSize)
	usual := &m.usualError[predicted.phase]
	*usual += 0.003 * (math.Abs(e) - *usual)
	relative := math.Abs(e) / (*usual + 1e-4)
	m.recentError += 0.05 * (relative - m.recentError)
	m.longTermError += 0.005 * (relative - m.longTermError)
}

// forecast makes a forecast at the newest tick.
func (m *model) forecast(f *forecaster) {
	predicted := &m.pending[f.n%len(m.pending)]
	predicted.inputs = f.sharedInputs
	m.addSeasonInputs(f, predicted)

	predicted.phase = f.n % f.perStep * f.phases / f.perStep
	predicted.level = f.level
	predicted.slow = max(-1, m.slow[predicted.phase].predict(predicted.inputs[:]))
	predicted.quick = max(-1, m.quick[predicted.phase].predict(predicted.inputs[:]))
	// The regression with the lower recent loss gets the larger share.
	share := 1 / (1 + math.Exp(mixRate*(m.loss[1]-m.loss[0])))
	predicted.mean = share*predicted.quick + (1-share)*predicted.slow

	// Predict the size of the error from the level, the recent errors and the recent moves.
	sizeInputs := &predicted.sizeInputs
	sizeInputs[0] = 1
	sizeInputs[1] = math.Log(predicted.level+1e-9) * 0.1
	sizeInputs[2] = math.Log(m.recentError + 0.05)
	sizeInputs[3] = math.Log(m.longTermError + 0.05)
	// inputs[1] is the newest tick, and inputs[9] the mean of 17 to 24 ticks ago.
	sizeInputs[4] = math.Log(math.Abs(predicted.inputs[1]-predicted.inputs[9]) + 0.01)
	moves := 0.0
	for i := 1; i <= 24; i++ {
		moves += math.Abs(f.at(i)-f.at(i+4)) / f.level
	}
	sizeInputs[5] = math.Log(moves/24 + 0.005)
	// jumps has the size of an unusual rise and of an unusual fall; 0 if there is none.
	sizeInputs[6], sizeInputs[7] = f.jumps[0], f.jumps[1]

	predicted.errorSize = min(max(math.Exp(m.size[predicted.phase].predict(sizeInputs[:]))*1.5, 0.01), 3)
	predicted.valid = true
	m.latest = *predicted
}

// addSeasonInputs adds how the load changed between the same times in earlier seasons, from
// now to the middle of the window: on the last day and in the last week, and on
// average over seven days and three weeks.
func (m *model) addSeasonInputs(f *forecaster, predicted *prediction) {
	day, week := 0, 0
	if len(f.seasons) > 0 {
		day = f.seasons[0]
	}
	if len(f.seasons) > 1 {
		week = f.seasons[1]
	}

	middle := f.n + (m.window.from+m.window.to)/2
	for i, c := range [4]struct{ season, times int }{{day, 1}, {week, 1}, {day, 7}, {week, 3}} {
		var sumAtStart, sumAtMiddle, n float64
		for k := 1; k <= c.times && c.season > 0; k++ {
			atStart, ok1 := f.before(f.n-smoothOver, k*c.season)
			atMiddle, ok2 := f.before(middle, k*c.season)
			if ok1 && ok2 {
				sumAtStart += atStart
				sumAtMiddle += atMiddle
				n++
			}
		}

		// Each comparison has two inputs. They come after the constant and the recent loads (lags).
		x := predicted.inputs[1+len(lags)+2*i:][:2]
		x[0], x[1] = 0, 0
		if n > 0 {
			x[0] = min(5, sumAtMiddle/n/f.level) - 1
			x[1] = min(5, sumAtStart/n/f.level) - 1
		}
	}
}

// tail fills in the distribution of the maximum in the window. It returns false while
// too little is known.
func (m *model) tail(t *tail) bool {
	predicted := &m.latest
	if m.pool.total == 0 || predicted.level == 0 {
		return false
	}
	t.mean = (1 + predicted.mean) * predicted.level
	t.scale = predicted.errorSize * predicted.level
	t.fill(&m.errors[predicted.phase], &m.pool)
	return true
}
