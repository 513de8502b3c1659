package members

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// admit returns an error unless a node may have the record that it asks for. It runs on control's leader. isSelf says that the
// request comes from this process; a copy of this node has its ID too.
func (m *Manager) admit(ctx context.Context, req *rpc.JoinRequest, isSelf bool) error {
	node := req.GetNode()
	state := m.shards.State()
	recorded := shards.NodeOf(state, node.GetId())
	keepsAddress := recorded.GetAddress() == node.GetAddress()
	contested := formerHolder(state, node) != nil

	// With a wrong address, a voter that restarts would take itself or another member out of the quorum, and perhaps leave too
	// few voters to correct that. This node may be unable to reach its own address, so it tries only if that is contested.
	var newcomer *rpc.NodeStatus
	if contested || !keepsAddress && !isSelf {
		var err error
		if newcomer, err = m.reach(ctx, node); err != nil {
			return err
		}
	}

	predecessors := otherIDs(state, node)
	if len(predecessors) == 0 && recorded == nil {
		return nil // it takes nobody's place
	}

	// The newcomer itself may respond at the recorded address. An older release does not say when it has started, so unless it was
	// reached above, any process with its ID counts as the newcomer.
	startedMS := cmp.Or(req.GetStartedMs(), newcomer.GetStartedMs())
	running, _ := m.cfg.Statuses(ctx)
	others := slices.DeleteFunc(slices.Clone(running), func(status *rpc.NodeStatus) bool {
		return status.GetNode().GetId() == node.GetId() && (startedMS == 0 || status.GetStartedMs() == startedMS)
	})
	if successor := claim.Successor(node.GetId(), state, others); successor != "" {
		return fmt.Errorf("%s is replacing %s", successor, node.GetId())
	}
	if err := claim.CheckName(shards.BaseName(node.GetId()), state, others, req.GetDisplace()); err != nil {
		return err
	}

	// The node may merely have started without its volume, so replace its old ID only if the shards can do without that data.
	for _, old := range predecessors {
		if err := safeToDrop(state, running, &rpc.RemoveNode{Id: old}, nil); err != nil {
			return fmt.Errorf("%s cannot replace %s yet: %w", node.GetId(), old, err)
		}
	}
	return nil
}

// reach returns the status of a node, or an error unless that node responds at its address.
func (m *Manager) reach(ctx context.Context, node *rpc.Node) (*rpc.NodeStatus, error) {
	conn, err := m.cfg.Dial(node.GetAddress())
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()

	ctx, cancel := context.WithTimeout(ctx, call.HandshakeTimeout)
	defer cancel()
	st, err := rpc.NewPeerClient(conn).Status(ctx, &rpc.StatusRequest{})
	switch {
	case err != nil:
		return nil, fmt.Errorf("the cluster cannot reach %s at %s; check its --advertise and the firewall: %s", node.GetId(), node.GetAddress(), rpc.Detail(err))
	case st.GetNode().GetId() != node.GetId():
		return nil, fmt.Errorf("%s is the address of %s, not of %s; check --advertise", node.GetAddress(), st.GetNode().GetId(), node.GetId())
	}
	return st, nil
}

// formerHolder returns the member with another name that is recorded at a node's address, or nil.
func formerHolder(state *rpc.ControlState, node *rpc.Node) *rpc.Node {
	for _, member := range state.GetNodes() {
		hasOtherName := shards.BaseName(member.GetId()) != shards.BaseName(node.GetId())
		if !member.GetRemoved() && hasOtherName && member.GetAddress() == node.GetAddress() {
			return member
		}
	}
	return nil
}

// placeholder returns an address for a member that has lost its own, until it reports a new one. Raft refuses two members at one
// address, so without it two nodes could not swap theirs. The host is not a valid name, so dialling it fails without a DNS
// query. The port stays, so that peers can still try it at the IP address from which the member connects.
func placeholder(id, lostAddress string) string {
	_, port, _ := net.SplitHostPort(lostAddress) // another node has responded there, so it is valid
	return net.JoinHostPort("unknown("+id+")", port)
}
