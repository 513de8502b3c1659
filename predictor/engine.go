package predictor

import (
	"slices"
	"time"

	"github.com/barrage-im/barrage/predictor/forecast"
	"github.com/barrage-im/barrage/predictor/habit"
	"github.com/barrage-im/barrage/protocol/format/schedule"
)

// levels of the published quantiles; the plan's level is added.
var levels = []float64{0.025, 0.05, 0.1, 0.25, 0.5, 0.75, 0.9, 0.95, 0.975, 0.99}

// An engine forecasts the demand of one region. It has no clock and does no I/O.
type engine struct {
	cfg         Config
	zone        *time.Location // nil: not configured
	levels      []float64
	model       *forecast.Forecaster
	forecast    forecast.Forecast
	hasForecast bool          // forecast is valid
	habits      *habit.Finder // finds the daily and weekly shows; nil before the first sample
	plan        planner
	accuracy    *accuracy
	rows        []float64 // reused buffer for the scheduled load of the next steps

	// powerless means that asking for more pods would not bring any, because the load is not published or is at a limit.
	powerless bool
}

func newEngine(cfg Config) (*engine, error) {
	e := &engine{cfg: cfg, levels: slices.Clone(levels)}
	if at, there := slices.BinarySearch(e.levels, cfg.Plan.Quantile); !there {
		e.levels = slices.Insert(e.levels, at, cfg.Plan.Quantile)
	}
	level, _ := slices.BinarySearch(e.levels, cfg.Plan.Quantile)
	e.accuracy = newAccuracy(cfg.horizon(), e.levels, int(day/cfg.Step))

	var err error
	if e.zone, err = cfg.zone(); err != nil {
		return nil, err
	}
	if e.plan, err = newPlanner(cfg, &e.forecast, &e.hasForecast, level); err != nil {
		return nil, err
	}
	e.model, err = e.newForecaster()
	return e, err
}

// newForecaster returns a forecaster without any samples.
func (e *engine) newForecaster() (*forecast.Forecaster, error) {
	cfg, err := e.cfg.forecaster(e.levels)
	if err != nil {
		return nil, err
	}
	return forecast.New(cfg)
}

// fit learns a whole history from the beginning.
func (e *engine) fit(h *history, s *schedule.Schedule) error {
	f, err := e.newForecaster()
	if err != nil {
		return err
	}

	e.model = f
	e.hasForecast = false
	e.habits = habit.New(h.begin(), e.zone, h.step, e.cfg.Plan.Lead)
	e.habits.Add(h.load...)
	if from := h.first(); from < len(h.load) {
		var scheduledLoad []float64
		if e.cfg.inputs() > 0 {
			scheduledLoad = s.AppendRows(slices.Clone(h.scheduled[from:]), h.next, h.step, e.cfg.horizon())
		}
		e.model.Fit(h.load[from:], scheduledLoad)
		e.plan.Fit(h.load[from:])
	}
	e.hasForecast = e.model.Forecast(&e.forecast) == nil
	return nil
}

// step adds the sample of a step; NaN means missing.
func (e *engine) step(y float64, at time.Time, s *schedule.Schedule) {
	var scheduledLoad []float64
	if e.cfg.inputs() > 0 {
		e.rows = s.AppendRows(e.rows[:0], at, e.cfg.Step, e.cfg.horizon()+1)
		scheduledLoad = e.rows
	}

	if e.habits == nil {
		e.habits = habit.New(at, e.zone, e.cfg.Step, e.cfg.Plan.Lead)
	}
	e.habits.Add(y)
	e.plan.Step(y)

	e.model.Update(y, scheduledLoad)
	e.hasForecast = e.model.Forecast(&e.forecast) == nil
	if e.hasForecast {
		e.accuracy.step(y, &e.forecast)
	} else {
		e.accuracy.step(y, nil)
	}
}

// want adds the load of a tick, and returns the load for which capacity is needed: see planner.
func (e *engine) want(load, announced float64) float64 {
	if e.habits != nil && !e.cfg.Forecast.IgnoreShows {
		announced = max(announced, e.habits.Expected())
	}
	return e.plan.Want(load, announced, e.powerless)
}
