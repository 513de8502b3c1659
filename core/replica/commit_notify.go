package replica

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// commitNotifier tracks the goroutines that notify followers of a commit.
type commitNotifier struct {
	mu   sync.Mutex
	busy map[raft.ServerID]notification // a follower is in this map while its goroutine runs
}

// A notification is the state of one follower's goroutine.
type notification struct {
	hasNewerCommit bool // if so, it must send again
}

// notifyCommit sends the commit index to the followers. Raft itself sends it only with the next entry, or within two
// commitTimeouts.
//
// The message is Raft's own AppendEntries, without entries. It may arrive at any time and in any order: it says that
// the entry with an index and a term is committed. A follower that does not have this entry, or knows of a newer
// term, refuses the message.
func (s *Shard) notifyCommit() {
	f := s.raft.GetConfiguration()
	if f.Error() != nil {
		return // shutting down
	}

	for _, peer := range f.Configuration().Servers {
		if peer.ID == raft.ServerID(s.node.cfg.Node) {
			continue
		}

		// Each follower has at most one goroutine. If that is running, it is told to send again.
		s.notifier.mu.Lock()
		_, busy := s.notifier.busy[peer.ID]
		s.notifier.busy[peer.ID] = notification{hasNewerCommit: busy}
		s.notifier.mu.Unlock()
		if !busy {
			s.run(func(ctx context.Context) { s.notifyPeer(ctx, peer) })
		}
	}
}

// notifyPeer notifies one follower until it knows the last commit, or until an error.
func (s *Shard) notifyPeer(ctx context.Context, peer raft.Server) {
	backoff := notifyBackoff
	for again := true; again; {
		accepted, err := s.sendCommitIndex(peer)

		s.notifier.mu.Lock()
		hasNewerCommit := s.notifier.busy[peer.ID].hasNewerCommit
		worthRetrying := !accepted && backoff < commitTimeout/2
		again = err == nil && (hasNewerCommit || worthRetrying)
		if again {
			s.notifier.busy[peer.ID] = notification{}
		} else {
			delete(s.notifier.busy, peer.ID)
		}
		s.notifier.mu.Unlock()

		if again && !accepted { // the entry has not arrived there yet
			select {
			case <-ctx.Done():
			case <-time.After(backoff):
			}
			backoff *= 2
		}
	}
}

// sendCommitIndex sends the index of the last entry that this node has applied. accepted reports whether the follower has
// that entry, and so knows now that it is committed.
func (s *Shard) sendCommitIndex(peer raft.Server) (accepted bool, err error) {
	s.view.RLock()
	position := s.position
	s.view.RUnlock()
	if position.Term != s.raft.CurrentTerm() || !s.elected.Load() {
		return false, ErrNotLeader
	}

	s.metrics.notified.Inc()
	var response raft.AppendEntriesResponse
	err = s.trans.NetworkTransport.AppendEntries(peer.ID, peer.Address, &raft.AppendEntriesRequest{
		RPCHeader:         s.header(),
		Term:              position.Term,
		PrevLogEntry:      position.Index,
		PrevLogTerm:       position.Term,
		LeaderCommitIndex: position.Index,
	}, &response)
	return response.Success, err
}

// header begins the requests that this package sends in Raft's name.
func (s *Shard) header() raft.RPCHeader {
	return raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(s.node.cfg.Node),
		Addr:            s.trans.EncodePeer(raft.ServerID(s.node.cfg.Node), raft.ServerAddress(s.node.cfg.Address)),
	}
}
