package replica

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/barrage-im/barrage/core/replica/store"
)

// checksumEntry is the payload of the entry at which every replica calculates a checksum of its state. Machines never
// see it, and none of their payloads can be the same. It needs rpc.LevelChecksums.
const checksumEntry = "\x00checksum"

const differsFile = "differs"

// A Checksum is the SHA-256 of a shard's state after the entry with an index.
type Checksum struct {
	Index uint64
	Sum   [sha256.Size]byte
}

// checksums is a replica's part in comparing the states.
type checksums struct {
	differs  flagFile    // a quorum had another checksum
	disputed atomic.Bool // another replica had another checksum, and there was no quorum

	wantedIndex atomic.Uint64 // index of the newest checksumEntry; a calculation for an earlier one stops
	newest      atomic.Pointer[Checksum]
}

// BeginChecksum has all replicas calculate a Checksum, and returns its index. Leader only. The caller checks the level.
func (s *Shard) BeginChecksum(ctx context.Context) (uint64, error) {
	f := s.raft.Apply([]byte(checksumEntry), rpcTimeout)
	if err := s.change(ctx, f); err != nil {
		return 0, err
	}
	return f.Index(), nil
}

// Checksum returns the newest checksum. Its index is 0 if there has been none since the node started.
func (s *Shard) Checksum() Checksum {
	if sum := s.newest.Load(); sum != nil {
		return *sum
	}
	return Checksum{}
}

// calculateChecksum starts to hash the current state in the background, and cancels an earlier calculation. The caller
// holds the write lock of s.view.
func (s *Shard) calculateChecksum(at store.Position) error {
	if err := s.storeUpTo(at); err != nil {
		return err
	}

	snap := s.node.store.Snapshot()
	s.wantedIndex.Store(at.Index)

	started := s.run(func(ctx context.Context) {
		wanted := func() bool { return ctx.Err() == nil && s.wantedIndex.Load() == at.Index }
		hash := sha256.New()
		_, err := store.WriteStream(writerWhile{wanted, hash}, store.StreamHeader{Shard: s.id}, snap.Reader(s.space(at.Generation)))
		err = errors.Join(err, snap.Close())

		switch {
		case !wanted(): // the result is outdated, or the replica is closing
		case err != nil:
			s.log.Error("could not calculate the checksum of the state", "shard", s.id, "error", err)
		default:
			s.newest.Store(&Checksum{at.Index, [sha256.Size]byte(hash.Sum(nil))})
		}
	})
	if !started {
		return snap.Close()
	}
	return nil
}

// writerWhile is a writer that fails when its bytes are no longer wanted.
type writerWhile struct {
	wanted func() bool
	to     io.Writer
}

func (w writerWhile) Write(p []byte) (int, error) {
	if !w.wanted() {
		return 0, context.Canceled
	}
	return w.to.Write(p)
}

// A Verdict is the result of comparing a replica's checksum with those of the others.
type Verdict int

// The verdicts.
const (
	Agrees   Verdict = iota // a quorum has the same checksum
	Differs                 // a quorum has another one: the replica stops serving, until it agrees again
	Disputed                // the checksums differ, and none has a quorum
)

// SetVerdict records the result of a comparison at an index.
func (s *Shard) SetVerdict(v Verdict, index uint64) (err error) {
	s.disputed.Store(v == Disputed)
	switch v {
	case Agrees:
		_, err = s.differs.clear()
	case Differs:
		err = s.differs.set(fmt.Sprintf("a majority had another checksum at index %d", index))
	case Disputed:
	}
	return err
}

// Disputed reports whether the latest verdict was Disputed.
func (s *Shard) Disputed() bool { return s.disputed.Load() }
