package replica

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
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
	differs  flagFile    // a majority had another checksum
	disputed atomic.Bool // another replica had another checksum, and there was no majority

	mu     sync.Mutex // guards the fields below
	newest Checksum
	cancel context.CancelFunc // ends the running calculation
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
	s.checksums.mu.Lock()
	defer s.checksums.mu.Unlock()
	return s.newest
}

// calculateChecksum begins to read the state as it is now, and ends an earlier calculation. view is held to write.
func (s *Shard) calculateChecksum(at position) error {
	s.unstored.entries = true
	s.setPosition(at)
	if err := s.storeLocked(); err != nil {
		return err
	}
	snap := s.node.store.db.NewSnapshot()
	ctx, cancel := context.WithCancel(s.node.ctx)
	s.checksums.mu.Lock()
	defer s.checksums.mu.Unlock()
	if s.cancel != nil {
		s.cancel()
	}
	s.cancel = cancel
	started := s.node.run(func(context.Context) {
		defer cancel()
		hash := sha256.New()
		_, err := writeStream(untilDone{ctx.Err, hash}, streamHeader{shard: s.id}, snap, prefix(s.id, at.generation))
		err = errors.Join(err, snap.Close())
		s.checksums.mu.Lock()
		defer s.checksums.mu.Unlock()
		switch {
		case ctx.Err() != nil:
		case err != nil:
			s.log.Error("could not calculate the checksum of the state", "shard", s.id, "error", err)
		default:
			s.newest = Checksum{at.index, [sha256.Size]byte(hash.Sum(nil))}
		}
	})
	if !started {
		return snap.Close()
	}
	return nil
}

// untilDone is a writer that fails when done returns an error.
type untilDone struct {
	done func() error
	w    io.Writer
}

func (u untilDone) Write(p []byte) (int, error) {
	if err := u.done(); err != nil {
		return 0, err
	}
	return u.w.Write(p)
}

// A Verdict is the result of comparing a replica's checksum with those of the others.
type Verdict int

// The verdicts.
const (
	Agrees   Verdict = iota // a majority has the same checksum
	Differs                 // a majority has another one: the replica stops serving, until it agrees again
	Disputed                // the checksums differ, and none has a majority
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
