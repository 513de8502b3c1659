//go:build plantedbugs

package replica

import (
	"os"
	"sync"

	"github.com/hashicorp/raft"
)

// This file contains a deliberate bug, which the end-to-end check must find. It is only in binaries that are built
// with the tag plantedbugs, and is active only if BARRAGE_PLANT names it.
//
// ack-before-commit violates the guarantee that no acknowledged message is lost (C4). The leader applies and
// acknowledges an entry as soon as its own log has it, without waiting for a majority.

var plantedAck = os.Getenv("BARRAGE_PLANT") == "ack-before-commit"

// early holds the channel that waits for an entry's effects, by the address of the first byte of its payload.
var early sync.Map // *byte → chan any

// stashes hold the entries that a leader has stored but not applied.
var stashes sync.Map // *Shard → *stash

// stash is used only by the goroutine that writes a shard's log.
type stash struct{ logs []*raft.Log }

type earlyFuture struct {
	raft.ApplyFuture
	effects chan any
	got     any
}

// Error waits for this node's log or, if that is refused, for Raft.
func (f *earlyFuture) Error() error {
	failed := make(chan error, 1)
	go func() { failed <- f.ApplyFuture.Error() }()
	select {
	case f.got = <-f.effects:
		return nil
	case err := <-failed:
		if err == nil {
			if f.got = f.ApplyFuture.Response(); f.got == nil {
				f.got = <-f.effects // Raft has found the entry already applied
			}
		}
		return err
	}
}

func (f *earlyFuture) Response() any { return f.got }

func plantedApply(s *Shard, payload []byte) raft.ApplyFuture {
	if !plantedAck {
		return s.raft.Apply(payload, 0)
	}
	effects := make(chan any, 1)
	early.Store(&payload[0], effects)
	return &earlyFuture{ApplyFuture: s.raft.Apply(payload, 0), effects: effects}
}

// plantedStored receives the entries that this node's log has just stored. Until the term's first entry is applied, a
// leader keeps them in the stash: applying them earlier would be a second bug.
func plantedStored(s *Shard, logs []*raft.Log) {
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
		waiting, ok := early.LoadAndDelete(&kept.logs[i].Data[0])
		if ok && effects != nil { // nil: Raft was faster, and answers
			waiting.(chan any) <- effects
		}
	}
	kept.logs = nil
}
