package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/election"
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

// membersToDial returns the shard's members with the addresses of Config.AddressOf.
func (s *Shard) membersToDial() []raft.Server {
	members := s.raft.GetConfiguration().Configuration().Servers
	if s.node.cfg.AddressOf == nil {
		return members
	}

	members = slices.Clone(members)
	for i, m := range members {
		members[i].Address = cmp.Or(raft.ServerAddress(s.node.cfg.AddressOf(s.id, string(m.ID))), m.Address)
	}
	return members
}

func (s *Shard) hasPeers() bool {
	f := s.raft.GetConfiguration()
	return f.Error() == nil && len(f.Configuration().Servers) > 1
}

// AddPeer makes a node a member of the shard, or changes its vote or address. Leader only.
//
// A new voter raises the quorum, so it is a learner until it has caught up. If that does not happen soon, AddPeer
// returns ErrNotCaughtUp, and can be called again.
func (s *Shard) AddPeer(ctx context.Context, p Peer) error {
	id, address := raft.ServerID(p.ID), raft.ServerAddress(p.Address)
	peers := s.Peers()
	alreadyVotes := slices.ContainsFunc(peers, func(member Peer) bool { return member.ID == p.ID && member.Voter })

	if alreadyVotes && !p.Voter { // AddNonvoter would not remove the vote
		if err := s.checkDispensable(ctx, p.ID); err != nil {
			return err
		}
		if err := s.change(ctx, s.raft.DemoteVoter(id, 0, rpcTimeout)); err != nil {
			return err
		}
	}

	// For a member that votes, AddNonvoter only changes the address.
	asLearner := Peer{ID: p.ID, Address: p.Address}
	if !slices.Contains(peers, asLearner) {
		if err := s.change(ctx, s.raft.AddNonvoter(id, address, 0, rpcTimeout)); err != nil {
			return err
		}
	}

	if alreadyVotes || !p.Voter {
		return nil
	}
	if _, err := s.awaitCaughtUp(ctx, hasID(p.ID)); err != nil {
		return err
	}
	return s.change(ctx, s.raft.AddVoter(id, address, 0, rpcTimeout))
}

// SetAddress changes the address of a member, and leaves its vote as it is. Leader only.
func (s *Shard) SetAddress(ctx context.Context, id, address string) error {
	return s.change(ctx, s.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), 0, rpcTimeout))
}

// RemovePeer removes a node from the shard. Leader only. It returns ErrNotCaughtUp if the remaining voters would have no quorum
// that follows this leader.
func (s *Shard) RemovePeer(ctx context.Context, id string) error {
	if slices.ContainsFunc(s.Peers(), func(p Peer) bool { return p.ID == id && p.Voter }) {
		if err := s.checkDispensable(ctx, id); err != nil {
			return err
		}
	}
	return s.change(ctx, s.raft.RemoveServer(raft.ServerID(id), 0, rpcTimeout))
}

func (s *Shard) checkDispensable(ctx context.Context, voter string) error {
	_, err := s.AwaitDispensable(ctx, []string{voter})
	if errors.Is(err, ErrNotCaughtUp) {
		return fmt.Errorf("without %s, too few voters would follow the leader; see barrage core status: %w", voter, err)
	}
	return err
}

// change waits for an entry that bypasses the proposer, such as a change of members, and announces its commit.
func (s *Shard) change(ctx context.Context, f raft.Future) error {
	err := s.await(ctx, f)
	if err == nil {
		s.notifyCommit()
	}
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return err
}

// Transfer transfers the shard's leadership to a voter; "" means any voter. Leader only. Only one transfer may run at
// a time (ErrBusy). The shard accepts no entries meanwhile, so the voter must answer and have caught up
// (ErrNotCaughtUp).
func (s *Shard) Transfer(ctx context.Context, id string) error {
	if !s.leading.Load() {
		return ErrNotLeader
	}
	if !s.transfers.TryLock() {
		return ErrBusy
	}

	target, err := s.transferTarget(ctx, id)
	if err != nil {
		s.transfers.Unlock()
		return fmt.Errorf("transfer shard %d to %s: %w", s.id, cmp.Or(id, "another voter"), err)
	}
	future := s.raft.LeadershipTransferToServer(target.server().ID, target.server().Address)

	// transfers is unlocked when Raft has finished, even if the caller has stopped waiting.
	done := make(chan error, 1)
	started := s.run(func(lifetime context.Context) {
		err := s.await(lifetime, future)
		if s.elected.Load() { // the transfer failed, so check whether Raft accepts entries again
			s.transferSeen(s.proposeEmpty(lifetime))
		}
		s.transfers.Unlock() // before the response, so that the caller can begin the next transfer
		done <- err
	})
	if !started {
		s.transfers.Unlock()
		return ErrClosed
	}

	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("transfer shard %d to %s: %w", s.id, target.ID, err)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// transferTarget returns the voter with an ID, or any one, if it can take over at once.
func (s *Shard) transferTarget(ctx context.Context, id string) (Peer, error) {
	target, exists := s.group(s.Term()).Target(id, s.NearlyFull())
	if !exists {
		return Peer{}, errors.New("the shard has no such voter")
	}
	return s.awaitCaughtUp(ctx, target.Accepts)
}

// Barrier waits until all earlier entries are committed. Leader only.
func (s *Shard) Barrier(ctx context.Context) error { return s.change(ctx, s.raft.Barrier(rpcTimeout)) }

// Responds reports whether a member has answered this leader's latest heartbeat. This node always has.
func (s *Shard) Responds(id string) bool {
	return id == s.node.cfg.Node || s.member(s.Term(), Peer{ID: id}).AnswersHeartbeats()
}

// AwaitCaughtUp waits a moment for a member to respond with all committed entries, or returns ErrNotCaughtUp. Leader only.
func (s *Shard) AwaitCaughtUp(ctx context.Context, id string) (err error) {
	if id != s.node.cfg.Node {
		_, err = s.awaitCaughtUp(ctx, hasID(id))
	}
	return err
}

// AwaitDispensable waits a moment until one of the candidates can leave the shard, or lose its vote, and returns that one.
// If too few of the other voters respond, it returns ErrNotCaughtUp. Leader only.
//
// Raft uses new members before they are committed, so a change that leaves no quorum running cannot be undone. Earlier
// heartbeats do not rule that out: a node may have stopped since, and a new leader has not heard from anybody yet.
func (s *Shard) AwaitDispensable(ctx context.Context, candidates []string) (id string, err error) {
	began := time.Now()
	err = s.awaitResponses(ctx, func(group election.Group) (found bool) {
		id, found = group.Dispensable(candidates, began)
		return found
	})
	return id, err
}

// Preferred returns the voter with the highest leader priority. Each shard breaks ties differently.
func (s *Shard) Preferred(voters []Peer) Peer {
	first := int(s.id) % len(voters)
	rotated := slices.Concat(voters[first:], voters[:first])
	return slices.MaxFunc(rotated, func(a, b Peer) int { return cmp.Compare(s.priority(a.ID), s.priority(b.ID)) })
}
