package replica

import (
	"errors"
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
)

// olderTally understands no state but the empty one.
type olderTally struct{ tally }

func (o *olderTally) Load(r machine.Reader) error {
	if _, found, _ := r.Get([]byte("tally")); found {
		return machine.ErrNewer
	}
	return o.tally.Load(r)
}

func TestSnapshotOfNewerLevelStopsNode(t *testing.T) {
	t.Parallel()
	c, leader := one(t, func(cfg *Config) { cfg.TrailingEntries = 5 })
	for i := range 20 {
		c.put(1, fmt.Sprint(i))
	}
	c.snapshot(leader)

	older := c.must(c.open("b", "", func(cfg *Config) {
		cfg.Machine = func(uint32) machine.Machine { return &olderTally{} }
	}))
	c.addPeer(Peer{ID: "b", Address: older.cfg.Address})

	eventually(t, "the node to stop", func() bool { return len(older.fatal) > 0 })
	if err := <-older.fatal; !errors.Is(err, machine.ErrNewer) {
		t.Errorf("the node stopped with %v, want %v", err, machine.ErrNewer)
	}
}
