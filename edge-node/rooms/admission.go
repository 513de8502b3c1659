package rooms

import (
	"context"

	"github.com/barrage-im/barrage/edge-node/admission"
	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A gate is a question to the admission check, with the policy that applies to it.
type gate struct {
	policy string // whether users pass (Open) or not (Closed) while the check is down; empty: it is not queried
	admission.Query
}

// gates returns the two questions that the admission check must allow before a caller uses a room. The
// first is "connect", for requests only: a connection has passed it already. The second is "join", if there is a room.
// Services are not checked, because they are the application itself. Neither are moderation feeds.
func (s *Service) gates(c Caller, room string, policy *rpc.Policy) (g [2]gate) {
	claims := c.Claims()
	if claims.Service {
		return g
	}

	if _, isRequest := c.(request); isRequest {
		g[0] = gate{s.admission.ConnectPolicy(), admission.Query{User: claims.User, Name: claims.Name, Tags: claims.Tags}}
	}
	if room != "" && policy.GetAdmission() != "" && !protocol.IsFeed(room) {
		g[1] = gate{policy.GetAdmission(), JoinQuery(claims, policy, room)}
	}
	return g
}

// JoinQuery returns what the admission check is asked about a room. The role leaves out the room's
// settings, which an edge may not have before the join.
func JoinQuery(claims *auth.Claims, policy *rpc.Policy, room string) admission.Query {
	d := rights.Decide(callerOf(claims), rights.Join, rights.Target{}, rights.Room{Name: room, Policy: policy})
	return admission.Query{User: claims.User, Name: claims.Name, Room: room, Role: d.Role, Tags: claims.Tags}
}

// knownAdmission returns the admission check's decision if it is available without a request. If known is false, the
// caller must use awaitAdmission.
func (s *Service) knownAdmission(c Caller, room string, policy *rpc.Policy) (refusal *protocol.Error, known bool) {
	for _, g := range s.gates(c, room, policy) {
		refusal, known = s.admission.Known(g.policy, g.Query)
		if refusal != nil || !known {
			return refusal, known
		}
	}
	return nil, true
}

// awaitAdmission returns the admission check's decision about a caller.
func (s *Service) awaitAdmission(ctx context.Context, c Caller, room string) *protocol.Error {
	for _, g := range s.gates(c, room, s.policies.of(room)) {
		if g.policy == admission.Closed && c.InRoom(g.Room) {
			g.policy = admission.Open // the user was admitted, and must not fall silent while the check is down
		}
		if refusal := s.admission.Admit(ctx, g.policy, g.Query); refusal != nil {
			return refusal
		}
	}
	return nil
}
