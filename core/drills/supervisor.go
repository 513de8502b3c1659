// Package drills ends a drill early, when an operator asks for it or a real failure costs a shard its quorum.
//
// That must work without a quorum, so it does not go through the log. During a drill, every core node asks all others
// for their state, over connections that the drill does not disturb. Any node may abort the drill, and the others learn
// of it from its next response. The abort is recorded when control accepts writes again.
package drills

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/peer/outage"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A drill ends at most 5 s after a node falls silent: checkTimeout, maxFailedChecks, and two checks for the news to spread.
const (
	checkEvery   = 250 * time.Millisecond
	checkTimeout = 1500 * time.Millisecond
	// maxFailedChecks is how often in a row a quorum may be missing. It is a count and not a time, so that a pause of this
	// process is not taken for a failure of the others.
	maxFailedChecks = 10
)

// Config is what a Supervisor needs.
type Config struct {
	// Actor is this node's name in the log.
	Actor string
	// Status describes this node.
	Status func() *rpc.NodeStatus
	// Dial returns a new connection to a core node, which drills do not disturb.
	Dial func(address string) (*grpc.ClientConn, error)
}

// A Supervisor is a core node's part in ending drills.
type Supervisor struct {
	// Set by New, never changed.
	cfg     Config
	shards  *shards.Set
	control *peers.Control
	log     *slog.Logger
	aborts  chan struct{} // has a value when last is new

	mu      sync.Mutex // guards the fields below
	last    *abort     // nil: this process knows of none
	reaches []string   // the nodes that have responded to the last check
}

// New returns a Supervisor. It records aborts only while Run runs.
func New(cfg Config, set *shards.Set, control *peers.Control, log *slog.Logger) *Supervisor {
	return &Supervisor{cfg: cfg, shards: set, control: control, log: log, aborts: make(chan struct{}, 1)}
}

// State returns what this node knows of the newest drill.
func (s *Supervisor) State() *rpc.DrillState {
	d := s.shards.State().GetDrill()
	nowMS, sure := s.shards.Control().Time()
	reason := s.AbortReason(d)
	return &rpc.DrillState{Drill: d, Aborted: reason, Over: reason != "" || sure && nowMS >= rpc.DrillEnd(d)}
}

// StateForPeer is State with what another core node needs to count the voters.
func (s *Supervisor) StateForPeer() *rpc.DrillState {
	state := s.State()
	state.Status = s.cfg.Status()

	s.mu.Lock()
	defer s.mu.Unlock()
	state.Reaches = s.reaches
	return state
}

// Supervise implements outage.Process.Supervise.
func (s *Supervisor) Supervise(ctx context.Context, d *rpc.Drill, confirm func()) {
	// A drill that has not begun was committed a moment ago. Any other may be one that a restarted node has found in its
	// log. The node then neither joins nor aborts that drill until it has heard from a quorum of every shard.
	nowMS, sure := s.shards.Control().Time()
	confirmed := sure && nowMS < d.GetBeginsMs()

	others := newPoller(s.cfg.Dial)
	defer others.close()
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()

	// The first checks fail while the connections are opened.
	failedChecks := -int(rpc.DrillLead / checkEvery)
	for {
		states := s.collect(ctx, others)
		if s.hasEnded(d, states) {
			return
		}

		failedChecks++
		lost := withoutQuorum(s.shards.State(), d, states)
		if len(lost) == 0 {
			confirmed = true
			failedChecks = 0
		}

		if confirmed && failedChecks >= maxFailedChecks {
			reason := fmt.Sprintf("core node %s found too few working voters for these shards: %s", s.shards.Self().GetId(), strings.Join(lost, ", "))
			s.abort(d, reason, "")
			return
		}
		if confirmed {
			confirm()
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// collect returns the newest states of this node and of those that respond.
func (s *Supervisor) collect(ctx context.Context, others *poller) []*rpc.DrillState {
	others.follow(ctx, s.shards.State(), s.shards.Self().GetId())
	states := others.latest()

	var reaches []string
	for _, state := range states {
		reaches = append(reaches, idOf(state))
	}
	s.mu.Lock()
	s.reaches = reaches
	s.mu.Unlock()

	return append(states, s.StateForPeer())
}

// hasEnded reports whether any node says that a drill has ended. It adopts the abort of another node, which may fail
// before it has recorded it.
func (s *Supervisor) hasEnded(d *rpc.Drill, states []*rpc.DrillState) (ended bool) {
	for _, state := range states {
		if state.GetDrill().GetBeginsMs() == d.GetBeginsMs() && state.GetAborted() != "" {
			s.abort(d, state.GetAborted(), "")
		}
		ended = ended || outage.EndedAt(state, d)
	}
	return ended
}

// Abort aborts the running drill for an operator, if there is one. It waits a moment for the record, so that the
// operator's next request sees it. The drill ends without that too.
func (s *Supervisor) Abort(ctx context.Context) *rpc.DrillState {
	state := s.State()
	if state.GetDrill() == nil || state.GetOver() {
		return state
	}

	recorded := s.abort(state.GetDrill(), call.ActorName(ctx)+" asked for it", call.Actor(ctx))
	select {
	case <-recorded:
	case <-time.After(call.StatusTimeout):
	case <-ctx.Done():
	}

	state.Over = true
	state.Aborted = s.AbortReason(state.GetDrill())
	return state
}
