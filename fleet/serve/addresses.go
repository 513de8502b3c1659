package serve

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol/peer/addressbook"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// openAddresses returns the address book of an edge machine. A core machine uses that of its core node.
func (s *server) openAddresses() *addressbook.Book {
	saved := slices.Clone(s.m.Peers)
	return addressbook.Open(addressbook.Config{
		File: s.m.path(addressbook.FileName), Overrides: s.cfg.Core.Dial, Log: s.log,
		Credentials: s.edgeCredentials.Load,
		Peers:       func() []addressbook.Peer { return corePeers(s.runningEdge.Load().State(), saved) },
	})
}

// corePeers returns the core nodes in state, or the saved ones if core has not been reached yet.
func corePeers(state *rpc.ControlState, saved []string) (peers []addressbook.Peer) {
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() {
			peers = append(peers, addressbook.Peer{Address: n.GetAddress(), Name: rpc.NodeName(n.GetId())})
		}
	}
	if len(peers) > 0 {
		return peers
	}

	for _, address := range saved {
		peers = append(peers, addressbook.Peer{Address: address})
	}
	return peers
}

// watchAddresses checks the addresses of the core machines from an edge machine, until it stops.
func (s *server) watchAddresses() error {
	credentials, err := pki.Load(s.m.certificateDir(pki.Edge), s.log)
	if err != nil {
		return err
	}

	s.edgeCredentials.Store(credentials)
	s.background(func(ctx context.Context) { s.addresses.Run(ctx, dialer.TCP) })
	return nil
}

// addressProblem returns the advertised addresses that have stopped working for an edge machine. A core node reports
// its own findings.
func (s *server) addressProblem() (err error) {
	if s.m.Role != pki.Edge {
		return nil
	}

	for _, fault := range s.addresses.Faults() {
		err = errors.Join(err, fmt.Errorf("the advertised address %s no longer leads to core node %s, so this machine uses an earlier one", fault.Address, fault.Name))
	}
	return err
}
