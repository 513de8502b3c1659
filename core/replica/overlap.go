package replica

import (
	"errors"
	"runtime"
	"time"

	"github.com/hashicorp/raft"
)

// A leader writes an entry to its own disk while the followers write it to theirs, so that a commit waits for one sync
// and not for two in a row (section 10.2.1 of Ongaro's dissertation on Raft).
//
// hashicorp/raft sends an entry only after StoreLogs has returned, and from then on counts the leader as one of its
// copies. So StoreLogs returns early, and three rules keep that count true:
//
//   - Raft sees a follower's answer only when the leader has the same entries on disk: see transport.hold. With two voters
//     or more, nothing is committed without such an answer.
//   - Only commands overlap, and only with two voters or more. So a change of members, which may leave the leader as
//     the only voter, finds all earlier entries on disk.
//   - A node that has lost the leadership meanwhile waits for that write before it stores, truncates or applies
//     anything. A new leader commits nothing until a majority has stored an entry of its own term.

// An overlappingWrite stores entries that Raft already sends to the followers.
type overlappingWrite struct {
	first uint64        // index of its first entry; all earlier entries are on disk
	done  chan struct{} // closed when it has ended
	err   error         // valid after done
}

// mayOverlap reports whether entries that this leader has just created may be sent before they are on its disk.
func (g *guardedLog) mayOverlap(logs []*raft.Log) bool {
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			return false
		}
	}
	voters := 0
	for _, member := range g.of.Peers() {
		if member.Voter {
			voters++
		}
	}
	return voters > 1
}

// overlap begins to store entries. The previous write has ended. The goroutine ends before the log is closed.
func (g *guardedLog) overlap(logs []*raft.Log) {
	w := &overlappingWrite{first: logs[0].Index, done: make(chan struct{})}
	g.overlapping.Store(w)
	go func() {
		defer close(w.done)
		runtime.Gosched() // on one CPU, the sync would delay the goroutines that send the entries
		if w.err = g.store(logs); w.err != nil {
			g.of.halt() // Raft cannot see the error, and would go on leading
		}
	}()
}

// await waits until this node has the entries up to index on disk. If that has failed, it returns the error, for ever.
func (g *guardedLog) await(index uint64) error {
	w := g.overlapping.Load()
	if w == nil || index < w.first {
		return nil
	}
	<-w.done
	return w.err
}

// settle waits until this node has all entries on disk.
func (g *guardedLog) settle() error { return g.await(1<<64 - 1) }

// errSuperseded: a follower has accepted entries, but has gone on to a newer term since.
var errSuperseded = errors.New("the follower has a newer term")

// hold delays a follower's answer to a request until this leader has the same entries on disk. After an error, Raft
// must not see the answer.
func (t transport) hold(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest) error {
	if len(req.Entries) == 0 {
		return nil
	}
	began := time.Now()
	if err := t.logs.await(req.Entries[len(req.Entries)-1].Index); err != nil || time.Since(began) < t.beats.every {
		return err
	}
	// Raft takes every answer as proof that this node still leads. After a long wait, the follower must confirm that.
	var answer raft.AppendEntriesResponse
	err := t.NetworkTransport.AppendEntries(id, target, &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}, &answer)
	if err == nil && !answer.Success {
		return errSuperseded
	}
	return err
}
