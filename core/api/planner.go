package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/impact"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/effect"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// countTimeout bounds the wait for the shards' numbers. The change itself must still fit into call.Timeout.
	countTimeout = 3 * time.Second
	// planAttempts bounds how often a plan starts again because a shard was split meanwhile.
	planAttempts = 4
	// countPage is how many rooms are copied at once. The shard applies no entry meanwhile.
	countPage = 2000
)

// planner makes the plans for changes of policies and of placements' patterns.
type planner struct{ s *Server }

// policies returns what replacing the policy table would do. If the table is invalid, the plan's Result is the refusal.
func (p planner) policies(ctx context.Context, state *rpc.ControlState, req *rpc.PutPolicies) *rpc.PolicyPlan {
	if err := cmp.Or(rpc.PoliciesAllowed(state.GetLevel(), req.GetPolicies()), control.CheckPolicies(state, req)); err != nil {
		return &rpc.PolicyPlan{Result: call.Refusal(err.Code, err.Message)}
	}
	after := rpc.ShallowState(state)
	after.Policies = &rpc.Policies{Policies: req.GetPolicies()}
	return p.preview(ctx, state, after)
}

// placement returns what a changed placement would do. If it is invalid, the plan's Result is the refusal.
func (p planner) placement(ctx context.Context, state *rpc.ControlState, changed *rpc.Placement) *rpc.PolicyPlan {
	for _, pattern := range changed.GetRooms() { // control cannot check this, because it depends on the version of Unicode
		if !rpc.CanMatchRoom(pattern) {
			return &rpc.PolicyPlan{Result: call.Refusal(protocol.BadArgument, fmt.Sprintf("rooms %q: no valid room name matches this pattern; the only wildcard is *", pattern))}
		}
	}

	after := rpc.ShallowState(state)
	after.Placements = slices.DeleteFunc(slices.Clone(state.GetPlacements()), func(q *rpc.Placement) bool { return q.GetName() == changed.GetName() })
	after.Placements = append(after.Placements, changed)
	return p.preview(ctx, state, after)
}

// preview compares the control states before and after a change, and has the shards count the affected rooms.
func (p planner) preview(ctx context.Context, before, after *rpc.ControlState) *rpc.PolicyPlan {
	preview := &rpc.PolicyPlan{}
	if after.GetLayout() != nil || len(after.GetPlacements()) > 1 {
		var err error
		if preview, err = plan.Preview(after); err != nil {
			return &rpc.PolicyPlan{Result: call.Refusal(protocol.BadArgument, err.Error())}
		}
	}

	// All attempts share one time budget. It leaves at least half of the call's time for the change itself.
	timeLeft := countTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeLeft = min(timeLeft, time.Until(deadline)/2)
	}

	for range planAttempts {
		change := impact.New(before, after)
		preview.Impact = change.Assess(func(ids []uint32) map[uint32][]*rpc.PolicyEffect {
			began := time.Now()
			defer func() { timeLeft -= time.Since(began) }()
			return p.count(ctx, timeLeft, before, change.Query(), ids)
		})

		// Count again only if a split has kept shards from being counted, and there is time left.
		current := p.s.shards.State()
		onlySplit := rpc.NewestReshard(current) > rpc.NewestReshard(before) && control.Basis(current) == control.Basis(before)
		if len(preview.Impact.UncountedShards) == 0 || !onlySplit || timeLeft <= 0 {
			break
		}
		before = current
	}
	return preview
}

// count returns the effects in the shards that respond in time. It gives up if the routes of state become outdated.
func (p planner) count(ctx context.Context, timeout time.Duration, state *rpc.ControlState, query *rpc.PlanQuery, ids []uint32) map[uint32][]*rpc.PolicyEffect {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	counted := map[uint32][]*rpc.PolicyEffect{}
	err := p.s.reroute(ctx, func(current *rpc.ControlState) error {
		var requests []*shardRequest
		for _, id := range ids {
			if _, ok := counted[id]; !ok {
				requests = append(requests, &shardRequest{query: &rpc.ShardQuery{Shard: id, Fresh: true, Query: &rpc.ShardQuery_Plan{Plan: query}}})
			}
		}

		err := p.s.queryShards(ctx, state, requests)
		for _, request := range requests {
			if request.response != nil {
				counted[request.query.GetShard()] = request.response.GetEffects()
			}
		}

		// Retrying with outdated routes cannot succeed. Returning nil ends the retries, and preview can start again.
		if rpc.NewestReshard(current) > rpc.NewestReshard(state) {
			return nil
		}
		return err
	})
	if err != nil {
		p.s.log.Warn("could not count all rooms for a plan", "error", err)
	}
	return counted
}

// countHere counts the effects on the rooms of this node's replica.
func (p planner) countHere(ctx context.Context, shard *replica.Shard, q *rpc.PlanQuery) (*rpc.ShardAnswer, error) {
	change := impact.New(q.GetBefore(), q.GetAfter())
	tally := impact.Tally{}
	now, _ := shard.Time()
	for cursor := ""; ; {
		var page []msglog.Retained
		shards.ViewRooms(shard, func(rooms *room.Shard) { page = rooms.ListRetained(cursor, countPage) })
		if len(page) == 0 {
			return &rpc.ShardAnswer{Effects: tally.Effects()}, nil
		}

		var failed error
		err := shards.Read(ctx, p.s.historyReads, shard, func(snapshot machine.Reader) {
			store := cancelableReader{snapshot, ctx.Err}
			for _, r := range page {
				retained := func(policy *rpc.Policy) (uint64, error) { return r.Under(store, policy, now) }
				failed = cmp.Or(change.Count(tally, r.Room, r.Kept, retained), ctx.Err())
				if failed != nil {
					return
				}
			}
		})
		if err := cmp.Or(err, failed); err != nil {
			return nil, err
		}
		cursor = page[len(page)-1].Room
	}
}

// cancelableReader ends a scan when err returns an error. One room can have gigabytes.
type cancelableReader struct {
	machine.Reader
	err func() error
}

func (r cancelableReader) Scan(lo, hi []byte, reverse bool, visit func(key, value []byte) bool) error {
	err := r.Reader.Scan(lo, hi, reverse, func(key, value []byte) bool { return r.err() == nil && visit(key, value) })
	return cmp.Or(err, r.err())
}

// rejection returns the refusal of a change that is invalid, or that causes a loss which the caller has not accepted.
// Otherwise it returns nil. The message describes the loss, because older clients do not show the plan.
func rejection(preview *rpc.PolicyPlan, accepted bool) *rpc.ControlResult {
	found := preview.GetImpact()
	if accepted || !found.GetNeedsConfirmation() {
		return preview.GetResult()
	}

	reason := "the patterns are too complex to rule out a loss"
	if effects := found.GetEffects(); len(effects) > 0 && effects[0].GetNeedsConfirmation() {
		reason = effect.Describe(effects[0])
	}
	if ids := found.GetUncountedShards(); len(ids) > 0 {
		reason += fmt.Sprintf(". The rooms of the shards %v could not be counted", ids)
	}

	res := call.Refusal(protocol.Forbidden, "nothing was changed, because rooms would lose messages or confinement: "+reason+
		". If you mean that, add --accept-loss (admin API: accept_loss). Clients up to 0.3.0 must be upgraded for that")
	res.Plan = preview
	return res
}

// withPlan adds the plan to the result of a change that was made.
func withPlan(res *rpc.ControlResult, preview *rpc.PolicyPlan) *rpc.ControlResult {
	if res == nil || res.GetCode() != 0 {
		return res
	}
	return &rpc.ControlResult{Version: res.GetVersion(), Plan: preview}
}
