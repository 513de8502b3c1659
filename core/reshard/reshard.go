package reshard

import (
	"context"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A cachedPlan is the result of plan.Changes, which can take a second with hundreds of patterns.
type cachedPlan struct {
	generation, reshard uint64
	placements          *rpc.Placement // the first one: control replaces all of them together
	changes             []plan.Change
	err                 error
}

// changes is plan.Changes, calculated once for each state in which it may differ.
func (c *Coordinator) changes(state *rpc.ControlState) ([]plan.Change, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := cachedPlan{generation: state.GetLayout().GetWish(), reshard: rpc.NewestReshard(state), placements: state.GetPlacements()[0]}
	if p.generation != c.cached.generation || p.reshard != c.cached.reshard || p.placements != c.cached.placements {
		p.changes, p.err = plan.Changes(state)
		c.cached = p
	}
	return c.cached.changes, c.cached.err
}

// reshard does the next step of the planned reshard, or plans one.
func (c *Coordinator) reshard(ctx context.Context, state *rpc.ControlState) *note {
	planned := state.GetLayout().GetPlanned()
	reshard := planned.GetCut()
	switch {
	case planned == nil:
		return failed(c.record(ctx, c.nextReshard))
	case reshard.GetSplit() && !planned.GetPrepared() && !planned.GetCancelled():
		_, n := c.callAll(ctx, rpc.Holders(state, reshard.GetFrom()), func(ctx context.Context, p Peer) (*rpc.StepResult, error) {
			return p.PrepareSplit(ctx, reshard)
		})
		if n != nil {
			return n
		}
		return c.recordReshardStep(ctx, reshard, &rpc.LayoutStep{Step: &rpc.LayoutStep_Prepared{Prepared: true}})
	}
	res, err := callLeader(ctx, c, state, reshard.GetFrom(), func(ctx context.Context, p Peer) (*rpc.Result, error) {
		res, err := p.DecideCut(ctx, &rpc.CutShard{Cut: reshard, Cancel: planned.GetCancelled()})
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
		return c.recordReshardStep(ctx, reshard, &rpc.LayoutStep{Step: &rpc.LayoutStep_MustSplit{MustSplit: true}})
	}
	return failed(fmt.Errorf("the shard's leader refuses: %s", protocol.Code(res.GetCode()).Name()))
}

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
	switch {
	case i < 0 || state.GetLayout().GetPaused() || state.GetLayout().GetPlanned() != nil:
		return nil
	case changes[i].Reshard == nil:
		return &rpc.LayoutStep{Step: &rpc.LayoutStep_Reassign{Reassign: &rpc.Reassign{Shard: changes[i].Shard, Placement: changes[i].Placement}}}
	}
	return &rpc.LayoutStep{Step: &rpc.LayoutStep_Plan{Plan: &rpc.PlannedCut{Cut: changes[i].Reshard, Placement: changes[i].Placement}}}
}
