package replica

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A split divides a shard's state between the shard itself and a new shard, the child. It leaves the current generation
// (copy) of the shard's keys as it is, and writes two new ones: the shard's next generation and the child's first. The writes
// of the log entry that decides the split go only to the new generations.
//
// One durable write then switches both shards to them, and stores the child's members. After a crash before that write, the
// entry is applied again. After a later crash, the child is opened: see child.go.

// lastSplit returns the id of the last split that the machine has carried out, or 0. view is held.
func (s *Shard) lastSplit() uint64 {
	if m, ok := s.machine.(machine.Splitting); ok {
		return m.LastSplit()
	}
	return 0
}

// splitIfDecided carries out the split of the entry that was just applied, if it has one, and advances position to
// the new generation. previousSplit is the result of lastSplit before the entry. view is held to write.
func (s *Shard) splitIfDecided(previousSplit uint64, position *store.Position) error {
	m, ok := s.machine.(machine.Splitting)
	if !ok || m.LastSplit() == previousSplit || !m.Decision().GetCut().GetSplit() {
		return nil
	}

	began := time.Now()
	cmd := m.Decision()
	position.Generation++
	if err := s.node.runUntilFatal(func() error { return s.split(m, cmd, *position) }); err != nil {
		return fmt.Errorf("shard %d: split off shard %d: %w", s.id, cmd.GetCut().GetTo(), err)
	}

	s.splits = append(s.splits, cmd.GetCut().GetTo())
	s.log.Info("split the shard", "shard", s.id, "child", cmd.GetCut().GetTo(), "pause", time.Since(began))
	return nil
}

// split completes both new generations, loads them, and switches to them. The calls of hooks.at let tests fail each step.
func (s *Shard) split(m machine.Splitting, cmd *rpc.CutShard, next store.Position) error {
	u := &s.unstored
	n := s.node
	childID := cmd.GetCut().GetTo()
	u.mu.Lock()
	defer u.mu.Unlock()

	if err := s.divide(m, cmd.GetCut()); err != nil {
		return err
	}
	if err := n.cfg.hooks.at("split: divided"); err != nil {
		return err
	}

	divided := u.copy
	var child machine.Machine
	if divided.writesChild {
		child = n.cfg.Machine(childID)
	}
	if err := n.store.StartFlush(); err != nil { // so that the switch has little to write
		return err
	}
	if err := m.LoadDivided(n.store.Reader(divided.parentSpace), child, n.store.Reader(divided.childSpace)); err != nil {
		return err
	}
	if err := n.cfg.hooks.at("split: loaded"); err != nil {
		return err
	}

	u.copy = nil // the copy is about to become the valid state, so dropCopy must no longer delete it
	divided.batch.SwitchTo(s.id, next)
	if divided.writesChild {
		members, err := proto.Marshal(cmd)
		divided.batch.SetErr(err)
		divided.batch.SwitchTo(childID, store.Position{Generation: childGeneration, Index: cmd.GetFirstIndex(), Term: 1, Restored: cmd.GetFirstIndex()})
		divided.batch.SetOrigin(childID, members)
	}
	if err := errors.Join(divided.batch.Commit(), n.store.Flush()); err != nil {
		return err
	}

	s.setPosition(next)
	s.noteTime(next.Term)
	if divided.writesChild {
		n.addChild(childID, &pendingChild{machine: child, parent: s, repeated: s.abstention.covers(next.Index)})
	}
	if err := n.cfg.hooks.at("split: switched"); err != nil {
		return err
	}
	return n.store.Purge(s.id, next.Generation)
}

// divide completes the states of both shards in unstored.copy. It continues the early copy that PrepareSplit has begun in
// the background, if there is one.
func (s *Shard) divide(m machine.Splitting, split *rpc.Cut) error {
	u := &s.unstored
	if u.err != nil {
		return u.err
	}

	// Start again if there is no usable early copy.
	if !u.copy.isOf(split) || u.copy.batch.Err() != nil {
		if err := s.dropCopy(); err != nil {
			return err
		}
		if err := s.beginCopy(m, split); err != nil {
			return err
		}
	}

	divided := u.copy
	for !divided.complete {
		if s.node.disk.stopped.Load() {
			return fmt.Errorf("%w: free space for a second copy of the shard, then restart this node", ErrDiskFull)
		}
		if err := divided.step(); err != nil {
			return err
		}
	}

	// The writes that are not stored yet, including those of the split's entry, go only to the copy.
	w := s.unstoredWrites()
	if d, ok := s.machine.(machine.Deferring); ok {
		d.WriteDeferred(w)
	}
	if err := errors.Join(u.batch.Err(), divided.repeat(u.batch)); err != nil {
		return err
	}
	u.batch.Reset()
	u.writer = nil
	u.hasEntries = false

	child := divided.child
	if !divided.writesChild {
		child = s.node.store.NewBatch().Writer(divided.childSpace) // never committed
	}
	if err := m.FinishSplit(s.node.store.Reader(divided.parentSpace), divided.parent, child); err != nil {
		return err
	}
	return divided.batch.Commit()
}
