package forecast

// An expert is one forecasting method of the ensemble. It reads and forecasts the load in the scale of its view:
// unchanged, as a root, or as a logarithm.
type expert struct {
	name string
	view *view
	reg  *regression // nil: point makes the forecast
	// point writes forecasts from the newest sample. It returns false if it does not
	// have enough samples yet.
	point func(dst []float64) bool
}

// build makes the views and experts for a configuration.
func (f *Forecaster) build() {
	seasons := f.cfg.Seasons
	h := f.cfg.Horizon
	rawView := newView(raw, seasons, h)
	rootView := newView(root, seasons, h)
	logView := newView(logs, seasons, h)
	f.views = []*view{rawView, rootView, logView} // indexed by scale
	rootView.addSmoothers(h)

	reg := func(name string, v *view, o regressionOptions) {
		r := newRegression(v, f.known, h, o)
		f.experts = append(f.experts, expert{name: name, view: v, reg: r})
		f.regressions = append(f.regressions, r)
	}
	point := func(name string, v *view, p func(dst []float64) bool) {
		f.experts = append(f.experts, expert{name: name, view: v, point: p})
	}

	// levels selects running averages of a view by index, and profiles selects its seasonal averages:
	// 0 and 1 are the slow and the quick profile of the day, 2 and 3 those of the week.
	levels := []int{1, 2, 3}
	if n := len(seasons); n > 0 {
		logView.addSmoothers(h)
		day, week := seasons[0], 0
		thin := min(4, max(1, day/96)) // with short steps, learn from only every 2nd to 4th sample
		start := day + 10              // samples that must exist before a regression learns
		profiles := []int{0, 1}
		if n == 2 {
			week = seasons[1]
			start += week
			profiles = []int{0, 1, 2, 3}
		}

		reg("season", rootView, regressionOptions{lags: 3, levels: levels, seasons: n, weekAndDay: n == 2, profiles: profiles, smooth: true, memory: 4000, ridge: 0.3, start: start, thin: thin})
		reg("season-log", logView, regressionOptions{lags: 3, levels: levels, seasons: n, weekAndDay: n == 2, profiles: profiles[n-1 : n+1], smooth: true, memory: 1500, ridge: 0.3, start: start, thin: thin})
		// The next two experts have separate coefficients for up to six parts of the day.
		parts := max(1, min(day/8, 6))
		reg("parts", rootView, regressionOptions{lags: 3, seasons: n, weekAndDay: n == 2, profiles: profiles, smooth: true, memory: 6000, ridge: 0.3, start: start, thin: thin, parts: parts})
		reg("parts-raw", rawView, regressionOptions{lags: 3, seasons: n, weekAndDay: n == 2, profiles: profiles, memory: 6000, ridge: 0.3, start: start, thin: thin, parts: parts})
		if n == 2 {
			reg("day-log", logView, regressionOptions{lags: 3, levels: levels, seasons: 1, smooth: true, memory: 3000, ridge: 0.3, start: day + 10, thin: thin})
		}

		// These experts repeat the load of a day or a week ago.
		for i, name := range []string{"naive-day", "naive-week"}[:n] {
			m := seasons[i]
			point(name, rootView, func(dst []float64) bool {
				if rootView.n < m {
					return false
				}
				for j := range dst {
					dst[j] = rootView.at(rootView.earlier(rootView.n+j, m))
				}
				return true
			})
		}
		for i, name := range []string{"smooth-slow", "smooth-quick", "smooth-season"} {
			point(name, rootView, func(dst []float64) bool {
				copy(dst, rootView.ahead[i])
				return rootView.n >= day
			})
		}
	}

	// The remaining experts need no season.
	reg("recent", rootView, regressionOptions{lags: 5, levels: []int{1, 2, 3, 4}, memory: 1500, ridge: 1})
	if f.known.perStep > 0 {
		reg("known", rootView, regressionOptions{lags: 3, levels: levels, inputs: true, memory: 6000, ridge: 1})
		reg("known-raw", rawView, regressionOptions{lags: 3, levels: levels, inputs: true, memory: 6000, ridge: 1})
	}

	point("naive", rootView, func(dst []float64) bool { fill(dst, rootView.at(rootView.n-1)); return true })
	for i, name := range []string{"level-2", "level-4", "level-10"} {
		point(name, rootView, func(dst []float64) bool { fill(dst, rootView.levels[i]); return rootView.n >= 3 })
	}
	point("regime", rootView, func(dst []float64) bool { fill(dst, rootView.regimeMean); return rootView.regimeSamples >= 5 })
}

func fill(dst []float64, v float64) {
	for i := range dst {
		dst[i] = v
	}
}
