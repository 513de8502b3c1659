package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/view"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// policyTable is what GET returns and PUT accepts.
type policyTable struct {
	Version  uint64        `json:"version" doc:"grows with every change"`
	Policies []view.Policy `json:"policies" doc:"the first policy whose pattern matches a room's name applies; 0 means the built-in default"`
}

func (a *API) policies(ctx context.Context, _ *nothing) (*policyTable, error) {
	res, err := a.core.GetPolicies(ctx, &rpc.StatusRequest{})
	if err != nil {
		return nil, err
	}
	out := &policyTable{Version: res.GetVersion(), Policies: []view.Policy{}}
	for _, p := range res.GetPolicies() {
		out.Policies = append(out.Policies, *view.OfPolicy(p))
	}
	return out, nil
}

func (a *API) setPolicies(ctx context.Context, in *policyTable) (*policyTable, error) {
	put := &rpc.PutPolicies{Expect: in.Version}
	for i := range in.Policies {
		put.Policies = append(put.Policies, in.Policies[i].Wire())
	}
	res, err := view.SetPolicies(ctx, a.core, put)
	if err := failure(res, err); err != nil {
		return nil, err
	}
	return &policyTable{Version: res.GetVersion(), Policies: in.Policies}, nil
}
