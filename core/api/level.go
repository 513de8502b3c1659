package api

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// levels is what a node needs to raise the level of the cluster. Control's leader raises it, the leaders of the other
// shards follow, and edges may use it when all shards have it: see docs/adr/0021-a-cluster-has-a-level.md.
type levels struct {
	after time.Duration // how long every node must have understood a level before it is used

	// registering is read-locked while a node's record is being proposed to control, and locked while a higher level
	// is. So when the level rises, no node record is pending that the new level would not allow.
	registering sync.RWMutex
	asked       sync.Map // has a shard's number while a level is being written to its log

	// Owned by the goroutine that follows control.
	trial trial
	check time.Time // when to ask the nodes next

	mu     sync.Mutex // guards the field below
	newest *rpc.LevelDecision
}

// A trial measures how long all nodes have run a new version, as seen by control's leader.
type trial struct {
	level uint32 // the level that every node understands; 0: none above the current one
	since time.Time
	held  bool
}

// begin stores the level that every node understands. It returns true if that level has changed.
func (t *trial) begin(level uint32, now time.Time) bool {
	if t.level == level {
		return false
	}
	*t = trial{level: level, since: now}
	return true
}

// over reports whether the trial has lasted long enough. It starts again while a node holds the level, because a
// rollout that is rolled back releases the level just before it stops the nodes.
func (t *trial) over(held bool, after time.Duration, now time.Time) bool {
	if t.held = held; held {
		t.since = now
	}
	return !held && now.Sub(t.since) >= after
}

// soon reports whether the trial ends within levelNotice. From then on the new level counts as used, so a downgrade
// is refused. A downgrade that began earlier has enough time to finish.
func (t *trial) soon(after time.Duration, now time.Time) bool {
	return t.level > 0 && !t.held && now.Sub(t.since) >= after-min(levelNotice, after/2)
}

// decision returns the newest operator decision that this node knows.
func (s *Server) decision() *rpc.LevelDecision {
	s.levels.mu.Lock()
	defer s.levels.mu.Unlock()
	s.levels.newest = rpc.NewerDecision(s.levels.newest, rpc.NewestDecision(s.state.now().GetNodes()))
	return s.levels.newest
}

// self returns this node's record as it should be. Only this node writes it.
func (s *Server) self() *rpc.Node {
	n := proto.CloneOf(s.cfg.Self)
	n.Decision = s.decision()
	return n
}

// carryDecision copies the newest decision into this node's own record. Then the decision is not lost when the node
// that has it goes back to an older version.
func (s *Server) carryDecision() {
	have := nodeOf(s.state.now(), s.cfg.Self.GetId())
	if !s.Member() || proto.Equal(have.GetDecision(), s.decision()) {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	if _, err := s.Propose(ctx, putNode(s.cfg.Credentials.Identity().String(), s.self())); err != nil && s.ctx.Err() == nil {
		s.log.Warn("could not write the decision about the cluster's level to this node's record; retrying", "error", err)
	}
}

func putNode(actor string, n *rpc.Node) *rpc.ControlCommand {
	return &rpc.ControlCommand{Actor: actor, Op: &rpc.ControlCommand_PutNode{PutNode: &rpc.PutNode{Node: n}}}
}

// DecideLevel holds the level where it is, or lets it rise at once. The decision is part of this node's record, which
// nodes of the previous version store unchanged.
func (o operatorService) DecideLevel(ctx context.Context, req *rpc.LevelDecision) (*rpc.ControlResult, error) {
	s := o.s
	if len(req.GetReason()) > maxReason {
		return refusal(protocol.BadArgument, fmt.Sprintf("the reason has %d bytes; use up to %d", len(req.GetReason()), maxReason)), nil
	}
	if !s.Member() {
		return refusal(protocol.Unavailable, "this node is not a member of the cluster yet; try again, or ask another one"), nil
	}
	used := s.state.now().GetLevel()
	d := &rpc.LevelDecision{
		Revision: s.decision().GetRevision() + 1, Hold: req.GetHold(), Level: rpc.AsLevel(s.cfg.Self.GetLevel()),
		Actor: actor(ctx), Reason: req.GetReason(),
	}
	did := "releases the level"
	if d.Hold {
		d.Level = rpc.AsLevel(used)
		did = fmt.Sprintf("holds the level at %d", d.Level)
	}
	n := proto.CloneOf(s.cfg.Self)
	n.Decision = d
	// Nodes of older versions do not log the decision itself, but every version logs the actor. So the actor's text
	// also describes the decision.
	who := fmt.Sprintf("%s, who %s", d.Actor, did)
	if d.Reason != "" {
		who += ": " + d.Reason
	}
	if len(who) > maxActor {
		who = strings.ToValidUTF8(who[:maxActor], "")
	}
	res, err := s.proposeAs(ctx, putNode(who, n))
	if err == nil && res.GetCode() == 0 {
		s.levels.mu.Lock()
		s.levels.newest = rpc.NewerDecision(s.levels.newest, d)
		s.levels.mu.Unlock()
		s.awaitDecision(ctx, d)
	}
	return res, err
}

// awaitDecision waits until this node's control state has the decision, because the operator will check it next.
func (s *Server) awaitDecision(ctx context.Context, d *rpc.LevelDecision) {
	for {
		state, changed := s.state.get()
		if rpc.NewestDecision(state.GetNodes()).GetRevision() >= d.GetRevision() {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// Starting reports whether this is the only node of a new cluster whose shards are about to reach their first level.
// Until then it would refuse new commands with the advice to upgrade.
func (s *Server) Starting() bool {
	nodes := s.state.now().GetNodes()
	if len(nodes) != 1 || s.cfg.HoldsLevel != nil && s.cfg.HoldsLevel() != "" {
		return false // the level may not rise for a long time
	}
	var first uint32
	s.viewControl(func(c *control.Control) { first = min(c.FirstLevel(), control.LevelAllowed(c.State())) })
	state, _ := s.state.forEdges()
	return rpc.AsLevel(state.GetLevel()) < first
}

// raiseLevel raises the level of the cluster when every node and edge has understood the next one for long enough.
// Only control's leader does it.
func (s *Server) raiseLevel(shard *replica.Shard) {
	l := &s.levels
	next := min(rpc.AsLevel(s.cfg.Self.GetLevel()), control.LevelAllowed(s.state.now()))
	if !shard.IsLeader() || next <= shard.Level() {
		l.trial = trial{}
		return
	}
	if l.trial.begin(next, time.Now()) {
		l.check = time.Time{}
		s.log.Info("every core node and edge understands the next level", "level", next, "used_after", l.after)
	}
	if time.Now().Before(l.check) {
		return
	}
	l.check = time.Now().Add(dutyEvery / 2) // the state may change thousands of times a second
	ready, held := s.allReady(next)
	tried := l.trial.over(held, l.after, time.Now())
	var first uint32
	s.viewControl(func(c *control.Control) { first = c.FirstLevel() })
	released := next <= first || next <= s.decision().GetLevel() // next already takes a decision to hold into account
	if !ready || !released && !tried || !l.registering.TryLock() {
		return
	}
	unlock := sync.OnceFunc(l.registering.Unlock)
	ctx, cancel := context.WithTimeout(s.ctx, statusTimeout)
	defer cancel()
	// After Verify, the state has every node record that is in the log or could get there before the entry below.
	allowed := uint32(0)
	if err := shard.Verify(ctx); err == nil {
		s.viewControl(func(c *control.Control) { allowed = control.LevelAllowed(c.State()) })
	}
	if allowed < next || next <= shard.Level() {
		unlock()
		return
	}
	command := &rpc.ControlCommand{Actor: "control", Op: &rpc.ControlCommand_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: next}}}
	shard.Submit(controlSection(command), func(_ int, _ any, err error) {
		unlock()
		if err != nil {
			s.log.Warn("could not raise the level; retrying", "level", next, "error", err)
			return
		}
		s.log.Info("raised the level of the cluster: older versions can no longer be started", "level", next)
	})
}

// allReady asks every node whether it is ready for a level. The nodes' records do not suffice, because a record may
// have been written by the previous version. held reports whether a node holds the level.
func (s *Server) allReady(level uint32) (ready, held bool) {
	nodes, unreachable := s.askAll(s.ctx)
	ready = len(unreachable) == 0
	for _, n := range nodes {
		held = held || n.GetHoldsLevel() != ""
		ready = ready && !held && rpc.AsLevel(n.GetLevel()) >= level
	}
	return ready, held
}

// raiseShardLevel raises the level of a room shard that this node leads to the level of the cluster.
func (s *Server) raiseShardLevel(shard *replica.Shard) {
	level := s.state.now().GetLevel()
	if !shard.IsLeader() || shard.Allows(level) {
		return
	}
	if _, asked := s.levels.asked.LoadOrStore(shard.ID(), true); asked {
		return
	}
	section := leaderSection(&rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: level}}})
	shard.Submit(section, func(_ int, _ any, err error) {
		s.levels.asked.Delete(shard.ID()) // applied, or to be retried
		if err != nil {
			s.log.Warn("could not raise a shard's level; retrying", "shard", shard.ID(), "level", level, "error", err)
		}
	})
}

// reportLevel publishes the level that all shards have reached on this node, for edges. It also sets the metric to
// the highest level that any shard has or will have soon: a version that does not understand that level would stop.
func (s *Server) reportLevel() {
	reached, highest := rpc.Level, uint32(1)
	for _, shard := range s.node.Shards() {
		reached, highest = min(reached, shard.Level()), max(highest, shard.Level())
	}
	if t := &s.levels.trial; t.soon(s.levels.after, time.Now()) {
		highest = max(highest, t.level)
	}
	s.metrics.level.Set(float64(highest))
	s.state.reach(reached)
}
