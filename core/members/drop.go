package members

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Drop removes a node from every shard and from the control state. It refuses if a shard would lose its quorum.
func (m *Manager) Drop(ctx context.Context, req *rpc.RemoveNode) (*rpc.ControlResult, error) {
	id := req.GetId()
	// A forwarded request comes from the node that coordinates the removal, which has already made the checks below.
	if call.Forwarded(ctx) {
		if err := m.dropHere(ctx, id); err != nil {
			return call.Refusal(protocol.Unavailable, err.Error()), nil
		}
		return &rpc.ControlResult{}, nil
	}

	if shards.NodeOf(m.shards.State(), id) == nil {
		return call.Refusal(protocol.NotFound, "unknown node "+id+"; use an id from barrage core status"), nil
	}
	if !m.changing.TryLock() {
		return call.Refusal(protocol.Unavailable, "another node is being added or removed; try again"), nil
	}
	defer m.changing.Unlock()

	nodes, _ := m.cfg.Statuses(ctx)
	if err := cmp.Or(checkRefilled(m.shards.State(), nodes, id), safeToDrop(m.shards.State(), nodes, req, m.drill())); err != nil {
		return call.Refusal(protocol.Forbidden, err.Error()), nil
	}

	actor := call.Actor(ctx)
	if id == m.shards.Self().GetId() {
		return m.dropSelf(ctx, nodes, req)
	}

	dropRemotely := func(ctx context.Context, _ rpc.PeerClient, op rpc.OperatorClient) error {
		res, err := op.DropNode(call.Forwarding(ctx, actor), req)
		if err == nil && res.GetCode() != 0 {
			err = errors.New(res.GetMessage())
		}
		return err
	}

	// The node itself first transfers the leadership of its shards, and then the leaders remove it. Leadership may
	// change again meanwhile, so there are up to three rounds.
	const rounds = 3
	for round := range rounds {
		err := m.onEveryNode(ctx, "", dropRemotely, func() error { return m.dropHere(ctx, id) })
		if err != nil {
			return call.Refusal(protocol.Unavailable, err.Error()), nil
		}
		if m.isGone(id, req.GetLost()) {
			break
		}
		if round == rounds-1 {
			return call.Refusal(protocol.Unavailable, "the node is still a member of some shards; try again"), nil
		}
		select {
		case <-time.After(call.StatusTimeout / 2):
		case <-ctx.Done():
			return nil, status.FromContextError(ctx.Err()).Err()
		}
	}

	return m.control.Change(ctx, &rpc.ControlCommand{Actor: actor, Op: &rpc.ControlCommand_RemoveNode{RemoveNode: &rpc.RemoveNode{Id: id}}}), nil
}

// drill returns the drill that is running or about to begin, or nil.
func (m *Manager) drill() *rpc.Drill {
	d := m.shards.State().GetDrill()
	if now, _ := m.shards.Control().Time(); now >= rpc.DrillEnd(d) {
		return nil
	}
	return d
}

// dropSelf asks another node to remove this one. A removed node receives no more entries of its shards, so it could
// not see that the removal has succeeded.
func (m *Manager) dropSelf(ctx context.Context, nodes []*rpc.NodeStatus, req *rpc.RemoveNode) (*rpc.ControlResult, error) {
	m.StepDown(ctx, memberTimeout/2)
	for _, n := range nodes {
		if n.GetNode().GetId() == req.GetId() {
			continue
		}
		conn, err := m.peers.Conn(n.GetNode().GetAddress())
		if err != nil {
			return call.Refusal(protocol.Unavailable, err.Error()), nil
		}
		return rpc.NewOperatorClient(conn).DropNode(call.Delegating(ctx, call.Actor(ctx)), req)
	}
	return call.Refusal(protocol.Unavailable, "no other node responds"), nil
}

// dropHere removes a node from the shards that this node leads. If it is this node, it only transfers their
// leadership.
func (m *Manager) dropHere(ctx context.Context, id string) error {
	if id == m.shards.Self().GetId() {
		m.StepDown(ctx, memberTimeout/2)
		return nil
	}
	for _, shard := range m.shards.All() {
		if !shard.IsLeader() || !slices.ContainsFunc(shard.Peers(), func(p replica.Peer) bool { return p.ID == id }) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, memberTimeout)
		err := shard.RemovePeer(ctx, id)
		cancel()
		if err != nil {
			return fmt.Errorf("remove %s from shard %d: %w", id, shard.ID(), err)
		}
	}
	return nil
}

// isGone reports whether the node is in none of the shards, as far as this node knows. A lost node may remain in
// shards without a leader.
func (m *Manager) isGone(id string, lost bool) bool {
	for _, shard := range m.shards.Served() {
		if _, _, led := shard.Leader(); lost && !led && shard.ID() != shards.ControlID {
			continue
		}
		if slices.ContainsFunc(shard.Peers(), func(p replica.Peer) bool { return p.ID == id }) {
			return false
		}
	}
	return true
}

// checkRefilled refuses to remove a running node while one of its shards is still short of voters after an earlier
// removal. Otherwise a script that removes several nodes could leave only one copy of that shard.
func checkRefilled(state *rpc.ControlState, responded []*rpc.NodeStatus, id string) error {
	if !slices.ContainsFunc(responded, func(n *rpc.NodeStatus) bool { return n.GetNode().GetId() == id }) {
		return nil
	}
	for _, shard := range rpc.NewestShards(responded) {
		r := rpc.ReplicasOf(state, shard.GetShard())
		p := rpc.PlacementOf(state, shard.GetShard())
		if voters := shard.GetVoters(); r != nil && slices.Contains(voters, id) && len(voters) < int(p.GetVoters()) {
			return fmt.Errorf("shard %d has only %d of its %d voters: wait until barrage placement show %s says that it has all, or add a node for it",
				shard.GetShard(), len(voters), p.GetVoters(), p.GetName())
		}
	}
	return nil
}

// safeToDrop returns an error if a node cannot be removed safely. Each of its shards must have a quorum now, and must keep
// one without this node and without the nodes that the drill disconnects. drill may be nil.
func safeToDrop(state *rpc.ControlState, responded []*rpc.NodeStatus, req *rpc.RemoveNode, drill *rpc.Drill) error {
	id := req.GetId()
	isNode := func(n *rpc.NodeStatus) bool { return n.GetNode().GetId() == id }
	if req.GetLost() && slices.ContainsFunc(responded, isNode) {
		return fmt.Errorf("%s responds, so it is not lost: check the id, or remove it without --lost", id)
	}

	stillUp := slices.DeleteFunc(slices.Clone(responded), func(n *rpc.NodeStatus) bool {
		_, partitioned := rpc.DrillFarEnd(drill, n.GetNode().GetRegion())
		return isNode(n) || partitioned || rpc.DrillHits(drill, n.GetNode().GetRegion(), rpc.PartCore, n.GetNode().GetId())
	})

	for _, shard := range rpc.AllShards(state, responded) {
		number := shard.GetShard()
		votersLeft := len(shard.GetVoters())
		votersUp := len(survey.WorkingVoters(shard, stillUp))
		if slices.Contains(shard.GetVoters(), id) {
			votersLeft--
		} else if !slices.Contains(shard.GetNonvoters(), id) && !rpc.ReplicasOf(state, number).Holds(id) {
			continue // the node has no replica of this shard
		}

		switch quorum := survey.HasQuorum(shard, responded); {
		case !quorum && number == shards.ControlID:
			return errors.New("the control shard has no quorum: start its other nodes first, or if they are lost follow the runbook lost-majority")
		case !quorum && req.GetLost():
			// The operator has declared the node's data lost, so there is no copy to protect.
		case !quorum:
			return fmt.Errorf("shard %d has no quorum, and %s may have its last copy: start its nodes with their data, or if that is lost follow the runbook lost-zone", number, id)
		case votersLeft == 0:
			return fmt.Errorf("%s is the last voter of shard %d: add another node first", id, number)
		case votersUp <= votersLeft/2 && drill != nil:
			return fmt.Errorf("without %s, shard %d could lose its majority during the running drill: wait until that has ended", id, number)
		case votersUp <= votersLeft/2:
			return fmt.Errorf("without %s, only %d of the remaining %d voters of shard %d would be up and follow the leader: start or repair the others first, or if they are lost follow the runbook lost-majority", id, votersUp, votersLeft, number)
		}
	}
	return nil
}
