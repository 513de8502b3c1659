package reshard

import (
	"context"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The wire and the stored data keep their released names: a reshard is an rpc.Cut there, and the generation of the
// desired layout is Layout.Wish.

// planInputs identify all that the result of plan.Changes depends on.
type planInputs struct {
	generation     uint64
	newestReshard  uint64
	firstPlacement *rpc.Placement // stands for all, because control replaces them together
}

// A cachedPlan is the result of plan.Changes, which can take a second with hundreds of patterns.
type cachedPlan struct {
	inputs  planInputs
	changes []plan.Change
	err     error
}

// changes is plan.Changes, calculated once for each state in which it may differ.
func (c *Coordinator) changes(state *rpc.ControlState) ([]plan.Change, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	inputs := planInputs{
		generation:     state.GetLayout().GetWish(),
		newestReshard:  rpc.NewestReshard(state),
		firstPlacement: state.GetPlacements()[0],
	}
	if inputs != c.cached.inputs {
		changes, err := plan.Changes(state)
		c.cached = cachedPlan{inputs: inputs, changes: changes, err: err}
	}
	return c.cached.changes, c.cached.err
}

// reshard does the next step of a reshard: it is planned, prepared if it is a split, and then decided by its shard.
func (c *Coordinator) reshard(ctx context.Context, state *rpc.ControlState) *note {
	planned := state.GetLayout().GetPlanned()
	if planned == nil {
		return failed(c.record(ctx, c.nextReshard))
	}

	needsPreparation := planned.GetCut().GetSplit() && !planned.GetPrepared() && !planned.GetCancelled()
	if needsPreparation {
		return c.prepareSplit(ctx, state, planned.GetCut())
	}
	return c.decideReshard(ctx, state, planned.GetCut(), planned.GetCancelled())
}

// prepareSplit has every replica copy the rooms in advance, and records when all have finished.
func (c *Coordinator) prepareSplit(ctx context.Context, state *rpc.ControlState, reshard *rpc.Cut) *note {
	_, pending := c.callAll(ctx, rpc.Holders(state, reshard.GetFrom()), func(ctx context.Context, p Peer) (*rpc.StepResult, error) {
		return p.PrepareSplit(ctx, reshard)
	})
	if pending != nil {
		return pending
	}
	return c.recordReshardStep(ctx, reshard, &rpc.LayoutStep{Step: &rpc.LayoutStep_Prepared{Prepared: true}})
}

// decideReshard asks the shard's leader to carry out or cancel a reshard, and records the outcome.
func (c *Coordinator) decideReshard(ctx context.Context, state *rpc.ControlState, reshard *rpc.Cut, cancel bool) *note {
	res, err := callLeader(ctx, c, state, reshard.GetFrom(), func(ctx context.Context, p Peer) (*rpc.Result, error) {
		res, err := p.DecideCut(ctx, &rpc.CutShard{Cut: reshard, Cancel: cancel})
		if code := protocol.Code(res.GetCode()); code == protocol.NotLeader || code == protocol.NoLeader || code == protocol.Unavailable {
			return nil, errNotLeader
		}
		return res, err
	})

	switch {
	case err != nil:
		return failed(err)
	case res.GetCut() != nil:
		return c.recordReshardStep(ctx, reshard, &rpc.LayoutStep{Step: &rpc.LayoutStep_Decided{Decided: res.GetCut()}})
	case res.GetCode() == 0 && !reshard.GetSplit():
		// The shard cannot hand the names over to an existing shard, so they need a new one.
		return c.recordReshardStep(ctx, reshard, &rpc.LayoutStep{Step: &rpc.LayoutStep_MustSplit{MustSplit: true}})
	}
	return failed(fmt.Errorf("the shard's leader refuses: %s", protocol.Code(res.GetCode()).Name()))
}

// recordReshardStep records a step, unless its reshard is no longer the planned one.
func (c *Coordinator) recordReshardStep(ctx context.Context, reshard *rpc.Cut, step *rpc.LayoutStep) *note {
	return failed(c.record(ctx, func(state *rpc.ControlState) *rpc.LayoutStep {
		if state.GetLayout().GetPlanned().GetCut().GetId() != reshard.GetId() {
			return nil
		}
		return step
	}))
}

// nextReshard returns the first change that can begin. The replicas of a shard stay where they are while it is resharded.
func (c *Coordinator) nextReshard(state *rpc.ControlState) *rpc.LayoutStep {
	changes, _ := c.changes(state) // progress reports the error
	i := slices.IndexFunc(changes, func(ch plan.Change) bool { return ch.Reshard == nil || rpc.ReplicasOf(state, ch.Shard).GetSettled() })
	if i < 0 || state.GetLayout().GetPaused() || state.GetLayout().GetPlanned() != nil {
		return nil
	}

	change := changes[i]
	if change.Reshard == nil { // the whole shard goes to another placement
		return &rpc.LayoutStep{Step: &rpc.LayoutStep_Reassign{Reassign: &rpc.Reassign{Shard: change.Shard, Placement: change.Placement}}}
	}
	return &rpc.LayoutStep{Step: &rpc.LayoutStep_Plan{Plan: &rpc.PlannedCut{Cut: change.Reshard, Placement: change.Placement}}}
}
