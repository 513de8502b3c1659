package members

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Add makes the caller a member of every shard, or of control if there is a layout. Control's leader records the node and
// forwards the request to the leaders of the other shards. The caller repeats the request until it succeeds; repeating it
// later is harmless.
func (m *Manager) Add(ctx context.Context, req *rpc.JoinRequest) (*rpc.JoinResponse, error) {
	node := req.GetNode()
	from, _ := call.Caller(ctx)
	isForwarded := call.Forwarded(ctx)
	if !isForwarded && from.Name != shards.BaseName(node.GetId()) && from.Name != node.GetId() {
		return nil, status.Errorf(codes.PermissionDenied, "%s may not join as node %q", from, node.GetId())
	}

	// A forwarded request comes from control's leader, which has already recorded the node.
	if isForwarded {
		return m.joinResponse(m.addHere(ctx, node)), nil
	}

	controlShard := m.shards.Control()
	if !controlShard.IsLeader() {
		_, leader, _ := controlShard.Leader()
		return &rpc.JoinResponse{Code: uint32(protocol.NotLeader), Message: "this node does not lead control", Leader: leader, State: m.shards.State()}, nil
	}

	err := m.join(ctx, req, from.String(), false)
	if errors.As(err, new(*claim.Conflict)) {
		m.log.Warn("refused a second process with the name of a running member", "node", node.GetId(), "address", node.GetAddress())
	} else if err != nil {
		m.log.Warn("a node could not join yet; it will retry", "node", node.GetId(), "error", err)
	}
	return m.joinResponse(err), nil
}

func (m *Manager) joinResponse(err error) *rpc.JoinResponse {
	out := &rpc.JoinResponse{State: m.shards.State()}
	if refused, ok := errors.AsType[*protocol.Error](err); ok {
		out.Code, out.Message = uint32(refused.Code), refused.Message
	} else if conflict, ok := errors.AsType[*claim.Conflict](err); ok {
		// Older releases do not know Occupied. The code makes them end, and show the message.
		out.Code, out.Message = uint32(protocol.Forbidden), conflict.Reason
		out.Occupied = true
	} else if err != nil {
		out.Code, out.Message = uint32(protocol.Unavailable), err.Error()
	}
	return out
}

// join adds a node to the control state and to its shards. It runs on control's leader, for one node at a time.
func (m *Manager) join(ctx context.Context, req *rpc.JoinRequest, actor string, isSelf bool) error {
	if !m.changing.TryLock() {
		return errors.New("another node is being added or removed; try again")
	}
	defer m.changing.Unlock()

	// Control refuses a removed node, and says what to do. Nothing else may change for it.
	node := req.GetNode()
	if claim.IsRemoved(node.GetId(), m.shards.State()) {
		return m.putNode(ctx, actor, node)
	}
	if err := m.admit(ctx, req, isSelf); err != nil {
		return err
	}

	// The node has responded at its address, so a member that is still recorded there has lost it.
	if holder := formerHolder(m.shards.State(), node); holder != nil {
		holder = proto.CloneOf(holder)
		holder.Address = placeholder(holder.GetId(), holder.GetAddress())
		if err := m.putNode(ctx, actor, holder); err != nil {
			return err
		}
	}
	if err := m.putNode(ctx, actor, node); err != nil {
		return err
	}

	// Only a shard's leader can add a member, so every node is asked.
	addRemotely := func(ctx context.Context, peer rpc.PeerClient, _ rpc.OperatorClient) error {
		res, err := peer.Join(call.Forwarding(ctx, actor), &rpc.JoinRequest{Node: node})
		if err == nil && res.GetCode() != 0 {
			err = errors.New(res.GetMessage())
		}
		return err
	}
	if err := m.onEveryNode(ctx, node.GetId(), addRemotely, func() error { return m.addHere(ctx, node) }); err != nil {
		return err
	}

	for _, shard := range m.shards.All() {
		if _, missing := m.missing(shard, node); missing {
			return fmt.Errorf("shard %d has no leader that could add the node, or this node has not received the change yet; try again", shard.ID())
		}
	}

	// The node is now a member under its new ID, so its earlier IDs can leave the control state.
	for _, old := range m.predecessors(node) {
		res, err := m.control.ProposeHere(ctx, &rpc.ControlCommand{
			Actor: actor, Op: &rpc.ControlCommand_RemoveNode{RemoveNode: &rpc.RemoveNode{Id: old}},
		})
		if err != nil || res.GetCode() != 0 {
			m.log.Warn("could not remove the node's previous ID", "node", old, "message", res.GetMessage(), "error", err)
		}
	}
	return nil
}

func (m *Manager) putNode(ctx context.Context, actor string, node *rpc.Node) error {
	res, err := m.control.ProposeHere(ctx, PutNode(actor, node))
	if err != nil {
		return err
	}
	if code := protocol.Code(res.GetCode()); code != protocol.OK {
		return &protocol.Error{Code: code, Message: res.GetMessage()}
	}
	return nil
}

// predecessors returns the earlier IDs of the same node, whose data is lost.
func (m *Manager) predecessors(node *rpc.Node) []string { return otherIDs(m.shards.State(), node) }

func otherIDs(state *rpc.ControlState, node *rpc.Node) (ids []string) {
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() && n.GetId() != node.GetId() && shards.BaseName(n.GetId()) == shards.BaseName(node.GetId()) {
			ids = append(ids, n.GetId())
		}
	}
	return ids
}

// addHere adds a node to the shards that this node leads.
func (m *Manager) addHere(ctx context.Context, node *rpc.Node) error {
	oldIDs := m.predecessors(node)
	for _, shard := range m.shards.All() {
		if !shard.IsLeader() {
			continue
		}
		if err := m.addTo(ctx, shard, node, oldIDs); err != nil {
			return fmt.Errorf("add %s to shard %d: %w", node.GetId(), shard.ID(), err)
		}
	}
	return nil
}

// addTo removes a node's earlier IDs from a shard that this node leads, frees its address, and then adds the node if the shard
// should have it.
func (m *Manager) addTo(ctx context.Context, shard *replica.Shard, node *rpc.Node, oldIDs []string) error {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	for _, p := range shard.Peers() {
		var err error
		switch {
		case slices.Contains(oldIDs, p.ID):
			err = shard.RemovePeer(ctx, p.ID)
		case p.Address == node.GetAddress() && p.ID != node.GetId():
			err = shard.SetAddress(ctx, p.ID, placeholder(p.ID, p.Address))
		}
		if err != nil {
			return err
		}
	}

	if p, missing := m.missing(shard, node); missing {
		return shard.AddPeer(ctx, p)
	}
	return nil
}

// onEveryNode calls remote for every other node except one, and then local for this node.
func (m *Manager) onEveryNode(ctx context.Context, except string, remote func(context.Context, rpc.PeerClient, rpc.OperatorClient) error, local func() error) error {
	for _, n := range m.shards.State().GetNodes() {
		if n.GetRemoved() || n.GetId() == except || n.GetId() == m.shards.Self().GetId() {
			continue
		}
		conn, err := m.peers.Conn(n.GetAddress())
		if err != nil {
			return err
		}

		ctx, cancel := context.WithTimeout(ctx, memberTimeout)
		err = remote(ctx, rpc.NewPeerClient(conn), rpc.NewOperatorClient(conn))
		cancel()
		if status.Code(err) == codes.Unavailable {
			continue // the node is down, so it leads no shard
		}
		if err != nil {
			return fmt.Errorf("node %s: %w", n.GetId(), err)
		}
	}
	return local()
}

// NextID returns the ID for a node that has no data yet: its name, or the name with the next free number if the
// cluster has had a node of that name.
func NextID(state *rpc.ControlState, name string) string {
	used := map[string]bool{}
	for _, n := range state.GetNodes() {
		used[n.GetId()] = true
	}
	id := name
	for i := 2; used[id]; i++ {
		id = fmt.Sprintf("%s.%d", name, i)
	}
	return id
}
