package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
)

// coldTally is a tally that reads its store in every entry, and whose Verify waits for its result.
type coldTally struct {
	tally
	store    machine.Reader
	verified chan error
}

func (c *coldTally) Load(r machine.Reader) error {
	c.store = r
	return c.tally.Load(r)
}

func (c *coldTally) ApplyDeferred(index uint64, payload []byte, b machine.Batch) (any, error) {
	v, ok, err := c.store.Get([]byte("tally"))
	if err != nil {
		return nil, err
	}
	if c.count > 0 && (!ok || binary.BigEndian.Uint64(v) != c.count) {
		return nil, fmt.Errorf("the store lacks some of %d batches", c.count)
	}
	return c.Apply(index, payload, b)
}

func (*coldTally) WriteDeferred(machine.Batch)   {}
func (*coldTally) DeferredBytes() int            { return 0 }
func (*coldTally) Urgent() bool                  { return true }
func (c *coldTally) Verify(machine.Reader) error { return <-c.verified }

func TestShardServesWhileItsStateIsVerified(t *testing.T) {
	t.Parallel()
	verified := make(chan error, 1)
	defer close(verified)
	c, m := one(t, nil)
	c.stop(m.cfg.Node)
	m = c.must(c.restart(m, func(cfg *Config) {
		cfg.Machine = func(uint32) machine.Machine { return &coldTally{verified: verified} }
	}))
	for _, text := range []string{"each", "entry", "reads", "the one before"} {
		c.put(1, text)
	}
	verified <- machine.ErrCorrupt
	eventually(t, "the node to stop", func() bool { return len(m.fatal) > 0 })
	if err := <-m.fatal; !errors.Is(err, machine.ErrCorrupt) {
		t.Errorf("the node has stopped with %v", err)
	}
}

// damagedTally has a damaged state. The pass after the start does not get to the damage before stuck is closed.
type damagedTally struct {
	tally
	passes atomic.Int32
	stuck  chan struct{}
}

func (d *damagedTally) Verify(machine.Reader) error {
	if d.passes.Add(1) == 1 {
		<-d.stuck
	}
	return machine.ErrCorrupt
}

func TestStateIsVerifiedBeforeItIsSent(t *testing.T) {
	t.Parallel()
	damaged := &damagedTally{stuck: make(chan struct{})}
	defer close(damaged.stuck)
	c, m := one(t, nil)
	c.put(1, "old")
	c.snapshot(m)
	c.stop(m.cfg.Node)
	m = c.must(c.restart(m, func(cfg *Config) { cfg.Machine = func(uint32) machine.Machine { return damaged } }))
	eventually(t, "the pass to begin", func() bool { return damaged.passes.Load() == 1 })
	marks, _ := m.Shard(1).snaps.List()
	_, stream, err := m.Shard(1).snaps.Open(marks[0].ID)
	if err == nil {
		_ = stream.Close()
	}
	if !errors.Is(err, machine.ErrCorrupt) {
		t.Fatalf("opening the snapshot for a peer: %v", err)
	}
	eventually(t, "the node to stop", func() bool { return len(m.fatal) > 0 })
	if err := <-m.fatal; !errors.Is(err, machine.ErrCorrupt) {
		t.Errorf("the node stopped with: %v", err)
	}
}
