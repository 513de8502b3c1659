package replica

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A split divides a shard, the parent, and creates a new one, the child. This file reserves the child's keys in the
// store, and starts its Raft group once the split has written its state.

// probeEvery is how often a new shard's first candidate asks whether the other voters have opened it.
const probeEvery = 15 * time.Millisecond

// children are the shards that splits on this node are writing, or have written and that are not open yet.
type children struct {
	// mu guards byID, and the store's keys of all shards that this node has no replica of.
	mu   sync.Mutex
	byID map[uint32]*pendingChild // a nil value reserves a child that is still being written
}

// A pendingChild is what a split passes on to the replica of its child.
type pendingChild struct {
	machine  machine.Machine // loaded
	parent   *Shard
	repeated bool // this node may have had the child before
}

// expectChild reserves the keys of a new shard. It returns false if this node has the shard, or has had it.
func (n *Node) expectChild(id uint32) (bool, error) {
	n.children.mu.Lock()
	defer n.children.mu.Unlock()

	stored, err := n.store.Has(id)
	_, statErr := os.Stat(shardDir(n.cfg.Dir, id))
	hasDir := statErr == nil
	if err != nil || stored || hasDir || wasDeleted(n.cfg.Dir, id) {
		return false, err
	}

	if n.children.byID == nil {
		n.children.byID = map[uint32]*pendingChild{}
	}
	n.children.byID[id] = nil
	return true, nil
}

// abandonChild deletes what was written for a shard whose creation was not completed.
func (n *Node) abandonChild(id uint32) error {
	n.children.mu.Lock()
	defer n.children.mu.Unlock()
	delete(n.children.byID, id)
	return n.discard(store.ShardRange(id))
}

func (n *Node) addChild(id uint32, child *pendingChild) {
	n.children.mu.Lock()
	defer n.children.mu.Unlock()
	n.children.byID[id] = child
	n.inventory.add(id)
}

// takePendingChild returns what a split in this process has left for a shard, once; otherwise nil.
func (n *Node) takePendingChild(id uint32) *pendingChild {
	n.children.mu.Lock()
	defer n.children.mu.Unlock()
	child := n.children.byID[id]
	if child != nil {
		delete(n.children.byID, id)
	}
	return child
}

// inheritClock gives a new shard the time of its parent.
func (s *Shard) inheritClock(parent *Shard, term uint64) {
	if ms, sure := parent.Time(); sure {
		s.clock.synchronize(term, ms)
	} else {
		s.clock.observe(term, ms)
	}
}

// bootstrapChild gives a shard that a split has made its first members, as if it had installed a snapshot. child is nil
// if the split was before a restart.
func (s *Shard) bootstrapChild(child *pendingChild) error {
	// The origin is the record of the split or recovery that created this shard. Other shards have none.
	origin, hasOrigin, err := s.node.store.Origin(s.id)
	if err != nil || !hasOrigin {
		return err
	}
	cmd := &rpc.CutShard{}
	if proto.Unmarshal(origin, cmd) != nil {
		return fmt.Errorf("first members: %w", ErrCorrupt)
	}

	// The first members apply only while the shard is still at its first index.
	if position, err := s.node.store.Position(s.id); err != nil || position.Index != cmd.GetFirstIndex() {
		return err
	}

	// An earlier replica of the child on this node may have confirmed entries, which this one lacks.
	if s.snaps.index() == 0 && (child == nil || child.repeated) {
		if err := s.abstention.set("this node may have repeated the split that made it"); err != nil {
			return err
		}
	}

	var peers []Peer
	for _, m := range cmd.GetMembers() {
		peers = append(peers, Peer{ID: m.GetId(), Address: m.GetAddress(), Voter: m.GetVoter()})
	}
	return s.bootstrap(peers)
}

// afterSplit opens a child in the background. The apply goroutine calls it, without holding the view lock.
func (s *Shard) afterSplit(id uint32) {
	n := s.node
	leads := s.IsLeader()
	n.run(func(context.Context) {
		// The child may already have been deleted. The lock keeps that from happening between the check and the opening.
		n.changing.Lock()
		defer n.changing.Unlock()
		if wasDeleted(n.cfg.Dir, id) {
			return
		}

		child, err := n.openShardLocked(id)
		switch {
		case errors.Is(err, ErrClosed), errors.Is(err, ErrStopped): // the next start opens it
		case err != nil:
			n.fatal(fmt.Errorf("open shard %d after its split: %w", id, err))
		case leads:
			child.run(child.campaign)
		}
	})

	// The split has replaced the parent's state, so its readers must read it again, as after a snapshot.
	if report := n.cfg.Restored; report != nil {
		report(s.id)
	}
}

// campaign starts a new shard's first election as soon as a quorum has opened the shard. Raft would first wait for a
// leader that does not exist, and an election that is too early costs as much time.
func (s *Shard) campaign(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()

	term := s.raft.CurrentTerm()
	peers := s.Peers()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(s.node.cfg.Node), Addr: []byte(s.node.cfg.Address)}
	request := &raft.RequestPreVoteRequest{RPCHeader: header, Term: term + 1, LastLogIndex: s.LastIndex(), LastLogTerm: 1}

	// Ask all voters in parallel, and wait for a quorum of them.
	voters := 0
	granted := make(chan struct{}, len(peers))
	for _, p := range peers {
		if !p.Voter {
			continue
		}
		voters++
		s.run(func(context.Context) {
			if p.ID == s.node.cfg.Node || s.awaitPreVote(ctx, p, request) {
				granted <- struct{}{}
			}
		})
	}

	for range voters/2 + 1 {
		select {
		case <-granted:
		case <-ctx.Done():
			return
		}
	}

	if s.raft.CurrentTerm() > max(term, 1) {
		return // another voter was faster
	}

	// A TimeoutNow request makes this node's own Raft start an election at once.
	select {
	case s.inbound <- raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: header}, RespChan: make(chan raft.RPCResponse, 1)}:
	case <-ctx.Done():
	}
}

// awaitPreVote waits until a voter responds, and reports whether it would give its vote.
func (s *Shard) awaitPreVote(ctx context.Context, p Peer, request *raft.RequestPreVoteRequest) bool {
	for {
		var response raft.RequestPreVoteResponse
		if s.trans.NetworkTransport.RequestPreVote(p.server().ID, p.server().Address, request, &response) == nil {
			return response.Granted
		}
		select {
		case <-time.After(probeEvery):
		case <-ctx.Done():
			return false
		}
	}
}
