package layout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// MoveReplicas changes the Raft group of a shard that this node leads. It adds all new members before it removes one, so
// the shard never has fewer copies than it is to have.
func (rec *Reconciler) MoveReplicas(ctx context.Context, want *rpc.Replicas) (*rpc.StepResult, error) {
	shard := rec.node.Shard(want.GetShard())
	state := rec.shards.State()
	if shard == nil || !shard.IsLeader() {
		return nil, errNotLeader
	}
	if rpc.ReplicasOf(state, want.GetShard()).GetRevision() != want.GetRevision() { // the caller may be a former leader of control
		return &rpc.StepResult{Waiting: "its leader does not have the newest layout yet"}, nil
	}

	res, err := move(ctx, shard, state, want, rec.space)
	if err == nil && res.GetWaiting() == "" && !want.GetSettled() {
		// An earlier call may have left a change that is not committed. Former members must not delete anything before it is.
		err = shard.Barrier(ctx)
	}
	return res, err
}

// move takes the next steps to give a shard's Raft group the wanted members. The result says what it is waiting for, and
// is empty once the group is complete.
func move(ctx context.Context, shard *replica.Shard, state *rpc.ControlState, want *rpc.Replicas, space *spaceCheck) (*rpc.StepResult, error) {
	var wanted []replica.Peer
	for _, n := range state.GetNodes() {
		if want.Wants(n.GetId()) {
			wanted = append(wanted, replica.Peer{ID: n.GetId(), Address: n.GetAddress(), Voter: slices.Contains(want.GetVoters(), n.GetId())})
		}
	}
	if len(want.GetVoters()) == 0 {
		return &rpc.StepResult{Waiting: "it has no voter left", Blocked: true}, nil
	}

	for _, p := range shard.Peers() {
		if shards.NodeOf(state, p.ID) == nil { // it was removed, and its successor may have its address
			if err := shard.RemovePeer(ctx, p.ID); err != nil {
				return nil, err
			}
		}
	}

	if res, err := addMembers(ctx, shard, wanted, space); res != nil || err != nil {
		return res, err
	}
	return removeMembers(ctx, shard, wanted)
}

// addMembers adds the wanted nodes to a shard, and copies the data to one voter at a time. It returns nil once all are
// members and the voters can vote, and otherwise what it is waiting for. A node that is down or lacks space does not delay
// the others.
func addMembers(ctx context.Context, shard *replica.Shard, wanted []replica.Peer, space *spaceCheck) (blocked *rpc.StepResult, _ error) {
	peers := shard.Peers()
	index := func(p replica.Peer) int {
		return slices.IndexFunc(peers, func(have replica.Peer) bool { return have.ID == p.ID })
	}
	// Voters come before learners. Within each group, nodes that are already members come first.
	order := func(p replica.Peer) int { return 2*rank(!p.Voter) + rank(index(p) < 0) }

	for _, p := range slices.SortedStableFunc(slices.Values(wanted), func(a, b replica.Peer) int { return order(a) - order(b) }) {
		i := index(p)
		if i < 0 {
			if res := space.objection(ctx, shard, p); res != nil {
				blocked = cmp.Or(blocked, res)
				continue
			}
		} else {
			p.Voter = p.Voter || peers[i].Voter // never demote a voter here: removeMembers does that
			if p == peers[i] {
				continue
			}
		}

		err := shard.AddPeer(ctx, p)
		switch {
		case err == nil:
		case !errors.Is(err, replica.ErrNotCaughtUp):
			return nil, err
		case shard.Responds(p.ID):
			return copying(shard, p), nil
		default:
			blocked = cmp.Or(blocked, notResponding(p))
		}
	}
	return blocked, nil
}

// copying returns the result for a member that has not caught up yet.
func copying(shard *replica.Shard, to replica.Peer) *rpc.StepResult {
	if !shard.Responds(to.ID) {
		return notResponding(to)
	}
	return &rpc.StepResult{Waiting: "copying to " + to.ID}
}

func notResponding(p replica.Peer) *rpc.StepResult {
	return &rpc.StepResult{Waiting: p.ID + " does not answer: start it, or remove it with barrage core remove", Blocked: true}
}

// removeMembers removes the members that are not wanted, and demotes the voters that should be learners.
func removeMembers(ctx context.Context, shard *replica.Shard, wanted []replica.Peer) (*rpc.StepResult, error) {
	extra := slices.DeleteFunc(shard.Peers(), func(p replica.Peer) bool { return slices.Contains(wanted, p) })
	if len(extra) == 0 {
		return &rpc.StepResult{}, nil
	}

	for _, p := range wanted {
		if err := shard.AwaitCaughtUp(ctx, p.ID); errors.Is(err, replica.ErrNotCaughtUp) {
			return copying(shard, p), nil
		} else if err != nil {
			return nil, err
		}
	}

	// A leader that is to go transfers its leadership first. Its successor gets the next call.
	leader, _, _ := shard.Leader()
	if slices.ContainsFunc(extra, func(p replica.Peer) bool { return p.ID == leader }) {
		to := shard.Preferred(slices.DeleteFunc(slices.Clone(wanted), func(p replica.Peer) bool { return !p.Voter }))
		if err := shard.Transfer(ctx, to.ID); err != nil && !errors.Is(err, replica.ErrBusy) {
			return nil, err
		}
		return &rpc.StepResult{Waiting: fmt.Sprintf("%s takes over as leader", to.ID)}, nil
	}

	var leaving []string
	for _, p := range extra {
		leaving = append(leaving, p.ID)
	}

	for len(leaving) > 0 {
		id, err := shard.AwaitDispensable(ctx, leaving)
		if errors.Is(err, replica.ErrNotCaughtUp) {
			return &rpc.StepResult{Waiting: "too few of its voters respond to remove one"}, nil
		} else if err != nil {
			return nil, err
		}

		if i := slices.IndexFunc(wanted, func(w replica.Peer) bool { return w.ID == id }); i >= 0 {
			// The node is still wanted, but as a learner. Adding it again changes its role.
			err = shard.AddPeer(ctx, wanted[i])
		} else {
			err = shard.RemovePeer(ctx, id)
		}
		if err != nil {
			return nil, err
		}
		leaving = slices.DeleteFunc(leaving, func(other string) bool { return other == id })
	}
	return &rpc.StepResult{}, nil
}

// rank sorts false before true.
func rank(b bool) int {
	if b {
		return 1
	}
	return 0
}
