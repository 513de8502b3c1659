// Package layout carries out the placements: it splits shards, and moves their replicas. A Coordinator works on control's
// leader, and a Reconciler on every node. core/plan decides what is needed.
//
// Every step may be repeated, and is recorded in control before the next one. So a new leader goes on where the old one
// stopped. In a cluster without a layout, nothing here does anything.
package layout

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// A step that is waited for is repeated after a backoff that grows from minBackoff to maxBackoff.
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
	// checkEvery is how often the Raft groups are compared with the layout while nothing changes.
	checkEvery = 30 * time.Second
	// blockedTimeout is how long a step may fail before it is said to need an operator. A restart takes less.
	blockedTimeout = time.Minute
)

// The jobs whose notes are shown as progress. See also moveJob.
const (
	splitJob   = "split"
	confineJob = "confine"
	controlJob = "control"
)

// A Coordinator does the work of control's leader. Splits, moves and the checks of confinement each have a goroutine, and
// so has each shard that moves: a region that is partitioned delays only its own steps.
type Coordinator struct {
	// Set by NewCoordinator, never changed.
	shards         *shards.Set
	pool           *peers.Pool
	control        *peers.Control
	self           Peer
	log            *slog.Logger
	steps, blocked *prometheus.GaugeVec

	recording sync.Mutex // held while a step is proposed

	mu     sync.Mutex       // guards the fields below
	notes  map[string]*note // by job
	cached cachedPlan
}

// NewCoordinator returns a coordinator. self answers its calls to this node.
func NewCoordinator(set *shards.Set, pool *peers.Pool, proposer *peers.Control, self Peer, log *slog.Logger, reg prometheus.Registerer) *Coordinator {
	gauge := func(name, help string) *prometheus.GaugeVec {
		return promauto.With(reg).NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{"placement"})
	}
	return &Coordinator{
		shards: set, pool: pool, control: proposer, self: self, log: log,
		steps:   gauge("barrage_core_placement_steps", "Steps that remain until a placement is as it was set. Only control's leader has it."),
		blocked: gauge("barrage_core_placement_blocked", "1 while a step of a placement needs an operator. Only control's leader has it."),
	}
}

// Run coordinates whenever this node leads control and the cluster has a layout, until ctx ends.
func (c *Coordinator) Run(ctx context.Context) {
	for shard := c.shards.Control(); ctx.Err() == nil; {
		leaderChanged := shard.LeaderChanges()
		state, changed := c.shards.Watch()
		if state.GetLayout() == nil || !shard.IsLeader() {
			select {
			case <-ctx.Done():
			case <-leaderChanged:
			case <-changed:
			}
			continue
		}

		term, cancel := context.WithCancel(ctx)
		var work sync.WaitGroup
		work.Go(func() { c.lead(term) })
		select {
		case <-ctx.Done():
		case <-leaderChanged:
		}
		cancel()
		work.Wait()
	}
}

// lead runs all jobs for one term as control's leader. It returns when ctx has ended and they have stopped.
func (c *Coordinator) lead(ctx context.Context) {
	defer c.steps.Reset()
	defer c.blocked.Reset()

	// Once the leadership is verified, the state includes all steps that earlier leaders have recorded.
	for c.shards.Control().Verify(ctx) != nil {
		if !sleep(ctx, minBackoff, nil) {
			return
		}
	}

	c.notes = map[string]*note{}
	var jobs sync.WaitGroup
	defer jobs.Wait()
	jobs.Go(func() { c.repeat(ctx, splitJob, c.advanceSplit) })
	jobs.Go(func() { c.repeat(ctx, confineJob, c.confine) })
	jobs.Go(func() { c.repeat(ctx, controlJob, c.spreadControl) })

	// The last job runs in this goroutine. It starts a mover for each new shard, chooses the next move, and reports
	// progress.
	hasMover := map[uint32]bool{}
	chooser := chooser{Coordinator: c}
	c.repeat(ctx, "choose", func(ctx context.Context, state *rpc.ControlState) *note {
		for _, shard := range rpc.RoomShards(state) {
			if !hasMover[shard] {
				hasMover[shard] = true
				jobs.Go(func() { c.repeat(ctx, moveJob(shard), (&mover{Coordinator: c, shard: shard}).move) })
			}
		}
		chooser.choose(ctx, state)
		return c.report(ctx)
	})
}

// state returns the newest state, straight from control's state machine. The copy in shards.Set lags slightly behind.
func (c *Coordinator) state() (state *rpc.ControlState) {
	c.shards.ViewControl(func(m *control.Control) { state = m.State() })
	return state
}

// A note says what a job is waiting for.
type note struct {
	text         string
	blocked      bool      // it needs an operator
	failingSince time.Time // since when the step has failed; zero: it has not
}

func waiting(res *rpc.StepResult) *note {
	return &note{text: res.GetWaiting(), blocked: res.GetBlocked()}
}

func failed(err error) *note {
	if err == nil {
		return nil
	}
	return &note{text: err.Error(), failingSince: time.Now()}
}

// repeat runs a job until ctx ends. A job returns nil if it has nothing to wait for, and then runs again when the layout
// changes, or after checkEvery. A job that returns a note is retried with a backoff.
func (c *Coordinator) repeat(ctx context.Context, name string, job func(context.Context, *rpc.ControlState) *note) {
	for backoff := minBackoff; ctx.Err() == nil; {
		state := c.state()
		n := job(ctx, state)

		// A step that keeps failing counts from its first failure.
		c.mu.Lock()
		if old := c.notes[name]; n != nil && old != nil && !n.failingSince.IsZero() && !old.failingSince.IsZero() {
			n.failingSince = old.failingSince
			n.blocked = time.Since(old.failingSince) > blockedTimeout
		}
		c.notes[name] = n
		c.mu.Unlock()

		if n == nil {
			backoff = minBackoff
			c.awaitChange(ctx, state, checkEvery)
			continue
		}
		c.awaitChange(ctx, state, backoff)
		backoff = min(backoff+backoff/2, maxBackoff)
	}
}

// awaitChange waits for a layout that is newer than that of a state.
func (c *Coordinator) awaitChange(ctx context.Context, old *rpc.ControlState, timeout time.Duration) {
	for end := time.Now().Add(timeout); time.Now().Before(end); {
		state, changed := c.shards.Watch()
		if state.GetLayout().GetRevision() > old.GetLayout().GetRevision() || !sleep(ctx, time.Until(end), changed) {
			return
		}
	}
}

// sleep returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-wake:
	case <-t.C:
	}
	return ctx.Err() == nil
}

// record calls next with the newest state, and proposes the step that it returns. A nil step means that there is nothing
// to do.
func (c *Coordinator) record(ctx context.Context, next func(*rpc.ControlState) *rpc.LayoutStep) error {
	c.recording.Lock()
	defer c.recording.Unlock()
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()

	for {
		state := c.state()
		step := next(state)
		if step == nil {
			return nil
		}

		step.Revision = state.GetLayout().GetRevision()
		res, err := c.control.ProposeHere(ctx, &rpc.ControlCommand{Actor: "control", Op: &rpc.ControlCommand_LayoutStep{LayoutStep: step}})
		switch code := protocol.Code(res.GetCode()); {
		case err != nil:
			return fmt.Errorf("record a step: %w", err)
		case code == protocol.OK:
			if step.GetProgress() == nil {
				c.log.Info("recorded a step of the placements", "step", step.String())
			}
			return nil
		case code != protocol.EpochChanged: // EpochChanged means that the layout has changed meanwhile, so try again
			return errors.New(res.GetMessage())
		}
	}
}

// report records the progress for operators, if it has changed.
func (c *Coordinator) report(ctx context.Context) *note {
	var progress *rpc.Progress
	var placements []*rpc.Placement
	err := c.record(ctx, func(state *rpc.ControlState) *rpc.LayoutStep {
		progress = c.progress(state)
		placements = state.GetPlacements()
		if proto.Equal(progress, state.GetLayout().GetProgress()) {
			return nil
		}
		return &rpc.LayoutStep{Step: &rpc.LayoutStep_Progress{Progress: progress}}
	})

	c.steps.Reset()
	c.blocked.Reset()
	for _, p := range placements {
		steps := c.steps.WithLabelValues(p.GetName())
		blocked := c.blocked.WithLabelValues(p.GetName())
		if i := slices.IndexFunc(progress.Placements, func(q *rpc.PlacementProgress) bool { return q.Placement == p.GetName() }); i >= 0 {
			steps.Set(float64(len(progress.Placements[i].Steps)))
			if progress.Placements[i].Blocked {
				blocked.Set(1)
			}
		}
	}

	if err == nil && len(progress.Placements) > 0 {
		return &note{} // an empty note repeats this job soon, because the other jobs' notes may change
	}
	return failed(err)
}
