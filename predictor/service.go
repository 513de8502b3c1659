package predictor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/predictor/demand"
	"github.com/barrage-im/barrage/predictor/series"
	"github.com/barrage-im/barrage/predictor/signal"
)

// A service reads the demand in each tick, and keeps the load for autoscalers up to
// date. Only Run changes it; published, wantedLoad and age are safe for concurrent use.
type service struct {
	// Set before Run starts, never changed.
	cfg    Config
	source demand.Source
	fleet  *fleet // nil: Prometheus is not queried for the pods
	log    *slog.Logger
	m      *metrics

	cpu      *cpuLoad
	cost     *connectionCost
	archive  *archive
	calendar *calendar
	feed     *feed
	seed     seed

	report  report
	floor   func() float64 // the load that the leader has shared
	limited func() bool    // whether the autoscaler does not allow the planned edges

	onReady func() // called once the history is learnt, and the load has been requested

	// Owned by Run.
	clockKnown    bool // the source has reported its time
	stateDeferred bool // the stored history is not used yet, because it seems to be from the future
	engine        *engine
	history       *history
	partial       partialReadings
	dueStep       time.Time // the next step that needs a sample
	gapFrom       time.Time // first step that was not read, but may be read later; zero: none
	refillAt      time.Time // do not try to read the steps from gapFrom on before this time
	connections   float64   // the newest reading, without CPU time
	serving       int       // edges; 0: not known
	failures      int       // failed readings in a row
	retryAt       time.Time // do not read the demand before this time
	fleetFailures int       // failed readings of the fleet in a row
	storeAt       time.Time // when the state is stored next
	learnt        bool      // the history has been fitted
	cappedByMax   bool      // plan.max lowers the load

	mu           sync.Mutex      // guards the fields below
	newest       signal.Forecast // newest forecast for autoscalers; At is by the clock of steadyNow
	load         float64         // connections of its sample
	isLowerBound bool            // load is only a lower bound, which could make an autoscaler scale down
	clockOffset  time.Duration   // the wall-clock time minus the time of steadyNow; Run may read it without mu
	loadFactor   float64         // configured load per pod / learnt load per pod
}

// sourceID identifies the source of a stored history.
func (s *service) sourceID() string { return s.cfg.Region + " " + s.source.String() }

func newService(cfg Config, source demand.Source, leads func() bool, log *slog.Logger, reg prometheus.Registerer) (*service, error) {
	s := &service{cfg: cfg, source: source, log: log, loadFactor: 1, onReady: func() {}}
	s.floor = func() float64 { return 0 }
	s.limited = func() bool { return false }
	s.cost = &connectionCost{cores: cfg.CPU.PerPod, connections: cfg.Plan.PerPod, tick: cfg.Tick}
	s.calendar = &calendar{path: cfg.Events, region: cfg.Region, share: cfg.EventsShare}
	s.feed = &feed{cfg: cfg, calendar: s.calendar, log: log}
	s.history = &history{step: cfg.Step, limit: cfg.length()}

	var err error
	if s.seed, err = readSeed(cfg.Seed, log); err != nil {
		return nil, err
	}
	if s.engine, err = newEngine(cfg); err != nil {
		return nil, err
	}
	if s.m, err = newMetrics(reg, s, leads); err != nil {
		return nil, err
	}
	if s.cpu, err = openCPU(cfg, source, s.cost, log, s.m); err != nil {
		return nil, fmt.Errorf("cpu: %w", err)
	}

	s.restoreCost()
	s.feed.m = s.m
	s.feed.restore()
	s.readEvents() // before the first autoscaler's request
	return s, nil
}

// Run reads the demand in every tick until ctx ends, then stores the state.
func (s *service) Run(ctx context.Context) error {
	var feeding sync.WaitGroup
	defer feeding.Wait()
	feeding.Go(func() { s.feed.Run(ctx) })

	s.fetchTime(ctx)
	// followClock returns true if it has already loaded the history.
	if !s.followClock(ctx) {
		s.open(ctx, s.now())
	}
	if _, known := s.current(); !known {
		s.tick(ctx, s.now().Truncate(s.cfg.Tick))
	}
	s.onReady()

	for {
		s.report.update(s.history, s.engine)
		now := s.now()
		next := now.Truncate(s.cfg.Tick).Add(s.cfg.Tick)
		wait := time.NewTimer(next.Sub(now))
		select {
		case <-ctx.Done():
			wait.Stop()
			s.store(context.WithoutCancel(ctx), s.now())
			return nil
		case <-wait.C:
			s.tick(ctx, next)
			s.reportCapped()
		}
	}
}

// open loads the stored history, and reads the missing part from the source.
func (s *service) open(ctx context.Context, now time.Time) {
	s.continueFrom(ctx, now, s.loadStored(s.dueAt(now)))
}

// dueAt returns the first step after a time. The sample of the step before may already exist.
func (s *service) dueAt(now time.Time) time.Time { return now.Truncate(s.cfg.Step).Add(s.cfg.Step) }

// continueFrom takes over a history, which may be nil, and reads the missing part up to now.
func (s *service) continueFrom(ctx context.Context, now time.Time, h *history) {
	s.dueStep = s.dueAt(now)
	begin := s.dueStep.Add(-time.Duration(s.cfg.length()) * s.cfg.Step)
	s.gapFrom = begin
	s.refillAt = time.Time{}
	s.retryAt = time.Time{}
	s.learnt = false

	if h != nil {
		h.truncateAt(s.dueStep)
	}
	if h != nil && len(h.load) > 0 && h.next.After(begin) {
		s.history.load = h.load
		s.history.scheduled = h.scheduled
		s.history.next = h.next
		s.gapFrom = h.next
	} else {
		s.history.load = nil
		s.history.scheduled = nil
		s.history.next = begin
	}

	s.skip(s.dueStep)
	s.archive.sync(ctx, s.history, false)
	s.seed.fill(s.history, s.log)
	s.refill(ctx, now)
	s.learnPastLoadPerPod(ctx)
	s.storeAt = now.Add(s.cfg.StateEvery)
}

// skip adds missing steps up to a time.
func (s *service) skip(until time.Time) {
	for s.history.next.Before(until) {
		s.history.add(math.NaN(), s.scheduledInputs())
	}
}

// scheduledInputs returns the scheduled load of the history's next step.
func (s *service) scheduledInputs() []float64 {
	if s.cfg.inputs() == 0 {
		return nil
	}
	return []float64{s.calendar.schedule().At(s.history.next)}
}

// tick reads the demand once, at a time on the grid of ticks.
func (s *service) tick(ctx context.Context, at time.Time) {
	s.readEvents()
	s.recordMissed(at)
	if at.Before(s.retryAt) {
		s.publish(at, math.NaN())
		return
	}

	y, sampleTime, err := s.read(ctx, at)
	if s.followClock(ctx) {
		return // the sample was requested for the wrong time
	}
	if err != nil {
		if ctx.Err() != nil {
			return
		}
		s.failed(at, err)
		s.publish(at, math.NaN())
		return
	}

	s.failures = 0
	s.retryAt = time.Time{}
	s.connections = y
	y = s.cpu.raise(ctx, sampleTime, y, s.serving, s.partial.count > 0)
	s.m.load.Set(y)
	if sampleTime.Equal(s.dueStep) {
		s.step(y)
	}

	s.observeFleet(ctx, sampleTime, y)
	if !s.gapFrom.IsZero() && !at.Before(s.refillAt) {
		s.refill(ctx, at)
	}
	s.publish(sampleTime, y)

	s.retryArchive(ctx)
	if !at.Before(s.storeAt) {
		s.store(ctx, at)
	}
}

// observeFleet counts the edges that serve, and learns the load per pod. Without a response, the last estimate stays.
func (s *service) observeFleet(ctx context.Context, at time.Time, load float64) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Tick)
	defer cancel()
	if edges, ok := s.source.(demand.EdgeCounter); ok && s.cfg.Plan.PerPod > 0 {
		s.setFleet(s.cfg.Plan.PerPod, edges.Serving(ctx))
	}

	if s.fleet == nil {
		return
	}
	ready, err := s.fleet.observe(ctx, at, load, s.partial.count == 0)
	if err != nil {
		s.fleetFailed(err)
	} else {
		s.fleetFailures = 0
	}
	s.setFleet(s.fleet.perPod.Load(), ready)
}

func (s *service) setFleet(perPod float64, ready int) {
	s.serving = ready
	s.m.serving.Set(float64(ready))
	s.m.perPod.Set(perPod)
	s.engine.plan.SetFleet(perPod, ready)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loadFactor = s.cfg.Plan.PerPod / perPod
}

// learnPastLoadPerPod learns the load per pod from the time before this process started.
func (s *service) learnPastLoadPerPod(ctx context.Context) {
	if s.fleet == nil || s.fleet.overloaded == nil {
		return
	}
	steps, err := s.fleet.learnFromHistory(ctx, s.history)
	if err != nil {
		s.fleetFailed(err)
	}
	s.setFleet(s.fleet.perPod.Load(), 0)
	s.log.Info("load per pod", "configured", s.cfg.Plan.PerPod, "steps", steps, "learnt", s.fleet.perPod.Load())
}

func (s *service) fleetFailed(err error) {
	s.m.errors.WithLabelValues(errorFleet).Inc()
	s.fleetFailures++
	if s.fleetFailures&(s.fleetFailures-1) == 0 { // log only the 1st, 2nd, 4th, 8th … failure
		s.log.Warn("cannot read the state of the pods; check plan.ready and plan.overloaded", "failures", s.fleetFailures, "error", err)
	}
}

// recordMissed records a missing sample for each step whose successor is already due.
func (s *service) recordMissed(at time.Time) {
	for !at.Before(s.dueStep.Add(s.cfg.Step)) {
		if s.gapFrom.IsZero() {
			s.gapFrom = s.dueStep
		}
		s.m.missing.Inc()
		s.step(math.NaN())
	}
}

// read reads the demand of the step that is due, otherwise the current one. A
// Prometheus still knows the demand at the time of the step. The edges do not, but
// during the first half of a step their current demand is close enough.
func (s *service) read(ctx context.Context, at time.Time) (y float64, sampleTime time.Time, err error) {
	sampleTime = at
	if !at.Before(s.dueStep) && at.Sub(s.dueStep) < s.cfg.Step/2 {
		sampleTime = s.dueStep
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Tick)
	defer cancel()
	y, err = s.readLoad(ctx, sampleTime)
	return y, sampleTime, err
}

// step passes the load of the step that is due to the engine and the history, and moves on to the next step.
// y is NaN if the load is not known.
func (s *service) step(y float64) {
	sample := y
	switch {
	case math.IsNaN(y):
	case s.partial.count > 0: // the forecast follows the assumed load, but the history keeps only measurements
		s.m.missing.Inc()
		sample = math.NaN()
	default:
		s.m.samples.Inc()
	}

	// A partial reading without an earlier load may be far too low, so the forecast must not follow it either.
	if s.partial.lacksBaseline(steadyNow()) {
		y = math.NaN()
	}

	s.engine.step(y, s.dueStep, s.calendar.schedule())
	s.history.add(sample, s.scheduledInputs())
	s.m.scheduled.Set(s.calendar.schedule().At(s.dueStep))
	s.dueStep = s.dueStep.Add(s.cfg.Step)
	s.m.show(s.engine)
}

// maxBackoff limits the delay between two attempts to read the demand, so that a source
// that has recovered is soon used again, even if steps are long.
const maxBackoff = time.Minute

// failed counts an error and sets the time of the next attempt. The backoff doubles
// with each failure, up to a step or a minute, and is randomised so that several
// predictors do not retry at the same time.
func (s *service) failed(at time.Time, err error) {
	s.failures++
	kind := demand.KindOf(err)
	s.m.errors.WithLabelValues(string(kind)).Inc()

	wait := max(min(s.cfg.Tick<<min(s.failures-1, 16), s.cfg.Step, maxBackoff), s.cfg.Tick)
	s.retryAt = at.Add(wait - time.Duration(rand.Int64N(int64(wait/2)+1)))
	if s.failures&(s.failures-1) == 0 { // log only the 1st, 2nd, 4th, 8th … failure
		s.log.Warn("could not read the demand; the published forecast is getting older", "kind", string(kind), "failures", s.failures, "error", err)
	}
}

const (
	// refillEvery is how often missing history is requested again, in steps.
	refillEvery = 2
	// learnCooldownFactor limits the time spent on learning: the cooldown before the history is
	// learnt again is this many times as long as learning took. Samples are missed
	// while learning, and would otherwise start it again at once.
	learnCooldownFactor = 50
)

// refill reads the part of the history that could not be read in time, and learns the
// history again.
func (s *service) refill(ctx context.Context, now time.Time) {
	end := s.history.next.Add(-s.cfg.Step)
	if s.gapFrom.IsZero() {
		return
	}

	begin := s.history.begin()
	from := s.gapFrom
	if from.Before(begin) {
		from = begin
	}

	if !from.After(end) {
		points, err := s.source.History(ctx, from, end, s.cfg.Step)
		switch {
		case errors.Is(err, demand.ErrNoHistory):
		case demand.KindOf(err) == demand.Empty && err != nil:
			s.log.Info("no history to learn from", "from", from, "error", err)
		case err != nil:
			if ctx.Err() == nil {
				s.refillAt = now.Add(refillEvery * s.cfg.Step)
				s.m.errors.WithLabelValues(string(demand.KindOf(err))).Inc()
				s.log.Warn("could not read the history; retrying later", "from", from, "error", err)
			}
			if !s.learnt {
				s.learn() // learn from the samples that exist
			}
			return
		default:
			s.cpu.raisePast(ctx, points, from, end, s.cfg.Step)
			if s.fillMissing(points, from, end) > 0 {
				s.learnt = false
			}
		}
	}

	s.gapFrom = time.Time{}
	if !s.learnt {
		begun := time.Now()
		s.learn()
		s.refillAt = now.Add(learnCooldownFactor * time.Since(begun))
	}
}

// fillMissing fills missing steps with the samples that were read, and returns how many it
// has filled.
func (s *service) fillMissing(points []series.Point, from, end time.Time) (filled int) {
	n := int(end.Sub(from)/s.cfg.Step) + 1
	values, repairs := series.Grid(points, from, s.cfg.Step, n)
	at := s.history.indexOf(from)
	for i, y := range values {
		if !math.IsNaN(y) && math.IsNaN(s.history.load[at+i]) {
			s.history.load[at+i] = y
			filled++
		}
	}
	s.log.Info("history", "from", from, "steps", n, "filled", filled, "repairs", repairs.String())
	return filled
}

// learn fits the whole history again.
func (s *service) learn() {
	begun := time.Now()
	s.history.trim()
	if err := s.engine.fit(s.history, s.calendar.schedule()); err != nil {
		s.log.Error("could not learn from the history", "error", err)
		return
	}

	s.learnt = true
	s.m.fits.Inc()
	s.m.fitTime.Set(time.Since(begun).Seconds())
	s.m.history.Set(float64(s.history.samples()))
	s.m.show(s.engine)

	s.mu.Lock()
	nothingPublished := s.newest.At.IsZero()
	s.mu.Unlock()
	if last := s.history.last(); nothingPublished && !last.IsZero() { // after a restart, continue with the last known load
		s.connections = s.history.load[s.history.indexOf(last)]
		s.cpu.resume(last, s.connections)
		s.publish(last, s.connections)
		s.mu.Lock()
		s.isLowerBound = s.isLowerBound || s.cfg.Seed != "" || s.cfg.CPU.PerPod > 0 // the sample may not be a reading of the connections
		s.mu.Unlock()
	}
}
