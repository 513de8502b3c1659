package predictor

import (
	"time"

	"gonum.org/v1/gonum/stat"
)

// A Replay makes the service's decisions for a recorded load, without a clock or I/O. The sample of a step is the
// mean of its readings.
type Replay struct {
	engine *engine
	at     time.Time // when the current step began
	ticks  []float64 // the readings of the current step so far
}

// NewReplay learns from the steps of a history that begins at start.
func NewReplay(cfg Config, start time.Time, steps []float64) (*Replay, error) {
	e, err := newEngine(cfg)
	if err != nil {
		return nil, err
	}
	end := start.Add(time.Duration(len(steps)) * cfg.Step)
	return &Replay{engine: e, at: end}, e.fit(&history{step: cfg.Step, next: end, load: steps}, nil)
}

// Tick adds the next reading, and returns the load for which capacity is needed. ready is the number of pods that serve.
func (r *Replay) Tick(load float64, ready int) float64 {
	cfg := &r.engine.cfg
	r.ticks = append(r.ticks, load)
	if len(r.ticks) == int(cfg.Step/cfg.Tick) {
		r.engine.step(stat.Mean(r.ticks, nil), r.at, nil)
		r.at = r.at.Add(cfg.Step)
		r.ticks = r.ticks[:0]
	}

	r.engine.plan.SetFleet(cfg.Plan.PerPod, ready)
	const announcedLoad = 0 // a replay has no events
	return r.engine.want(load, announcedLoad)
}
