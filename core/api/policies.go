package api

import (
	"cmp"
	"context"
	"fmt"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// GetPolicies returns the policy table as this node knows it.
func (o operatorService) GetPolicies(context.Context, *rpc.StatusRequest) (*rpc.Policies, error) {
	return cmp.Or(o.s.shards.State().GetPolicies(), &rpc.Policies{}), nil
}

// PlanPolicies says whether policies are valid, and what they would do to rooms.
func (o operatorService) PlanPolicies(ctx context.Context, req *rpc.PutPolicies) (*rpc.PolicyPlan, error) {
	return planner{o.s}.policies(ctx, o.s.newestState(ctx), req), nil
}

// SetPolicies replaces the policy table, unless the plan needs a confirmation that the request lacks.
func (o operatorService) SetPolicies(ctx context.Context, req *rpc.PutPolicies) (*rpc.ControlResult, error) {
	state := o.s.shards.State()
	// This node's state may be behind. Catch up with the leader before refusing the request because of that state, and
	// always if the cluster has a layout. Otherwise the local state will do, because control rejects a change that was
	// planned for another version of the policies.
	if state.GetLayout() != nil || control.CheckPolicies(state, req) != nil || rpc.PoliciesAllowed(state.GetLevel(), req.GetPolicies()) != nil {
		state = o.s.newestState(ctx)
	}

	plan := planner{o.s}.policies(ctx, state, req)
	if res := rejection(plan, req.GetAcceptLoss()); res != nil {
		res.Version = state.GetPolicies().GetVersion()
		return res, nil
	}

	put := &rpc.PutPolicies{Expect: req.GetExpect(), Policies: req.GetPolicies()}
	if state.GetLevel() >= rpc.LevelPolicyVersions {
		put.Basis = control.Basis(state)
		put.AcceptLoss = plan.GetImpact().GetNeedsConfirmation()
	}
	res, err := o.s.changeAndCatchUp(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_PutPolicies{PutPolicies: put}})
	return withPlan(res, plan), err
}

// GetPolicyVersions lists the versions of the policies, or returns one with its policies.
func (o operatorService) GetPolicyVersions(ctx context.Context, req *rpc.PolicyVersionsRequest) (*rpc.PolicyVersions, error) {
	if err := rpc.FeaturePolicyVersions.Require(o.s.newestState(ctx).GetLevel()); err != nil {
		return &rpc.PolicyVersions{Result: call.Refusal(err.Code, err.Message)}, nil
	}

	var all []*rpc.PolicyVersion
	o.s.shards.ViewControl(func(c *control.Control) { all = control.PolicyVersions(c) })
	out := &rpc.PolicyVersions{}
	for _, v := range all {
		if req.Version == nil {
			out.Versions = append(out.Versions, &rpc.PolicyVersion{Version: v.Version, TimeMs: v.TimeMs, Actor: v.Actor, Count: v.Count})
		} else if v.Version == req.GetVersion() {
			out.Versions = append(out.Versions, v)
		}
	}

	if len(out.Versions) == 0 {
		out.Result = call.Refusal(protocol.NotFound, fmt.Sprintf("version %d of the policies is not stored; the oldest is %d and the newest is %d",
			req.GetVersion(), all[0].Version, all[len(all)-1].Version))
	}
	return out, nil
}
