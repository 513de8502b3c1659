package rooms

import (
	"sync/atomic"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// policies finds the effective policy of a room. All defaults are filled in, by
// rpc.EffectivePolicy, so this package has none of its own.
type policies struct {
	core *upstream.Client
	hub  *hub.Hub
	last atomic.Pointer[policyVersion]
}

type policyVersion struct {
	cluster string
	version uint64
	table   *hub.PolicyTable
}

// of returns the policy of a room. For a room with members on this edge it includes the slow
// mode that moderators have set.
func (p *policies) of(room string) *rpc.Policy {
	if r := p.hub.Room(room); r != nil {
		if policy := r.Policy(); policy != nil {
			return policy
		}
	}
	return p.table().Of(room)
}

// table returns the operators' policies. It does not use the hub's copy, which follows the
// cluster's state with a delay: the first messages after a start would get the default policy.
func (p *policies) table() *hub.PolicyTable {
	state := p.core.State()
	cluster, version := state.GetCluster(), state.GetPolicies().GetVersion()

	last := p.last.Load()
	if last == nil || last.cluster != cluster || last.version != version {
		last = &policyVersion{cluster, version, hub.NewPolicyTable(state.GetPolicies())}
		p.last.Store(last)
	}
	return last.table
}
