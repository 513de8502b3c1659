//go:build plantedbugs

package replica

import (
	"os"
	"sync"

	"github.com/hashicorp/raft"
)

// This file contains deliberate bugs, which the tests must find. They are only in binaries that are built with the tag
// plantedbugs, and are active only if BARRAGE_PLANT names one.
//
// ack-before-commit violates the guarantee that no acknowledged message is lost (C4). The leader applies and
// acknowledges an entry as soon as its own log has it, without waiting for a quorum.
//
// second-group: a node that gets a shard later bootstraps it, and does not wait for the shard's leader.
//
// forget-votes: a deleted replica comes back without its term, and votes at once.

var (
	plantedAck            = os.Getenv("BARRAGE_PLANT") == "ack-before-commit"
	plantedSecondGroup    = os.Getenv("BARRAGE_PLANT") == "second-group"
	plantedForgottenVotes = os.Getenv("BARRAGE_PLANT") == "forget-votes"
)

// early keeps the channel that waits for an entry's effects, by the address of the first byte of its payload.
var early sync.Map // *byte → chan any

// stashes keep the entries that a leader has stored but not applied.
var stashes sync.Map // *Shard → *stash

// stash is used only by the goroutine that writes a shard's log.
type stash struct{ logs []*raft.Log }

type earlyFuture struct {
	raft.ApplyFuture
	payload []byte
	effects chan any
	got     any
}

// Error returns nil as soon as plantEarlyApply has applied the entry. If Raft finishes first, it returns Raft's result.
func (f *earlyFuture) Error() error {
	defer early.Delete(&f.payload[0])
	failed := make(chan error, 1)
	go func() { failed <- f.ApplyFuture.Error() }()
	select {
	case f.got = <-f.effects:
		return nil
	case err := <-failed:
		if err == nil {
			f.got = f.ApplyFuture.Response()
			if f.got == nil {
				f.got = <-f.effects // Raft has found the entry already applied
			}
		}
		return err
	}
}

func (f *earlyFuture) Response() any { return f.got }

// plantEarlyAck replaces the future of an entry by one that does not wait for a quorum.
func plantEarlyAck(future *raft.ApplyFuture, payload []byte) {
	if plantedAck {
		*future = &earlyFuture{ApplyFuture: *future, payload: payload, effects: earlyEffects(payload)}
	}
}

// earlyEffects returns the channel for an entry's effects. The proposer or the log's writer may ask first.
func earlyEffects(payload []byte) chan any {
	c, _ := early.LoadOrStore(&payload[0], make(chan any, 1))
	return c.(chan any)
}

// plantEarlyApply receives the entries that this node's log has just stored. Until the term's first entry is applied, a
// leader keeps them in the stash: applying them earlier would be a second bug.
func plantEarlyApply(s *Shard, logs []*raft.Log) {
	if !plantedAck {
		return
	}

	v, _ := stashes.LoadOrStore(s, &stash{})
	kept := v.(*stash)
	if !s.elected.Load() {
		kept.logs = nil
		return
	}

	for _, l := range logs {
		if l.Type == raft.LogCommand && len(l.Data) > 0 {
			kept.logs = append(kept.logs, l)
		}
	}
	if !s.leading.Load() || len(kept.logs) == 0 {
		return
	}

	for i, effects := range s.applyBatch(kept.logs) {
		if effects != nil { // nil: Raft was faster, and responds
			earlyEffects(kept.logs[i].Data) <- effects
		}
	}
	kept.logs = nil
}
