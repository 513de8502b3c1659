package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// copyChunk is how many bytes a split copies in one step. The shard cannot store entries meanwhile.
	copyChunk = 128 << 10
	// After each step, a background copy pauses copyPause times as long as the step took. That allows for flushing and
	// merging its writes, which cost twice as much as the step. On a busy node steps take longer, so the copy slows
	// down.
	copyPause    = 9
	maxCopyPause = 250 * time.Millisecond
	// copyLasts is how long an early copy is kept after the last call of PrepareSplit.
	copyLasts = time.Minute
	// childGeneration is the first generation of a shard that a split makes. A replica that is opened empty has
	// generation 0, so it never takes half of a copy for its state.
	childGeneration = 1
)

// A splitCopy divides a shard's stored state into its next generation and the first one of the child. It goes through
// the keys in order, and repeats every later write to the keys that it has passed. So the result does not depend on when
// it began. unstored.mu guards it.
type splitCopy struct {
	shard         *Shard
	machine       machine.Splitting
	split         *rpc.Cut
	batch         *store.Batch  // after an error in it, the copy is unusable
	parent, child machine.Batch // add to batch
	writesChild   bool          // whether the child is written: this node has never had it

	source, parentSpace, childSpace store.Space

	next        []byte    // the keys before it are copied
	complete    bool      // all keys are copied
	flushed     bool      // the complete copy is on the disk, so the split has little to wait for
	requestedAt time.Time // when PrepareSplit was last called
}

// PrepareSplit copies the state in the background, so that the entry with the split has little left to do. It returns at
// once, and must be repeated until that entry is applied. An empty result means that the copy is ready.
func (s *Shard) PrepareSplit(split *rpc.Cut) (*rpc.StepResult, error) {
	s.view.RLock()
	defer s.view.RUnlock()

	m, ok := s.machine.(machine.Splitting)
	childID := split.GetTo()
	validChild := childID != s.id && childID != 0 && childID < maxShard
	switch {
	case !ok || split.GetFrom() != s.id || !validChild:
		return nil, fmt.Errorf("shard %d cannot be split from shard %d", split.GetTo(), s.id)
	case m.Decision().GetCut().GetId() >= split.GetId(): // the split is already decided, so there is nothing to prepare
		return &rpc.StepResult{}, nil
	}

	if err := s.storeLocked(); err != nil {
		return nil, err
	}
	u := &s.unstored
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.restoring || s.position.Index == 0 {
		return &rpc.StepResult{Waiting: "receiving the shard"}, nil
	}

	size, err := s.node.store.DiskUsage(s.space(s.position.Generation).Range())
	if err != nil {
		return nil, err
	}

	if !u.copy.isOf(split) {
		if err := s.dropCopy(); err != nil {
			return nil, err
		}

		// Require twice the shard's size, because the copy is not compressed until the store merges it.
		if lacks := s.node.disk.missingBytes(2 * size); lacks > 0 {
			why := fmt.Sprintf("the disk needs %d MiB more free space for a second copy of shard %d; free some space, or enlarge the disk", lacks>>20+1, s.id)
			return &rpc.StepResult{Waiting: why, Blocked: true}, nil
		}

		if err := s.beginCopy(m, split); err != nil {
			return nil, err
		}
		earlyCopy := u.copy
		started := s.run(func(ctx context.Context) { s.copyEarly(ctx, earlyCopy) })
		if !started {
			return nil, errors.Join(ErrClosed, s.dropCopy())
		}
	}

	u.copy.requestedAt = time.Now()
	if u.copy.flushed {
		return &rpc.StepResult{}, nil
	}
	copied, err := s.node.store.DiskUsage(u.copy.source.Before(u.copy.next))
	percent := min(copied*100/(size+1), 90) / 10 * 10 // an estimate, in steps of ten
	return &rpc.StepResult{Waiting: fmt.Sprintf("copying, %d %%", percent)}, err
}

// isOf reports whether c is a copy for the given split, ignoring the flag rpc.Cut.Split. c may be nil.
func (c *splitCopy) isOf(split *rpc.Cut) bool {
	if c == nil {
		return false
	}
	same := proto.CloneOf(split)
	same.Split = c.split.GetSplit()
	return proto.Equal(c.split, same)
}

// beginCopy sets unstored.copy. view and unstored.mu are held.
func (s *Shard) beginCopy(m machine.Splitting, split *rpc.Cut) error {
	writesChild, err := s.node.expectChild(split.GetTo())
	if err != nil {
		return err
	}

	generation := s.position.Generation
	c := &splitCopy{
		shard:       s,
		machine:     m,
		split:       split,
		writesChild: writesChild,
		batch:       s.node.store.NewBatch(),
		source:      s.space(generation),
		parentSpace: s.space(generation + 1),
		childSpace:  store.Space{Shard: split.GetTo(), Generation: childGeneration},
	}
	c.parent = c.batch.Writer(c.parentSpace)
	c.child = c.batch.Writer(c.childSpace)
	s.unstored.copy = c
	return s.node.store.Purge(s.id, generation) // a failed restore may have left KVs
}

// dropCopy deletes the copy, if there is one. unstored.mu is held.
func (s *Shard) dropCopy() error {
	c := s.unstored.copy
	if c == nil {
		return nil
	}

	s.unstored.copy = nil
	err := s.node.store.DeleteRange(c.parentSpace.Range())
	if c.writesChild {
		err = errors.Join(err, s.node.abandonChild(c.split.GetTo()))
	}
	return err
}

// setRestoring drops the copy while a snapshot is installed, because both use the next generation.
func (s *Shard) setRestoring(on bool) error {
	s.unstored.mu.Lock()
	defer s.unstored.mu.Unlock()
	s.unstored.restoring = on
	return s.dropCopy()
}

// copyEarly is the goroutine that makes a copy, and drops it if no split has taken it in time.
func (s *Shard) copyEarly(ctx context.Context, c *splitCopy) {
	var delay time.Duration
	var err error
	for wanted := true; wanted && err == nil; {
		select {
		case <-ctx.Done():
			wanted = false
		case <-time.After(delay):
			delay, wanted, err = s.continueCopy(c)
		}
	}

	s.unstored.mu.Lock()
	defer s.unstored.mu.Unlock()
	if s.unstored.copy == c {
		err = errors.Join(err, s.dropCopy())
	}
	if err != nil {
		s.log.Warn("could not copy the shard before its split", "shard", s.id, "error", err)
	}
}

// continueCopy does one step of copyEarly, and returns when the next one is due. wanted is false if the copy has been used,
// replaced or given up. Once the copy is on the disk, each step only checks that it is still wanted.
func (s *Shard) continueCopy(c *splitCopy) (delay time.Duration, wanted bool, err error) {
	u := &s.unstored
	s.view.RLock()
	decided := c.machine.Decision().GetCut().GetId() >= c.split.GetId()
	s.view.RUnlock()

	u.mu.Lock()
	defer u.mu.Unlock()
	began := time.Now()
	switch {
	case u.copy != c || decided || began.Sub(c.requestedAt) > copyLasts:
		return 0, false, nil
	case s.node.disk.refusing():
		return 0, false, ErrDiskFull
	case !c.complete:
		s.node.cfg.announceWork()
		err = c.step()
		return min(copyPause*time.Since(began), maxCopyPause), true, err
	case !c.flushed:
		// The shard must be able to store entries during the flush.
		u.mu.Unlock()
		err = s.node.runUntilFatal(s.node.store.Flush)
		u.mu.Lock()
		c.flushed = true
	}
	return s.node.cfg.Heartbeat, true, err
}

// step copies the next chunk.
func (c *splitCopy) step() error {
	from := c.next
	c.complete = true // unless the scan stops at a full chunk
	err := c.shard.node.store.Reader(c.source).Scan(from, nil, false /* reverse */, func(key, value []byte) bool {
		if c.batch.Len() >= copyChunk {
			c.next = bytes.Clone(key)
			c.complete = false
		} else {
			c.set(key, value)
		}
		return c.complete
	})
	if err = errors.Join(err, c.batch.Commit()); err != nil {
		return store.WrapCorruption(err)
	}
	return c.shard.node.cfg.hooks.at("split: chunk")
}

func (c *splitCopy) set(key, value []byte) {
	parent, child, err := c.machine.Divide(c.split, key, value)
	c.batch.SetErr(err)
	if parent != nil {
		c.parent.Set(key, parent)
	}
	if child != nil && c.writesChild {
		c.child.Set(key, child)
	}
}

// repeat applies a batch of the shard's writes to the keys that were copied.
func (c *splitCopy) repeat(writes *store.Batch) error {
	return errors.Join(writes.Replay(c.source, copiedKeys{c}), c.batch.Commit())
}

// copiedKeys is a machine.Batch that updates a copy. It ignores the keys that the copy has not reached.
type copiedKeys struct{ *splitCopy }

func (c copiedKeys) has(key []byte) bool { return c.complete || bytes.Compare(key, c.next) < 0 }

func (c copiedKeys) Set(key, value []byte) {
	if c.has(key) {
		c.set(key, value)
	}
}

func (c copiedKeys) Delete(key []byte) {
	if !c.has(key) {
		return
	}
	c.parent.Delete(key)
	if c.writesChild {
		c.child.Delete(key)
	}
}

func (c copiedKeys) DeleteRange(lo, hi []byte) {
	if !c.has(lo) {
		return
	}
	c.parent.DeleteRange(lo, hi)
	if c.writesChild {
		c.child.DeleteRange(lo, hi)
	}
}
