package predictor

import (
	"context"
	"slices"
	"time"

	"github.com/barrage-im/barrage/predictor/demand"
	"github.com/barrage-im/barrage/predictor/series"
)

// partialRetention is how long a load is retained while edges are missing from the readings. By then the clients of a dead
// edge have reconnected, and are counted by the others.
const partialRetention = 5 * time.Minute

// partialReadings tracks a run of consecutive readings from which some edges are missing. Each is only a lower bound,
// so the load is assumed to be the highest one within partialRetention. The zero value means that the
// newest reading was complete.
type partialReadings struct {
	count  int            // consecutive partial readings
	since  time.Time      // time of the first of them
	seeded bool           // the load was known when the run began
	recent []series.Point // within partialRetention
}

// add adds a lower bound, and returns the load to assume. previous is the load before it, if known.
func (p *partialReadings) add(now time.Time, bound, previous float64, known bool) float64 {
	if p.count == 0 {
		p.since = now
		p.seeded = known
		if known {
			bound = max(bound, previous)
		}
	}

	p.count++
	p.recent = slices.DeleteFunc(p.recent, func(r series.Point) bool { return now.Sub(r.At) >= partialRetention })
	p.recent = append(p.recent, series.Point{At: now, Value: bound})
	for _, r := range p.recent {
		bound = max(bound, r.Value)
	}
	return bound
}

// retaining reports whether a run of partial readings began less than partialRetention ago. If so, the load
// must not be lowered.
func (p *partialReadings) retaining(now time.Time) bool {
	return p.count > 0 && now.Sub(p.since) < partialRetention
}

// lacksBaseline reports whether there is no earlier load to retain, so that the bound may be far too low.
func (p *partialReadings) lacksBaseline(now time.Time) bool { return p.retaining(now) && !p.seeded }

// readLoad reads the demand. For a partial reading, it returns the load to assume and no error.
func (s *service) readLoad(ctx context.Context, at time.Time) (float64, error) {
	y, err := s.source.Now(ctx, at)
	if err == nil && s.partial.count > 0 {
		s.log.Info("all edges can be read again")
		s.partial = partialReadings{}
	}

	bound, ok := demand.LowerBound(err)
	if !ok {
		return y, err
	}

	previous, known := s.current()
	y = s.partial.add(steadyNow(), bound, previous, known)
	s.m.errors.WithLabelValues(string(demand.Partial)).Inc()
	if n := s.partial.count; n&(n-1) == 0 { // log only the 1st, 2nd, 4th, 8th … reading
		s.log.Warn("some edges cannot be read; using the load of the others as a lower bound", "readings", n, "error", err)
	}
	return y, nil
}
