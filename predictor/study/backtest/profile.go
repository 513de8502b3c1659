package backtest

import (
	"slices"

	"github.com/barrage-im/barrage/predictor/arima"
)

const (
	profileCycles = 4  // number of past seasons in the profile
	profileWidth  = 15 // neighbouring slots over which a long profile is smoothed
)

// SeasonallyAdjusted subtracts the usual course of a season, forecasts the rest with
// ARIMA, and adds the course again. This kind of method (R's stlm) is the best single one
// on most load traces. The course has the median of each slot over the last seasons,
// smoothed.
func SeasonallyAdjusted(name string, season int) Method {
	return &adjusted{name: name, season: season}
}

type adjusted struct {
	past

	name string

	season int       // length in samples; a slot is a position within it
	age    int       // forecasts since the last fit
	course []float64 // usual load in each slot, as of the last fit
	from   int       // index of the sample that corresponds to course[0]
	model  *arima.Model
	known  int // number of samples that the model has received
}

func (m *adjusted) Name() string { return m.name }

func (m *adjusted) Forecast(f *Forecast) error {
	if m.model == nil || m.age == reorderEvery {
		if err := m.fit(); err != nil {
			return err
		}
		m.age = 0
	}

	for ; m.known < len(m.y); m.known++ {
		m.model.Update(m.y[m.known] - m.usual(m.known))
	}
	m.age++

	mean, sd := m.model.Forecast(len(f.Point))
	for h := range f.Point {
		setNormalForecast(f, h, mean[h]+m.usual(len(m.y)+h), sd[h])
	}
	return nil
}

func (m *adjusted) usual(t int) float64 { return m.course[(t-m.from)%m.season] }

// fit computes the course and the model from the known samples.
func (m *adjusted) fit() error {
	n := len(m.y)
	cycles := min(profileCycles, len(m.y)/m.season)
	m.from = n - cycles*m.season
	if cycles == 0 { // less than one season is known
		m.course = make([]float64, m.season)
		m.from = 0
	} else {
		m.course = course(m.y[m.from:], m.season)
	}

	begin := max(m.from, n-window)
	rest := make([]float64, 0, n-begin)
	for t := begin; t < n; t++ {
		rest = append(rest, m.y[t]-m.usual(t))
	}
	model, err := arima.Auto(rest, arima.Options{})
	m.model = model
	m.known = n
	return err
}

// course returns the median of each slot over whole seasons, smoothed over its
// neighbours. The first and the last slot are neighbours.
func course(y []float64, season int) []float64 {
	raw := make([]float64, season)
	slot := make([]float64, 0, len(y)/season)
	for i := range raw {
		slot = slot[:0]
		for t := i; t < len(y); t += season {
			slot = append(slot, y[t])
		}
		slices.Sort(slot)
		raw[i] = (slot[len(slot)/2] + slot[(len(slot)-1)/2]) / 2
	}

	// Smooth over at most 1/48 of the season on each side, which is half an hour for a day.
	half := min(profileWidth, season/48)
	out := make([]float64, season)
	for i := range out {
		for d := -half; d <= half; d++ {
			out[i] += raw[(i+d+season)%season] / float64(2*half+1)
		}
	}
	return out
}
