package raftlog

import (
	"runtime"

	"github.com/hashicorp/raft"
)

// A leader writes an entry to its own disk while the followers write it to theirs, so that a commit waits for one sync
// and not for two in a row (section 10.2.1 of Ongaro's dissertation on Raft).
//
// hashicorp/raft sends an entry only after StoreLogs has returned, and from then on counts the leader as one of its
// copies. So StoreLogs returns early, and three rules keep that count true:
//
//   - Raft sees a follower's response only when the leader has the same entries on disk: see Await. With two voters
//     or more, nothing is committed without such a response.
//   - Only commands overlap, and only with two voters or more. So a change of members, which may leave the leader as
//     the only voter, finds all earlier entries on disk.
//   - A node that has lost the leadership meanwhile waits for that write before it stores, truncates or applies
//     anything. A new leader commits nothing until a quorum has stored an entry of its own term.

// An overlappingWrite stores entries that Raft already sends to the followers.
type overlappingWrite struct {
	first uint64        // index of its first entry; all earlier entries are on disk
	done  chan struct{} // closed when it has ended
	err   error         // valid after done
}

// mayOverlap reports whether entries that this leader has just created may be sent before they are on its disk.
func (g *Log) mayOverlap(logs []*raft.Log) bool {
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			return false
		}
	}
	return g.opts.Voters() > 1
}

// overlap begins to store entries. The previous write has ended. The goroutine ends before the log is closed.
func (g *Log) overlap(logs []*raft.Log) {
	w := &overlappingWrite{first: logs[0].Index, done: make(chan struct{})}
	g.overlapping.Store(w)
	go func() {
		defer close(w.done)
		runtime.Gosched() // on one CPU, the sync would delay the goroutines that send the entries
		w.err = g.store(logs)
		if w.err != nil {
			g.opts.Halt() // Raft cannot see the error, and would go on leading
		}
	}()
}

// Await waits until this node has the entries up to index on disk. If that has failed, it returns the error, for ever.
func (g *Log) Await(index uint64) error {
	w := g.overlapping.Load()
	if w == nil || index < w.first {
		return nil
	}
	<-w.done
	return w.err
}

// AwaitAll waits until this node has all entries on disk.
func (g *Log) AwaitAll() error { return g.Await(1<<64 - 1) }

// LastOverlap returns the first index of the latest overlapping write, if there has been one.
func (g *Log) LastOverlap() (first uint64, ok bool) {
	if w := g.overlapping.Load(); w != nil {
		return w.first, true
	}
	return 0, false
}
