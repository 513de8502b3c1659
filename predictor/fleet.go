package predictor

import (
	"context"
	"math"
	"time"

	"github.com/barrage-im/barrage/predictor/capacity"
	"github.com/barrage-im/barrage/predictor/demand"
	"github.com/barrage-im/barrage/predictor/series"
)

// A fleet reads the state of the edges: how many serve, and whether one of them is
// overloaded. From that it learns the load per pod.
type fleet struct {
	ready, overloaded demand.Source // overloaded is nil if the load per pod is not learnt
	perPod            *capacity.PerPod
}

// maxRecall is how much history is used, because the load per pod changes over time.
const maxRecall = week

// openFleet returns nil if there is nothing to query.
func openFleet(cfg Config) (*fleet, error) {
	if cfg.Demand.Prometheus == "" || cfg.Plan.PerPod == 0 || cfg.Plan.Ready == "" {
		return nil, nil
	}

	open := func(query string) (demand.Source, error) {
		c := cfg.Demand
		c.Query = query
		c.Complete = ""
		return demand.Open(c)
	}

	f := &fleet{}
	var err error
	if f.perPod, err = capacity.NewPerPod(cfg.Plan.PerPod); err != nil {
		return nil, err
	}
	if f.ready, err = open(cfg.Plan.Ready); err != nil {
		return nil, err
	}

	if cfg.Plan.Overloaded == "" {
		return f, nil
	}
	if f.overloaded, err = open(cfg.Plan.Overloaded); err != nil {
		f.ready.Close()
		return nil, err
	}
	return f, nil
}

func (f *fleet) Close() {
	if f == nil {
		return
	}
	f.ready.Close()
	if f.overloaded != nil {
		f.overloaded.Close()
	}
}

// observe learns from the current state. load is the demand at that time; nothing is learnt
// unless it is complete. ready is the number of pods that serve; 0 if it is not known.
func (f *fleet) observe(ctx context.Context, at time.Time, load float64, complete bool) (ready int, err error) {
	pods, err := f.ready.Now(ctx, at)
	if err != nil {
		return 0, err
	}
	if f.overloaded == nil || !complete {
		return podCount(pods), nil
	}

	over, err := f.overloaded.Now(ctx, at)
	if err != nil {
		return 0, err
	}
	ready = podCount(pods)
	f.perPod.Observe(load, ready, over >= 1)
	return ready, nil
}

// learnFromHistory learns from the history, as far as all values are known.
func (f *fleet) learnFromHistory(ctx context.Context, h *history) (steps int, err error) {
	n := min(len(h.load), int(maxRecall/h.step))
	if n == 0 {
		return 0, nil
	}

	from := h.next.Add(-time.Duration(n) * h.step)
	end := h.next.Add(-h.step)
	read := func(s demand.Source) ([]float64, error) {
		points, err := s.History(ctx, from, end, h.step)
		if err != nil {
			return nil, err
		}
		values, _ := series.Grid(points, from, h.step, n)
		return values, nil
	}

	pods, err := read(f.ready)
	if err != nil {
		return 0, err
	}
	over, err := read(f.overloaded)
	if err != nil {
		return 0, err
	}

	before := f.perPod.Samples()
	for i, y := range h.load[len(h.load)-n:] {
		if !math.IsNaN(over[i]) {
			f.perPod.Observe(y, podCount(pods[i]), over[i] >= 1)
		}
	}
	return f.perPod.Samples() - before, nil
}

// podCount converts a value to a number of pods; 0 if it is invalid.
func podCount(v float64) int {
	if !(v >= 1 && v <= maxPods) {
		return 0
	}
	return int(v)
}
