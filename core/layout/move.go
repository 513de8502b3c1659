package layout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// maxBalancing bounds the shards that are copied at the same time only to even out the nodes.
	maxBalancing = 2
	// downListTTL is how long the list of unreachable nodes is reused.
	downListTTL = 3 * time.Second
)

// A chooser records which nodes the shards are to have. One goroutine owns it.
type chooser struct {
	*Coordinator
	down          []string
	downCheckedAt time.Time
}

func (c *chooser) choose(ctx context.Context, state *rpc.ControlState) {
	// Finding out which nodes are down takes a call to each of them, so first check whether any move is due.
	if c.nextMove(state, nil) == nil {
		return
	}

	if time.Since(c.downCheckedAt) > downListTTL {
		_, c.down = c.pool.Statuses(ctx)
		c.downCheckedAt = time.Now()
	}
	if err := c.record(ctx, func(state *rpc.ControlState) *rpc.LayoutStep { return c.nextMove(state, c.down) }); err != nil && ctx.Err() == nil {
		c.log.Warn("could not record where a shard is to move; retrying", "error", err)
	}
}

// nextMove returns the step for the first shard that should move to other nodes, or nil. A shard with a pending split is
// split first, because its parts may belong on different nodes. The exception is a shard that is already leaving some
// nodes.
func (c *Coordinator) nextMove(state *rpc.ControlState, down []string) *rpc.LayoutStep {
	layout := state.GetLayout()
	changes, _ := c.changes(state)
	if layout.GetPaused() {
		return nil
	}

	chooser := plan.NewChooser(state, down)
	moving := 0
	var settled []*rpc.Replicas
	for _, r := range layout.GetReplicas() {
		if !r.GetSettled() {
			moving++
		}

		// A split with a share divides a shard by hash. It delays the moves of all shards in its placement.
		splitting := slices.ContainsFunc(changes, func(ch plan.Change) bool {
			return ch.Shard == r.GetShard() || ch.Split.GetShare() != 0 && ch.Placement == rpc.PlacementOf(state, r.GetShard()).GetName()
		})
		if layout.GetPlanned().GetCut().GetFrom() == r.GetShard() || splitting && len(r.GetLeaving()) == 0 {
			continue
		}

		if next := chooser.Needed(r); next != nil {
			return &rpc.LayoutStep{Step: &rpc.LayoutStep_Want{Want: next}}
		}
		if r.GetSettled() {
			settled = append(settled, r)
		}
	}

	// No shard has to move. Even out the nodes, unless there is other work.
	if moving >= maxBalancing || len(changes) > 0 {
		return nil
	}
	for _, r := range settled {
		if next := chooser.Balanced(r); next != nil {
			return &rpc.LayoutStep{Step: &rpc.LayoutStep_Want{Want: next}}
		}
	}
	return nil
}

func moveJob(shard uint32) string { return fmt.Sprint("move ", shard) }

// A mover brings one shard to its nodes. One goroutine owns it.
type mover struct {
	*Coordinator
	shard   uint32
	checked time.Time // when the Raft group was last found to be right
}

// move does the next step. It also repairs a Raft group that differs from the layout for another reason, such as a failed
// removal of a node.
func (m *mover) move(ctx context.Context, state *rpc.ControlState) *note {
	layout := state.GetLayout()
	r := rpc.ReplicasOf(state, m.shard)
	if r == nil { // a recovery has replaced it
		return nil
	}

	due := !r.GetSettled() || time.Since(m.checked) >= checkEvery
	splitting := layout.GetPlanned().GetCut().GetFrom() == m.shard
	if due && !layout.GetPaused() && !splitting {
		if pending := m.settle(ctx, state, r); pending != nil {
			return pending
		}
	}

	// This must also follow a check that changed nothing. Nothing wakes the mover before its next check then.
	return m.recordDeletions(ctx, state, r)
}

// settle brings the Raft group to the wanted members, and records that it has them.
func (m *mover) settle(ctx context.Context, state *rpc.ControlState, r *rpc.Replicas) *note {
	res, err := callLeader(ctx, m.Coordinator, state, m.shard, func(ctx context.Context, p Peer) (*rpc.StepResult, error) {
		return p.MoveReplicas(ctx, r)
	})
	switch {
	case err != nil:
		return failed(err)
	case res.GetBlocked():
		// Count this as failing rather than blocked at first, because a node that does not respond may only be restarting.
		return &note{text: res.GetWaiting(), failingSince: time.Now()}
	case res.GetWaiting() != "":
		return waiting(res)
	}

	// The Raft group has the wanted members. Record it as settled, unless the layout has chosen other nodes meanwhile.
	m.checked = time.Now()
	return failed(m.record(ctx, func(state *rpc.ControlState) *rpc.LayoutStep {
		if current := rpc.ReplicasOf(state, m.shard); current.GetSettled() || current.GetRevision() != r.GetRevision() {
			return nil
		}
		return &rpc.LayoutStep{Step: &rpc.LayoutStep_Settled{Settled: m.shard}}
	}))
}

// recordDeletions records which of the former members have deleted their replicas.
func (m *mover) recordDeletions(ctx context.Context, state *rpc.ControlState, r *rpc.Replicas) *note {
	var nodes []*rpc.Node
	for _, id := range r.GetDeleting() {
		nodes = append(nodes, shards.NodeOf(state, id))
	}
	cleanedNodes, pending := m.callAll(ctx, nodes, func(ctx context.Context, p Peer) (*rpc.StepResult, error) {
		return p.CleanUp(ctx, &rpc.CleanUpRequest{Revision: state.GetLayout().GetRevision()})
	})
	for _, id := range cleanedNodes {
		step := &rpc.LayoutStep{Step: &rpc.LayoutStep_Deleted{Deleted: &rpc.Deleted{Shard: m.shard, Node: id}}}
		if err := m.record(ctx, func(*rpc.ControlState) *rpc.LayoutStep { return step }); err != nil {
			return failed(err)
		}
	}
	return pending
}

// spreadControl gives each node its role in control.
func (c *Coordinator) spreadControl(ctx context.Context, state *rpc.ControlState) *note {
	if state.GetLayout().GetPaused() || c.controlIsSpread(state) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	shard := c.shards.Control()
	res, err := move(ctx, shard, state, plan.Control(state, votersOf(shard)), newSpaceCheck(c.pool))
	if err == nil && res.GetWaiting() != "" {
		err = errors.New(res.GetWaiting())
	}
	return failed(err)
}

// controlIsSpread reports whether every member of control has the role that it should have. It ignores the nodes that are
// joining or being removed.
func (c *Coordinator) controlIsSpread(state *rpc.ControlState) bool {
	shard := c.shards.Control()
	want := plan.Control(state, votersOf(shard))
	return !slices.ContainsFunc(shard.Peers(), func(p replica.Peer) bool {
		shouldVote := slices.Contains(want.GetVoters(), p.ID)
		return p.Voter != shouldVote
	})
}

func votersOf(shard *replica.Shard) (ids []string) {
	for _, p := range shard.Peers() {
		if p.Voter {
			ids = append(ids, p.ID)
		}
	}
	return ids
}
