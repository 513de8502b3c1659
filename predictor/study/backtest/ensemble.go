package backtest

import (
	"github.com/barrage-im/barrage/predictor/emdarima"
	"github.com/barrage-im/barrage/predictor/forecast"
)

// forecasterMethod adapts a forecast.Forecaster to Method.
type forecasterMethod struct {
	name    string
	f       *forecast.Forecaster
	known   []float64 // from the next sample on
	horizon int
	started bool
	result  forecast.Forecast
}

// Ensemble is Barrage's own forecaster (package forecast) with the service's settings,
// for a series with these seasons. known is the announced load of each sample, and of the
// horizon after the last one; nil if there is no schedule.
func Ensemble(horizon int, seasons []int, known []float64) (Method, error) {
	return newForecasterMethod("barrage", horizon, seasons, known, true, false)
}

// EnsembleWithoutEMD is Ensemble without the forecasts of package emdarima.
func EnsembleWithoutEMD(horizon int, seasons []int, known []float64) (Method, error) {
	return newForecasterMethod("barrage without emd-arima", horizon, seasons, known, false, false)
}

// EMDARIMA uses only package emdarima, like the service with forecast.method emd-arima.
func EMDARIMA(horizon int, seasons []int, known []float64) (Method, error) {
	return newForecasterMethod("emd-arima", horizon, seasons, known, true, true)
}

func newForecasterMethod(name string, horizon int, seasons []int, known []float64, emd, alone bool) (Method, error) {
	cfg := forecast.Config{Horizon: horizon, Quantiles: Levels(), Seasons: seasons, Alone: alone}
	if known != nil {
		cfg.Inputs = 1
	}

	if emd {
		day := 0
		if len(seasons) > 0 {
			day = seasons[0]
		}
		e, err := emdarima.New(horizon, day)
		if err != nil {
			return nil, err
		}
		cfg.External = e
	}

	f, err := forecast.New(cfg)
	if err != nil {
		return nil, err
	}
	return &forecasterMethod{name: name, f: f, known: known, horizon: horizon}, nil
}

func (m *forecasterMethod) Name() string { return m.name }

func (m *forecasterMethod) Observe(y []float64) {
	if !m.started {
		m.started = true
		m.f.Fit(y, m.next(len(y)))
		return
	}
	for _, v := range y {
		m.f.Update(v, m.next(1))
	}
}

// next returns the announced load of the next n samples, and of the horizon after them.
func (m *forecasterMethod) next(n int) (rows []float64) {
	if m.known != nil {
		rows = m.known[:n+m.horizon]
		m.known = m.known[n:]
	}
	return rows
}

func (m *forecasterMethod) Forecast(f *Forecast) error {
	if err := m.f.Forecast(&m.result); err != nil {
		return err
	}
	copy(f.Point, m.result.Point)
	for h := range f.Quantiles {
		copy(f.Quantiles[h], m.result.Quantiles[h])
	}
	return nil
}
