package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Member reports whether this node is in the control state and in every shard with its current record.
func (s *Server) Member() bool {
	self := s.cfg.Self
	have := proto.CloneOf(nodeOf(s.state.now(), self.GetId()))
	if have != nil {
		have.Decision = nil // another node may have a newer one: see carryDecision
	}
	if !proto.Equal(have, self) {
		return false
	}
	for _, shard := range s.node.Shards() {
		if !slices.Contains(shard.Peers(), peerOf(self)) {
			return false
		}
	}
	return true
}

// NotJoined returns the reason why this node is not a member with its current record, or nil if it is.
func (s *Server) NotJoined() error {
	if s.Member() {
		return nil
	}
	text := "this node is not a member of all shards yet"
	if why := s.notJoined.Load(); why != nil && *why != nil {
		text += ": " + strings.ReplaceAll((*why).Error(), "\n", "; ")
	}
	return errors.New(text)
}

// Join makes this node a member of its cluster. It asks control's leader, and finds it through the seeds if this node
// does not know it. cluster is the cluster to which this node's data belongs, or "" if it has none yet.
func (s *Server) Join(ctx context.Context, cluster string, seeds []string) (err error) {
	defer func() { s.notJoined.Store(&err) }()
	shard := s.node.Shard(ControlShard)
	if shard.IsLeader() {
		return s.join(ctx, s.self(), s.cfg.Credentials.Identity().String())
	}
	ask := slices.Clone(seeds)
	if _, leader, ok := shard.Leader(); ok && leader != s.cfg.Self.GetAddress() {
		ask = slices.Insert(ask, 0, leader)
	}
	var errs []error
	for i := 0; i < len(ask) && i < maxSeeds; i++ {
		leader, err := s.joinAt(ctx, ask[i], cluster)
		if err == nil && leader == "" {
			return nil
		}
		if leader != "" && !slices.Contains(ask, leader) {
			ask = slices.Insert(ask, i+1, leader)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// joinAt asks the node at address to add this node to the cluster. If that node does not lead control, joinAt may
// return the address of the leader.
func (s *Server) joinAt(ctx context.Context, address, cluster string) (leader string, err error) {
	conn, err := s.peers.conn(address)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	st, err := rpc.NewOperatorClient(conn).GetNode(ctx, &rpc.StatusRequest{})
	switch {
	case err != nil:
		return "", fmt.Errorf("ask %s to join: %w", address, err)
	case st.GetCluster() == "":
		return "", fmt.Errorf("%s is not yet a member of a cluster", address)
	case cluster != "" && st.GetCluster() != cluster:
		return "", fmt.Errorf("%w: %w", replica.ErrOtherCluster, s.otherCluster("the node at "+address, st.GetCluster()))
	}
	res, err := rpc.NewPeerClient(conn).Join(ctx, &rpc.JoinRequest{Node: s.self()})
	switch {
	case err != nil:
		return "", fmt.Errorf("join at %s: %w", address, err)
	case protocol.Code(res.GetCode()) == protocol.NotLeader:
		return res.GetLeader(), fmt.Errorf("join at %s: %s", address, res.GetMessage())
	case res.GetCode() != 0:
		return "", fmt.Errorf("join at %s: %w", address, &protocol.Error{Code: protocol.Code(res.GetCode()), Message: res.GetMessage()})
	}
	return "", nil
}

// Init creates the cluster. Only the first node calls it, once it leads control.
func (s *Server) Init(ctx context.Context, init *rpc.Init) error {
	_, err := s.Propose(ctx, &rpc.ControlCommand{
		Actor: s.cfg.Credentials.Identity().String(), Op: &rpc.ControlCommand_Init{Init: init},
	})
	return err
}
