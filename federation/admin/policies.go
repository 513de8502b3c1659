package admin

import (
	"context"
	"strconv"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// policyTable is a version of the policies.
type policyTable struct {
	Version  uint64           `json:"version" doc:"grows with every change"`
	Policies []service.Policy `json:"policies" doc:"the first policy whose pattern matches a room's name applies; 0 means the built-in default"`
}

func (a *API) policies(ctx context.Context, _ *nothing) (*policyTable, error) {
	res, err := a.core.GetPolicies(ctx, &rpc.StatusRequest{})
	if err != nil {
		return nil, err
	}
	return tableOf(res), nil
}

func tableOf(res *rpc.Policies) *policyTable {
	out := &policyTable{Version: res.GetVersion(), Policies: []service.Policy{}}
	for _, p := range res.GetPolicies() {
		out.Policies = append(out.Policies, *service.OfPolicy(p))
	}
	return out
}

// policyChange is the request and the response of a change, so that a client can edit a response and send it back.
type policyChange struct {
	Version    uint64              `json:"version" doc:"the current one; it grows with every change"`
	Policies   []service.Policy    `json:"policies" doc:"the first policy whose pattern matches a room's name applies; 0 means the built-in default"`
	AcceptLoss bool                `json:"accept_loss,omitempty" doc:"confirms that rooms lose messages or confinement, as the plan says"`
	Plan       *service.PolicyPlan `json:"plan,omitempty" doc:"in a response: what the change does to rooms. It has no meaning in a request"`
}

func (a *API) setPolicies(ctx context.Context, in *policyChange) (*policyChange, error) {
	res, err := service.SetPolicies(ctx, a.core, service.PolicyChange{Policies: in.Policies, Version: &in.Version, AcceptLoss: in.AcceptLoss})
	if err != nil {
		return nil, err
	}
	stored := tableOf(res.Table)
	return &policyChange{Version: stored.Version, Policies: stored.Policies, Plan: service.OfPlan(res.Plan)}, nil
}

func (a *API) planPolicies(ctx context.Context, in *policyChange) (*service.PolicyPlan, error) {
	res, err := service.SetPolicies(ctx, a.core, service.PolicyChange{Policies: in.Policies, Version: &in.Version, AcceptLoss: in.AcceptLoss, DryRun: true})
	if err != nil {
		return nil, err
	}
	if res.Plan.GetImpact() == nil {
		return nil, coreTooOld()
	}
	return service.OfPlan(res.Plan), nil
}

type applyPoliciesIn struct {
	Policies   []service.Policy `json:"policies" doc:"each replaces the policy with the same pattern; a new one goes before the first that matches all its rooms, or else last"`
	Version    *uint64          `json:"version,omitempty" doc:"change the policies only if this is still their version"`
	AcceptLoss bool             `json:"accept_loss,omitempty" doc:"confirms that rooms lose messages or confinement, as the plan says"`
	DryRun     bool             `json:"dry_run,omitempty" doc:"only return the plan"`
}

type appliedPolicies struct {
	Version uint64              `json:"version,omitempty" doc:"the new one; absent after a dry run"`
	Plan    *service.PolicyPlan `json:"plan,omitempty" doc:"what the change does to rooms"`
}

func (a *API) applyPolicies(ctx context.Context, in *applyPoliciesIn) (*appliedPolicies, error) {
	res, err := service.ApplyPolicies(ctx, a.core, service.PolicyChange{Policies: in.Policies, Version: in.Version, AcceptLoss: in.AcceptLoss, DryRun: in.DryRun})
	if err != nil {
		return nil, err
	}
	return &appliedPolicies{Version: res.Table.GetVersion(), Plan: service.OfPlan(res.Plan)}, nil
}

func (a *API) policyHistory(ctx context.Context, _ *nothing) (*service.PolicyHistory, error) {
	return service.ReadPolicyHistory(ctx, a.core)
}

type policyVersionIn struct {
	Version uint64 `path:"version"`
}

func (a *API) policyVersion(ctx context.Context, in *policyVersionIn) (*policyTable, error) {
	res, err := service.ReadPolicyVersion(ctx, a.core, in.Version)
	if err != nil {
		return nil, err
	}
	return tableOf(res), nil
}

type policyDiffIn struct {
	From string `query:"from" doc:"absent: the version before to"`
	To   string `query:"to" doc:"absent: the current version"`
}

func (a *API) diffPolicies(ctx context.Context, in *policyDiffIn) (*service.PolicyDiff, error) {
	var versions [2]*uint64 // from and to; nil if absent, because 0 is a valid version
	for i, text := range []string{in.From, in.To} {
		if n, err := strconv.ParseUint(text, 10, 64); err == nil {
			versions[i] = &n
		} else if text != "" {
			return nil, rest.Invalid("%.40q is not a version; GET /v1/policies/versions lists them", text)
		}
	}
	return service.DiffPolicyVersions(ctx, a.core, versions[0], versions[1])
}
