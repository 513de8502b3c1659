package replica

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/barrage-im/barrage/core/machine"
)

// Scans of a whole state work in bursts that are shorter than a commit, and pause in between.
const (
	scanBurst = 250 * time.Microsecond
	scanPause = 2  // times the length of the burst
	scanCheck = 16 // KVs between two looks at the clock
	// maxScanPause bounds a pause. A very long burst was blocked in the visitor, and has not used the CPU.
	maxScanPause = 10 * time.Millisecond
)

// Frozen is the state of a shard after one entry, for reading all of it beside the live work. Its scans pause often.
type Frozen struct {
	machine.Reader
	io.Closer
	Index, Term uint64

	shard *Shard
	stop  <-chan struct{}
}

// Freeze returns the current state. Its scans end with ctx. The caller must close it.
func (s *Shard) Freeze(ctx context.Context) *Frozen {
	s.view.RLock()
	defer s.view.RUnlock()
	r, closer := s.readerLocked()
	return &Frozen{Reader: r, Closer: closer, Index: s.position.Index, Term: s.position.Term, shard: s, stop: ctx.Done()}
}

// Verify checks that the parts of the state fit together, unless this node has done so since it started.
func (f *Frozen) Verify() error {
	if f.shard.verified.Load() {
		return nil
	}
	return f.shard.verify(f)
}

// Scan implements machine.Reader.
func (f *Frozen) Scan(lo, hi []byte, reverse bool, visit func(key, value []byte) bool) error {
	var stopped error
	visited := 0
	burstStart := time.Now()
	err := f.Reader.Scan(lo, hi, reverse, func(key, value []byte) bool {
		visited++
		if visited%scanCheck == 0 && time.Since(burstStart) > scanBurst {
			f.shard.node.cfg.announceWork()
			select {
			case <-f.stop:
				stopped = context.Canceled
				return false
			case <-time.After(min(scanPause*time.Since(burstStart), maxScanPause)):
				burstStart = time.Now()
			}
		}
		return visit(key, value)
	})
	return errors.Join(err, stopped)
}
