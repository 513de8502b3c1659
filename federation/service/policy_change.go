package service

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A PolicyChange is the argument of SetPolicies and ApplyPolicies.
type PolicyChange struct {
	Policies []Policy
	// Version is the version to replace; nil: the current one.
	Version *uint64
	// AcceptLoss confirms that rooms lose messages or confinement.
	AcceptLoss bool
	// DryRun only returns the plan. Core nodes that cannot plan fail with codes.Unimplemented.
	DryRun bool
	// PlanMoves first requests the plan if rooms may move, because older core nodes do not return
	// it with the change. The command sets it, to print the moves.
	PlanMoves bool
}

// A PolicyResult is the outcome of a PolicyChange.
type PolicyResult struct {
	Table *rpc.Policies   // as stored; nil after a dry run
	Plan  *rpc.PolicyPlan // nil if core has not computed it
}

// SetPolicies replaces the whole table. If core refuses it, the result may still have the plan.
func SetPolicies(ctx context.Context, core rpc.OperatorClient, change PolicyChange) (PolicyResult, error) {
	var current *rpc.Policies
	var err error
	if change.Version == nil || change.PlanMoves {
		current, err = core.GetPolicies(ctx, &rpc.StatusRequest{})
		if err != nil {
			return PolicyResult{}, err
		}
	}

	put := &rpc.PutPolicies{Expect: current.GetVersion(), AcceptLoss: change.AcceptLoss}
	if change.Version != nil {
		put.Expect = *change.Version
	}
	for i := range change.Policies {
		put.Policies = append(put.Policies, change.Policies[i].Wire())
	}
	return putPolicies(ctx, core, change, current, put)
}

// putPolicies plans or stores a table, as the options of change say. current is the table that it replaces.
func putPolicies(ctx context.Context, core rpc.OperatorClient, change PolicyChange, current *rpc.Policies, put *rpc.PutPolicies) (out PolicyResult, err error) {
	if change.DryRun {
		out.Plan, err = core.PlanPolicies(ctx, put)
		return out, callError(out.Plan.GetResult(), err)
	}

	if change.PlanMoves && movesRooms(current.GetPolicies(), put.GetPolicies()) {
		out.Plan, err = core.PlanPolicies(ctx, put)
		if err != nil && status.Code(err) != codes.Unimplemented {
			return out, err
		}
	}

	if err := checkPolicyLevel(ctx, core, put.GetPolicies()); err != nil {
		return PolicyResult{}, err
	}
	res, err := core.SetPolicies(ctx, put)
	out.Plan = cmp.Or(res.GetPlan(), out.Plan)
	if err := planError(res, err); err != nil {
		return out, err
	}
	out.Table = &rpc.Policies{Version: res.GetVersion(), Policies: put.GetPolicies()}
	return out, nil
}

// checkPolicyLevel rejects fields that need a higher level. Older core nodes would store and ignore them.
func checkPolicyLevel(ctx context.Context, core rpc.OperatorClient, policies []*rpc.Policy) error {
	// Policies that are allowed at every level need no request for the cluster's level.
	if rpc.PoliciesAllowed(0, policies) == nil {
		return nil
	}
	st, err := core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	if err := rpc.PoliciesAllowed(rpc.AsLevel(st.GetState().GetLevel()), policies); err != nil {
		return err
	}
	return nil
}

// movesRooms reports whether new policies may give a room another placement than the old ones.
func movesRooms(old, next []*rpc.Policy) bool { return !slices.Equal(choices(old), choices(next)) }

// choices returns pairs of a pattern and its placement. It drops trailing pairs with the default placement, because they have no effect.
func choices(policies []*rpc.Policy) (all [][2]string) {
	end := 0
	for _, p := range policies {
		if protocol.IsFeed(p.GetPattern()) {
			continue
		}
		name := cmp.Or(p.GetPlacement(), rpc.DefaultPlacement)
		all = append(all, [2]string{p.GetPattern(), name})
		if name != rpc.DefaultPlacement {
			end = len(all)
		}
	}
	return all[:end]
}
