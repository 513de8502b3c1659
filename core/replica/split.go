package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A split divides a shard's state at one entry into the shard's next generation and the first one of a new shard, the
// child. The entry's own writes go only there. One durable write then switches both positions, and stores the child's
// members. After a crash before that write, the entry is applied again; after it, the child is opened: see child.go.

// lastCut returns the id of the last cut that the machine has carried out, or 0. view is held.
func (s *Shard) lastCut() uint64 {
	if m, ok := s.machine.(machine.Splitting); ok {
		return m.LastCut()
	}
	return 0
}

// splitIfCut carries out the split of the entry that was just applied, if it has one, and moves at to the new
// generation. before is lastCut before the entry. view is held to write.
func (s *Shard) splitIfCut(before uint64, at *position) error {
	m, ok := s.machine.(machine.Splitting)
	if !ok || m.LastCut() == before || !m.Decision().GetCut().GetSplit() {
		return nil
	}
	began, cmd := time.Now(), m.Decision()
	at.generation++
	if err := s.node.watched(func() error { return s.split(m, cmd, *at) }); err != nil {
		return fmt.Errorf("shard %d: split off shard %d: %w", s.id, cmd.GetCut().GetTo(), err)
	}
	s.splits = append(s.splits, cmd.GetCut().GetTo())
	s.log.Info("split the shard", "shard", s.id, "child", cmd.GetCut().GetTo(), "pause", time.Since(began))
	return nil
}

func (s *Shard) split(m machine.Splitting, cmd *rpc.CutShard, next position) error {
	u, n, id := &s.unstored, s.node, cmd.GetCut().GetTo()
	u.mu.Lock()
	defer u.mu.Unlock()
	if err := s.divide(m, cmd.GetCut()); err != nil {
		return err
	}
	if err := n.cfg.hooks.at("split: divided"); err != nil {
		return err
	}
	c := u.copy
	var child machine.Machine
	if c.bears {
		child = n.cfg.Machine(id)
	}
	if _, err := n.store.db.AsyncFlush(); err != nil { // so that the switch has little to write
		return err
	}
	if err := m.LoadDivided(reader{n.store.db, c.parent.prefix}, child, reader{n.store.db, c.child.prefix}); err != nil {
		return err
	}
	if err := n.cfg.hooks.at("split: loaded"); err != nil {
		return err
	}

	u.copy = nil // from here on, the copy may be the valid state
	c.place(s.id, next)
	if c.bears {
		members, err := proto.Marshal(cmd)
		c.parent.keep(err)
		c.place(id, position{generation: childGeneration, index: cmd.GetFirstIndex(), term: 1, restored: cmd.GetFirstIndex()})
		c.parent.keep(c.parent.b.Set(metaKey(id, keyBirth), members, nil))
	}
	if err := errors.Join(c.commit(), n.store.db.Flush()); err != nil {
		return err
	}
	s.setPosition(next)
	s.noteTime()
	if c.bears {
		n.bearChild(id, &newborn{machine: child, parent: s, repeated: s.abstention.covers(next.index)})
	}
	if err := n.cfg.hooks.at("split: switched"); err != nil {
		return err
	}
	return n.store.purge(s.id, next.generation)
}

// divide leaves both complete states in unstored.copy. It does whatever an early copy has not done.
func (s *Shard) divide(m machine.Splitting, cut *rpc.Cut) error {
	u := &s.unstored
	if u.err != nil {
		return u.err
	}
	if !u.copy.isOf(cut) || u.copy.parent.err != nil {
		if err := s.dropCopy(); err != nil {
			return err
		}
		if err := s.beginCopy(m, cut); err != nil {
			return err
		}
	}
	c := u.copy
	for !c.complete {
		if s.node.disk.stopped.Load() {
			return fmt.Errorf("%w: free space for a second copy of the shard, then restart this node", ErrDiskFull)
		}
		if err := c.step(); err != nil {
			return err
		}
	}
	w := s.unstoredWrites()
	if d, ok := s.machine.(machine.Deferring); ok {
		d.WriteDeferred(w)
	}
	if err := errors.Join(w.err, c.repeat(w.b)); err != nil {
		return err
	}
	w.b.Reset()
	w.prefix, u.entries = nil, false
	var child machine.Batch = &c.child
	if !c.bears {
		child = &batch{b: s.node.store.db.NewBatch()} // never committed
	}
	if err := m.FinishSplit(reader{s.node.store.db, c.parent.prefix}, &c.parent, child); err != nil {
		return err
	}
	return c.commit()
}

// place adds a shard's position to the batch, as store.switchTo would write it.
func (c *splitCopy) place(shard uint32, at position) {
	b := c.parent.b
	c.parent.keep(b.Set(metaKey(shard, keyPosition), at.append(nil), nil))
	c.parent.keep(b.Set(metaKey(shard, keyFloor), binary.BigEndian.AppendUint64(nil, at.index), nil))
}
