package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A node's ID is the name in its certificate, or that name followed by a dot and a number. A node that has lost its
// data directory gets the next number, because its earlier votes are lost too.

// BaseName is the name that a node's certificate must have.
func BaseName(id string) string {
	if i := strings.LastIndexByte(id, '.'); i > 0 && i+1 < len(id) && strings.Trim(id[i+1:], "0123456789") == "" {
		return id[:i]
	}
	return id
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

// Join makes the caller a member of every shard. Control's leader puts the node into the control state and forwards
// the request to the leaders of the other shards. The caller repeats the request until it succeeds; repeating it
// later is harmless.
func (p peerService) Join(ctx context.Context, req *rpc.JoinRequest) (*rpc.JoinResponse, error) {
	s := p.s
	node := req.GetNode()
	from, _ := caller(ctx)
	isForwarded := forwarded(ctx)
	if !isForwarded && from.Name != BaseName(node.GetId()) && from.Name != node.GetId() {
		return nil, status.Errorf(codes.PermissionDenied, "%s may not join as node %q", from, node.GetId())
	}
	if isForwarded {
		return s.joinResponse(s.addHere(ctx, node)), nil
	}
	controlShard := s.node.Shard(ControlShard)
	if !controlShard.IsLeader() {
		_, leader, _ := controlShard.Leader()
		return &rpc.JoinResponse{Code: uint32(protocol.NotLeader), Message: "this node does not lead control", Leader: leader, State: s.state.now()}, nil
	}
	err := s.join(ctx, node, from.String())
	if err != nil {
		s.log.Warn("a node could not join yet; it will retry", "node", node.GetId(), "error", err)
	}
	return s.joinResponse(err), nil
}

func (s *Server) joinResponse(err error) *rpc.JoinResponse {
	out := &rpc.JoinResponse{State: s.state.now()}
	if refused, ok := errors.AsType[*protocol.Error](err); ok {
		out.Code, out.Message = uint32(refused.Code), refused.Message
	} else if err != nil {
		out.Code, out.Message = uint32(protocol.Unavailable), err.Error()
	}
	return out
}

// join adds a node to the control state and to every shard. It runs on control's leader, for one node at a time.
func (s *Server) join(ctx context.Context, node *rpc.Node, actor string) error {
	if !s.nodeChanges.TryLock() {
		return errors.New("another node is being added or removed; try again")
	}
	defer s.nodeChanges.Unlock()
	if err := s.reach(ctx, node); err != nil {
		return err
	}
	res, err := s.proposeHere(ctx, s.node.Shard(ControlShard), putNode(actor, node))
	if err != nil {
		return err
	}
	if code := protocol.Code(res.GetCode()); code != protocol.OK {
		return &protocol.Error{Code: code, Message: res.GetMessage()}
	}
	if err := s.onEveryNode(ctx, node.GetId(), func(ctx context.Context, peer rpc.PeerClient, _ rpc.OperatorClient) error {
		res, err := peer.Join(forwarding(ctx, actor), &rpc.JoinRequest{Node: node})
		if err == nil && res.GetCode() != 0 {
			err = errors.New(res.GetMessage())
		}
		return err
	}, func() error { return s.addHere(ctx, node) }); err != nil {
		return err
	}
	for _, shard := range s.node.Shards() {
		if !slices.Contains(shard.Peers(), peerOf(node)) {
			return fmt.Errorf("shard %d has no leader that could add the node, or this node has not received the change yet; try again", shard.ID())
		}
	}
	for _, old := range s.predecessors(node) {
		res, err := s.proposeHere(ctx, s.node.Shard(ControlShard), &rpc.ControlCommand{
			Actor: actor, Op: &rpc.ControlCommand_RemoveNode{RemoveNode: &rpc.RemoveNode{Id: old}},
		})
		if err != nil || res.GetCode() != 0 {
			s.log.Warn("could not remove the node's previous ID", "node", old, "message", res.GetMessage(), "error", err)
		}
	}
	return nil
}

// reach returns an error unless a node answers at its address. With a wrong address, a voter that restarts would
// take itself out of the majority, and perhaps leave too few voters to correct that.
func (s *Server) reach(ctx context.Context, node *rpc.Node) error {
	if node.GetId() == s.cfg.Self.GetId() || nodeOf(s.state.now(), node.GetId()).GetAddress() == node.GetAddress() {
		return nil
	}
	conn, err := Dial(node.GetAddress(), s.cfg.Credentials, s.cfg.Dial, s.peers.opts...) // without a fallback address
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	st, err := rpc.NewPeerClient(conn).Status(ctx, &rpc.StatusRequest{})
	switch {
	case err != nil:
		return fmt.Errorf("the cluster cannot reach %s at %s; check its --advertise and the firewall: %s", node.GetId(), node.GetAddress(), rpc.Detail(err))
	case st.GetNode().GetId() != node.GetId():
		return fmt.Errorf("%s is the address of %s, not of %s; check --advertise", node.GetAddress(), st.GetNode().GetId(), node.GetId())
	}
	return nil
}

func peerOf(node *rpc.Node) replica.Peer {
	return replica.Peer{ID: node.GetId(), Address: node.GetAddress(), Voter: node.GetVoter()}
}

// predecessors returns the earlier IDs of the same node, whose data is lost.
func (s *Server) predecessors(node *rpc.Node) (ids []string) {
	for _, n := range s.state.now().GetNodes() {
		if !n.GetRemoved() && n.GetId() != node.GetId() && BaseName(n.GetId()) == BaseName(node.GetId()) {
			ids = append(ids, n.GetId())
		}
	}
	return ids
}

// addHere adds a node to the shards that this node leads.
func (s *Server) addHere(ctx context.Context, node *rpc.Node) error {
	old := s.predecessors(node)
	for _, shard := range s.node.Shards() {
		if !shard.IsLeader() {
			continue
		}
		if err := s.addTo(ctx, shard, node, old); err != nil {
			return fmt.Errorf("add %s to shard %d: %w", node.GetId(), shard.ID(), err)
		}
	}
	return nil
}

func (s *Server) addTo(ctx context.Context, shard *replica.Shard, node *rpc.Node, old []string) error {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	peers := shard.Peers()
	for _, p := range peers {
		if slices.Contains(old, p.ID) {
			if err := shard.RemovePeer(ctx, p.ID); err != nil {
				return err
			}
		}
	}
	if slices.Contains(peers, peerOf(node)) {
		return nil
	}
	return shard.AddPeer(ctx, peerOf(node))
}

// onEveryNode calls there for every other node except one, and then here for this node.
func (s *Server) onEveryNode(ctx context.Context, except string, there func(context.Context, rpc.PeerClient, rpc.OperatorClient) error, here func() error) error {
	for _, n := range s.state.now().GetNodes() {
		if n.GetRemoved() || n.GetId() == except || n.GetId() == s.cfg.Self.GetId() {
			continue
		}
		conn, err := s.peers.conn(n.GetAddress())
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, memberTimeout)
		err = there(ctx, rpc.NewPeerClient(conn), rpc.NewOperatorClient(conn))
		cancel()
		if status.Code(err) == codes.Unavailable {
			continue // the node is down, so it leads no shard
		}
		if err != nil {
			return fmt.Errorf("node %s: %w", n.GetId(), err)
		}
	}
	return here()
}

// DropNode removes a node from every shard and from the control state. It refuses if a shard would lose its majority.
func (o operatorService) DropNode(ctx context.Context, req *rpc.RemoveNode) (*rpc.ControlResult, error) {
	s, id := o.s, req.GetId()
	if forwarded(ctx) {
		if err := s.dropHere(ctx, id); err != nil {
			return refusal(protocol.Unavailable, err.Error()), nil
		}
		return &rpc.ControlResult{}, nil
	}
	if nodeOf(s.state.now(), id) == nil {
		return refusal(protocol.NotFound, "unknown node "+id+"; use an id from barrage core status"), nil
	}
	if !s.nodeChanges.TryLock() {
		return refusal(protocol.Unavailable, "another node is being added or removed; try again"), nil
	}
	defer s.nodeChanges.Unlock()
	nodes, _ := s.askAll(ctx)
	if err := safeToDrop(nodes, id); err != nil {
		return refusal(protocol.Forbidden, err.Error()), nil
	}
	by := actor(ctx)
	if id == s.cfg.Self.GetId() {
		return s.dropSelf(ctx, nodes, req)
	}
	drop := func(ctx context.Context, _ rpc.PeerClient, op rpc.OperatorClient) error {
		res, err := op.DropNode(forwarding(ctx, by), req)
		if err == nil && res.GetCode() != 0 {
			err = errors.New(res.GetMessage())
		}
		return err
	}
	// The node itself first transfers the leadership of its shards, and then the leaders remove it. Leadership may
	// change again meanwhile, so there are up to three rounds.
	for round := range 3 {
		err := s.onEveryNode(ctx, "", drop, func() error { return s.dropHere(ctx, id) })
		if err != nil {
			return refusal(protocol.Unavailable, err.Error()), nil
		}
		if s.isGone(id) {
			break
		}
		if round == 2 {
			return refusal(protocol.Unavailable, "the node is still a member of some shards; try again"), nil
		}
		select {
		case <-time.After(statusTimeout / 2):
		case <-ctx.Done():
			return nil, status.FromContextError(ctx.Err()).Err()
		}
	}
	return s.change(ctx, &rpc.ControlCommand{Op: &rpc.ControlCommand_RemoveNode{RemoveNode: &rpc.RemoveNode{Id: id}}})
}

// dropSelf asks another node to remove this one. A removed node receives no more entries of its shards, so it could
// not see that the removal has succeeded.
func (s *Server) dropSelf(ctx context.Context, nodes []*rpc.NodeStatus, req *rpc.RemoveNode) (*rpc.ControlResult, error) {
	s.StepDown(ctx, memberTimeout/2)
	for _, n := range nodes {
		if n.GetNode().GetId() == req.GetId() {
			continue
		}
		conn, err := s.peers.conn(n.GetNode().GetAddress())
		if err != nil {
			return refusal(protocol.Unavailable, err.Error()), nil
		}
		return rpc.NewOperatorClient(conn).DropNode(delegating(ctx, actor(ctx)), req)
	}
	return refusal(protocol.Unavailable, "no other node responds"), nil
}

// dropHere removes a node from the shards that this node leads. If it is this node, it only transfers their
// leadership.
func (s *Server) dropHere(ctx context.Context, id string) error {
	if id == s.cfg.Self.GetId() {
		s.StepDown(ctx, memberTimeout/2)
		return nil
	}
	for _, shard := range s.node.Shards() {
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

// isGone reports whether the node is in none of the shards, as far as this node knows.
func (s *Server) isGone(id string) bool {
	for _, shard := range s.node.Shards() {
		if slices.ContainsFunc(shard.Peers(), func(p replica.Peer) bool { return p.ID == id }) {
			return false
		}
	}
	return true
}

// safeToDrop returns an error if a node cannot be removed safely. A majority of the remaining voters of each shard
// must have answered.
func safeToDrop(answered []*rpc.NodeStatus, id string) error {
	alive := map[string]bool{}
	voters := map[uint32][]string{}
	newest := map[uint32]uint64{}
	for _, n := range answered {
		alive[n.GetNode().GetId()] = true
		for _, sh := range n.GetShards() { // use the member list of the node that has applied most
			if _, ok := voters[sh.GetShard()]; !ok || sh.GetAppliedIndex() > newest[sh.GetShard()] {
				voters[sh.GetShard()], newest[sh.GetShard()] = sh.GetVoters(), sh.GetAppliedIndex()
			}
		}
	}
	for shard, all := range voters {
		left, up := 0, 0
		for _, v := range all {
			if v == id {
				continue
			}
			left++
			if alive[v] {
				up++
			}
		}
		switch {
		case left == 0:
			return fmt.Errorf("%s is the last voter of shard %d: add another node first", id, shard)
		case up < left/2+1:
			return fmt.Errorf("without %s, only %d of the remaining %d voters of shard %d would be up: start the others first, or if they are lost follow the runbook lost-majority", id, up, left, shard)
		}
	}
	return nil
}
