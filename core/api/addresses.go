package api

import (
	"context"
	"net"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/peer/addressbook"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Addresses returns what this node knows about the addresses of the others.
func (s *Server) Addresses() *addressbook.Book { return s.port.Addresses() }

// ReportOtherCluster shows in the status, the metrics and the log that the node at an address belongs to another cluster.
func (s *Server) ReportOtherCluster(address, cluster string) {
	_ = s.port.OtherCluster("the node at "+address, cluster) // there is no call to refuse
}

// recordedAddress implements replica.Config.AddressOf. Control records a new address before any shard does. Control itself
// keeps to its log, because its state may be behind that until it has a leader.
func (s *Server) recordedAddress(shard uint32, node string) string {
	if shard == shards.ControlID {
		return ""
	}
	return shards.NodeOf(s.shards.State(), node).GetAddress()
}

// peerStarted implements addressbook.Config.Started.
func (s *Server) peerStarted(ctx context.Context, peer addressbook.Peer) (unixMS int64, ok bool) {
	conn, err := s.peers.Conn(peer.Address)
	if err != nil {
		return 0, false
	}

	ctx, cancel := context.WithTimeout(ctx, call.StatusTimeout)
	defer cancel()
	st, err := rpc.NewPeerClient(conn).Status(ctx, &rpc.StatusRequest{})
	return st.GetStartedMs(), err == nil && shards.BaseName(st.GetNode().GetId()) == peer.Name
}

// isMemberAt implements addressbook.Config.IsMember. A node of another cluster refuses the call.
func (s *Server) isMemberAt(ctx context.Context, peer addressbook.Peer, address string) bool {
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return s.cfg.Dial(dialer.WithWanted(ctx, peer.Address), address)
	}
	conn, err := peers.Dial(peer.Address, s.cfg.Credentials, dial, peers.Naming(s.cfg.Cluster.ID))
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()

	ctx, cancel := context.WithTimeout(ctx, call.HandshakeTimeout)
	defer cancel()
	_, err = rpc.NewPeerClient(conn).Status(ctx, &rpc.StatusRequest{})
	return err == nil
}

// brokenAddresses reports the core nodes that this one could not reach at their advertised addresses after a restart.
func (s *Server) brokenAddresses() (reports []*rpc.ProblemReport) {
	for _, fault := range s.Addresses().Faults() {
		peer := rpc.NodeNamed(s.shards.State().GetNodes(), fault.Name)
		if peer.GetAddress() != fault.Address {
			continue // the node has a new address, or was removed
		}
		reports = append(reports, &rpc.ProblemReport{
			Source:   problem.CoreNodeSource + peer.GetId(),
			Region:   peer.GetRegion(),
			Problems: []*rpc.Problem{problem.OfAddress(fault.Address, fault.HasWorked)},
		})
	}
	return reports
}
