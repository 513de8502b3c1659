package layout

import (
	"context"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The wire and the stored data keep their released names: a split is an rpc.Cut there, and the generation of the
// desired layout is Layout.Wish.

// planInputs identify all that the result of plan.Changes depends on.
type planInputs struct {
	generation     uint64
	newestSplit    uint64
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
		newestSplit:    rpc.NewestReshard(state),
		firstPlacement: state.GetPlacements()[0],
	}
	if inputs != c.cached.inputs {
		changes, err := plan.Changes(state)
		c.cached = cachedPlan{inputs: inputs, changes: changes, err: err}
	}
	return c.cached.changes, c.cached.err
}

// advanceSplit does the next step of a split: it is planned, prepared if it creates a shard, and then decided by its shard.
func (c *Coordinator) advanceSplit(ctx context.Context, state *rpc.ControlState) *note {
	planned := state.GetLayout().GetPlanned()
	if planned == nil {
		return failed(c.record(ctx, c.nextSplit))
	}

	needsPreparation := planned.GetCut().GetSplit() && !planned.GetPrepared() && !planned.GetCancelled()
	if needsPreparation {
		return c.prepareSplit(ctx, state, planned.GetCut())
	}
	return c.decideSplit(ctx, state, planned.GetCut(), planned.GetCancelled())
}

// prepareSplit has every replica copy the rooms in advance, and records when all have finished.
func (c *Coordinator) prepareSplit(ctx context.Context, state *rpc.ControlState, split *rpc.Cut) *note {
	_, pending := c.callAll(ctx, rpc.Holders(state, split.GetFrom()), func(ctx context.Context, p Peer) (*rpc.StepResult, error) {
		return p.PrepareSplit(ctx, split)
	})
	if pending != nil {
		return pending
	}
	return c.recordSplitStep(ctx, split, &rpc.LayoutStep{Step: &rpc.LayoutStep_Prepared{Prepared: true}})
}

// decideSplit asks the shard's leader to carry out or cancel a split, and records the outcome.
func (c *Coordinator) decideSplit(ctx context.Context, state *rpc.ControlState, split *rpc.Cut, cancel bool) *note {
	res, err := callLeader(ctx, c, state, split.GetFrom(), func(ctx context.Context, p Peer) (*rpc.Result, error) {
		res, err := p.DecideCut(ctx, &rpc.CutShard{Cut: split, Cancel: cancel})
		if code := protocol.Code(res.GetCode()); code == protocol.NotLeader || code == protocol.NoLeader || code == protocol.Unavailable {
			return nil, errNotLeader
		}
		return res, err
	})

	switch {
	case err != nil:
		return failed(err)
	case res.GetCut() != nil:
		return c.recordSplitStep(ctx, split, &rpc.LayoutStep{Step: &rpc.LayoutStep_Decided{Decided: res.GetCut()}})
	case res.GetCode() == 0 && !split.GetSplit():
		// The shard cannot reassign the names to an existing shard, so they need a new one.
		return c.recordSplitStep(ctx, split, &rpc.LayoutStep{Step: &rpc.LayoutStep_MustSplit{MustSplit: true}})
	}
	return failed(fmt.Errorf("the shard's leader refuses: %s", protocol.Code(res.GetCode()).Name()))
}

// recordSplitStep records a step, unless its split is no longer the planned one.
func (c *Coordinator) recordSplitStep(ctx context.Context, split *rpc.Cut, step *rpc.LayoutStep) *note {
	return failed(c.record(ctx, func(state *rpc.ControlState) *rpc.LayoutStep {
		if state.GetLayout().GetPlanned().GetCut().GetId() != split.GetId() {
			return nil
		}
		return step
	}))
}

// nextSplit returns the first change that can begin. The replicas of a shard stay where they are while it is split.
func (c *Coordinator) nextSplit(state *rpc.ControlState) *rpc.LayoutStep {
	changes, _ := c.changes(state) // progress reports the error
	i := slices.IndexFunc(changes, func(ch plan.Change) bool { return ch.Split == nil || rpc.ReplicasOf(state, ch.Shard).GetSettled() })
	if i < 0 || state.GetLayout().GetPaused() || state.GetLayout().GetPlanned() != nil {
		return nil
	}

	change := changes[i]
	if change.Split == nil { // the whole shard goes to another placement
		return &rpc.LayoutStep{Step: &rpc.LayoutStep_Reassign{Reassign: &rpc.Reassign{Shard: change.Shard, Placement: change.Placement}}}
	}
	return &rpc.LayoutStep{Step: &rpc.LayoutStep_Plan{Plan: &rpc.PlannedCut{Cut: change.Split, Placement: change.Placement}}}
}
