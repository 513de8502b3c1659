package api

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/layout"
	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// startLayout begins the work on the layout, with the opened replicas.
func (s *Server) startLayout() {
	s.reconciler = layout.NewReconciler(s.node, s.shards, s.peers, s.catchUpWithControl, s.log)
	s.wg.Go(func() { s.reconciler.Run(s.ctx) })
	s.wg.Go(func() { s.coordinator.Run(s.ctx) })
}

func (s *Server) catchUpWithControl(ctx context.Context) error {
	return s.catchUp(ctx, []*replica.Shard{s.shards.Control()})
}

// newestState returns the control state with all changes that were made before the call, unless control has no leader.
func (s *Server) newestState(ctx context.Context) (state *rpc.ControlState) {
	_ = s.catchUpWithControl(ctx) // without a leader, a change is refused anyway
	s.shards.ViewControl(func(c *control.Control) { state = c.State() })
	return state
}

// SetPlacement adds, changes or removes a placement.
func (o operatorService) SetPlacement(ctx context.Context, req *rpc.ChangePlacement) (*rpc.ControlResult, error) {
	state := o.s.newestState(ctx)
	placement, refused := control.ChangedPlacement(state, req)
	if refused := cmp.Or(refused, rpc.PlacementRoomsAllowed(state.GetLevel(), req)); refused != nil {
		return call.Refusal(refused.Code, refused.Message), nil
	}
	if placement != nil && !proto.Equal(placement, rpc.FindPlacement(state, placement.GetName())) {
		if err := plan.Check(state, placement); err != nil {
			return call.Refusal(protocol.BadArgument, err.Error()), nil
		}
	}

	// The command gets AcceptLoss and Basis from this node's plan, never from the caller.
	var preview *rpc.PolicyPlan
	change := proto.CloneOf(req)
	change.AcceptLoss = false
	change.Basis = 0
	if placement != nil && req.GetRooms() != nil {
		preview = planner{o.s}.placement(ctx, state, placement)
		if res := rejection(preview, req.GetAcceptLoss() || req.GetDryRun()); res != nil {
			return res, nil
		}
		change.AcceptLoss = preview.GetImpact().GetNeedsConfirmation()
		change.Basis = control.Basis(state)
	}

	if req.GetDryRun() {
		return &rpc.ControlResult{Plan: preview}, nil
	}
	res, err := o.s.changeLayout(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_ChangePlacement{ChangePlacement: change}})
	return withPlan(res, preview), err
}

// RequestSplit notes that a shard is to be split in two, or takes that back.
func (o operatorService) RequestSplit(ctx context.Context, req *rpc.SplitShard) (*rpc.ControlResult, error) {
	return o.s.changeLayout(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_SplitShard{SplitShard: proto.CloneOf(req)}})
}

// SetLayoutPaused pauses or resumes the splits and moves.
func (o operatorService) SetLayoutPaused(ctx context.Context, req *rpc.PauseLayout) (*rpc.ControlResult, error) {
	return o.s.changeLayout(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_PauseLayout{PauseLayout: proto.CloneOf(req)}})
}

// changeLayout proposes a change of the layout. It checks the level first, because older replicas would stop at the
// command.
func (s *Server) changeLayout(ctx context.Context, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	if err := rpc.FeaturePlacements.Require(s.shards.Control().Level()); err != nil {
		return call.Refusal(err.Code, err.Message), nil
	}
	return s.changeAndCatchUp(ctx, cmd)
}

// changeAndCatchUp makes a change, and waits until this node has applied it, because the caller reads the progress here next.
func (s *Server) changeAndCatchUp(ctx context.Context, cmd *rpc.ControlCommand) (*rpc.ControlResult, error) {
	res, err := s.change(ctx, cmd)
	// Without a layout, new policies move no rooms, so there is no progress to wait for.
	if err == nil && res.GetCode() == 0 && (cmd.GetPutPolicies() == nil || s.shards.State().GetLayout() != nil) {
		_ = s.catchUpWithControl(ctx) // the change is made in any case
	}
	return res, err
}

// checkDrill refuses a drill that would stop control or a shard. Without a layout, control checks that itself.
func (s *Server) checkDrill(ctx context.Context, d *rpc.Drill) error {
	if d.GetForMs() == 0 { // it ends a drill
		return nil
	}
	state := s.newestState(ctx)
	if state.GetLayout() == nil {
		return nil
	}
	nodes, _ := s.callAll(ctx)
	return plan.CheckDrill(state, rpc.AllShards(state, nodes), d)
}

// MoveReplicas changes the members of a shard that this node leads.
func (p peerService) MoveReplicas(ctx context.Context, req *rpc.Replicas) (*rpc.StepResult, error) {
	return p.s.reconciler.MoveReplicas(ctx, req)
}

// CleanUp says whether this node has deleted the replicas that have moved away.
func (p peerService) CleanUp(ctx context.Context, req *rpc.CleanUpRequest) (*rpc.StepResult, error) {
	return p.s.reconciler.CleanUp(ctx, req)
}
