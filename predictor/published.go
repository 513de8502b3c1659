package predictor

import (
	"math"
	"time"

	"github.com/barrage-im/barrage/predictor/signal"
)

// A wantedLoad is the load that an autoscaler should get at one time, with its parts.
type wantedLoad struct {
	load      float64
	fresh     float64 // share of the forecast that still counts at its age
	announced float64 // the load of announced events and failovers, which is a floor for the forecast
	capped    float64 // by how much plan.max has lowered the load
}

// wantedLoad combines the forecast, the announced events and plan.max. The announced load is computed in each call,
// not once per tick, so it also applies while the history is being read or the source of the load hangs.
func (s *service) wantedLoad() (wanted wantedLoad) {
	s.mu.Lock()
	newest := s.newest
	clockOffset := s.clockOffset
	loadFactor := s.loadFactor
	s.mu.Unlock()

	now := steadyNow()
	// Announcements count connections. Scale them by the CPU cost of a connection, and by what a pod can really carry.
	wanted.announced = s.feed.failover.addTo(s.calendar.schedule().Peak(now.Add(clockOffset), s.cfg.Plan.Lead)) * s.cost.weight() * loadFactor
	wanted.load, wanted.fresh = s.cfg.Ageing.Value(newest, now)

	if limit := s.cfg.Plan.Max; limit > 0 {
		wanted.capped = max(wanted.load, wanted.announced, limit) - limit
		wanted.load = min(wanted.load, limit*wanted.fresh) // an ageing forecast fades from the limit, not from its uncapped value
		wanted.load = max(wanted.load, min(wanted.announced, limit))
		return wanted
	}
	wanted.load = max(wanted.load, wanted.announced)
	return wanted
}

// published returns the load that autoscalers get.
func (s *service) published() float64 {
	if s.cfg.Mode != Publish {
		return 0
	}
	return max(s.wantedLoad().load, s.floor())
}

// reportCapped logs when plan.max begins and ceases to lower the load.
func (s *service) reportCapped() {
	wanted := s.wantedLoad()
	switch isCapped := wanted.capped > 0; {
	case isCapped == s.cappedByMax:
		return
	case isCapped:
		s.log.Warn("the wanted load is above plan.max, so too few pods may be started", "wanted", s.cfg.Plan.Max+wanted.capped, "announced", wanted.announced, "max", s.cfg.Plan.Max)
	default:
		s.log.Info("the wanted load is within plan.max again")
	}
	s.cappedByMax = !s.cappedByMax
}

// current returns the load of the newest sample. known is true while that sample is
// fresh.
func (s *service) current() (load float64, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.load, !s.isLowerBound && !s.newest.At.IsZero() && steadyNow().Sub(s.newest.At) < s.cfg.Ageing.Fresh
}

// age returns the age of the newest sample, in seconds.
func (s *service) age() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest.At.IsZero() {
		return math.Inf(1)
	}
	return steadyNow().Sub(s.newest.At).Seconds()
}

// publish updates the load for autoscalers after a sample. If the sample is missing, the
// load is not lowered; it only ages.
func (s *service) publish(at time.Time, y float64) {
	s.engine.powerless = s.cfg.Mode != Publish || s.cappedByMax || s.limited()
	want := s.engine.want(y, s.calendar.schedule().Peak(at, s.cfg.Plan.Lead)*s.cost.weight())

	s.mu.Lock()
	defer s.mu.Unlock()
	now := steadyNow()
	if s.partial.retaining(now) {
		previous, _ := s.cfg.Ageing.Value(s.newest, now)
		want = max(want, previous)
	}

	// at is by the source's clock, but forecasts age by the clock of steadyNow.
	f := signal.Forecast{Load: want, At: at.Add(-s.clockOffset)}
	if math.IsNaN(y) {
		f = signal.Forecast{Load: max(want, s.newest.Load), At: s.newest.At}
	}
	if err := f.Check(); err != nil {
		s.log.Error("ignored an invalid forecast", "error", err)
		return
	}

	s.newest = f
	if !math.IsNaN(y) {
		s.load = s.connections
		s.isLowerBound = s.partial.lacksBaseline(now)
	}
}
