package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

func (p Peer) server() raft.Server {
	suffrage := raft.Nonvoter
	if p.Voter {
		suffrage = raft.Voter
	}
	return raft.Server{Suffrage: suffrage, ID: raft.ServerID(p.ID), Address: raft.ServerAddress(p.Address)}
}

// Peers returns the shard's members according to this node's newest configuration, including this node.
func (s *Shard) Peers() []Peer {
	f := s.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	servers := f.Configuration().Servers
	peers := make([]Peer, 0, len(servers))
	for _, v := range servers {
		peers = append(peers, Peer{ID: string(v.ID), Address: string(v.Address), Voter: v.Suffrage == raft.Voter})
	}
	return peers
}

func (s *Shard) hasPeers() bool {
	f := s.raft.GetConfiguration()
	return f.Error() == nil && len(f.Configuration().Servers) > 1
}

// AddPeer makes a node a member of the shard, or changes its vote or address.
// Leader only.
func (s *Shard) AddPeer(ctx context.Context, p Peer) error {
	add := s.raft.AddNonvoter
	if p.Voter {
		add = s.raft.AddVoter
	} else {
		for _, have := range s.Peers() {
			if have.ID == p.ID && have.Voter { // AddNonvoter would not remove the vote
				if err := s.change(ctx, s.raft.DemoteVoter(raft.ServerID(p.ID), 0, rpcTimeout)); err != nil {
					return err
				}
			}
		}
	}
	return s.change(ctx, add(raft.ServerID(p.ID), raft.ServerAddress(p.Address), 0, rpcTimeout))
}

// RemovePeer removes a node from the shard. Leader only.
func (s *Shard) RemovePeer(ctx context.Context, id string) error {
	return s.change(ctx, s.raft.RemoveServer(raft.ServerID(id), 0, rpcTimeout))
}

func (s *Shard) change(ctx context.Context, f raft.Future) error {
	err := s.await(ctx, f)
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return err
}

// Transfer transfers the shard's leadership to a voter; "" means any voter. Leader only. Only one transfer may run at
// a time (ErrBusy).
func (s *Shard) Transfer(ctx context.Context, id string) error {
	if !s.leading.Load() {
		return ErrNotLeader
	}
	if !s.transfers.TryLock() {
		return ErrBusy
	}
	var f raft.Future
	if id == "" {
		f = s.raft.LeadershipTransfer()
	} else {
		address := ""
		for _, p := range s.Peers() {
			if p.ID == id && p.Voter {
				address = p.Address
			}
		}
		if address == "" {
			s.transfers.Unlock()
			return fmt.Errorf("%q is not a voter of shard %d", id, s.id)
		}
		f = s.raft.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(address))
	}
	// transfers is unlocked when Raft has finished, even if the caller has stopped waiting.
	done := make(chan error, 1)
	started := s.node.run(func(life context.Context) {
		err := s.await(life, f)
		if s.elected.Load() { // the transfer failed, so check whether Raft accepts entries again
			s.transferSeen(s.probe(life))
		}
		s.transfers.Unlock() // before the answer, so that the caller can begin the next transfer
		done <- err
	})
	if !started {
		s.transfers.Unlock()
		return ErrClosed
	}
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("transfer shard %d to %q: %w", s.id, id, err)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
