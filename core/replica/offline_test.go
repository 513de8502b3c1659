package replica

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
)

func openCopyOf(t *testing.T, m *member) *Offline {
	t.Helper()
	cfg := Config{Node: m.cfg.Node, Dir: m.cfg.Dir, Shards: m.cfg.Shards, Machine: m.cfg.Machine, Codec: m.cfg.Codec}
	o, err := OpenCopy(cfg, t.TempDir(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = o.Close() })
	return o
}

func TestReplayStopsBeforeAnEntryThatCannotBeApplied(t *testing.T) {
	t.Parallel()
	c, m := one(t, withRooms)
	filled(c)
	before := m.Shard(1).AppliedIndex()
	_ = m.Shard(1).raft.Apply(append(machine.BeginEntry(nil), "not an entry"...), 0).Error()
	t.Log(<-m.fatal)
	c.stop(m.cfg.Node)
	if r, err := openCopyOf(t, m).Replay(1); err != nil || r.Index < before || r.Stopped == "" {
		t.Errorf("got %+v, %v; want the state up to %d, with a reason", r, err, before)
	}
}

func TestDamageInOneShardLeavesOthersReadable(t *testing.T) {
	t.Parallel()
	c := newCluster(t, nil, 1, 2)
	m := c.must(c.open("a", "", nil))
	m = c.bootstrap(m, []Peer{{ID: "a", Address: m.cfg.Address, Voter: true}})
	c.put(2, "intact")
	values := make([][]byte, 100)
	for i := range values {
		values[i] = make([]byte, 1000)
		_, _ = rand.Read(values[i])
		if err := setKey(m, 1, fmt.Appendf(nil, "z%03d", i), values[i]); err != nil {
			t.Fatal(err)
		}
	}
	c.stop("a")
	tables, _ := filepath.Glob(filepath.Join(m.cfg.Dir, "state", "*.sst"))
	for _, path := range tables {
		if b, _ := os.ReadFile(path); bytes.Contains(b, values[50]) {
			if err := os.WriteFile(path, bytes.Replace(b, values[50], values[0], 1), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	o := openCopyOf(t, m)
	read := func(shard uint32) error {
		r, err := o.Replay(shard)
		if err != nil {
			return err
		}
		return machine.All(r, func(_, _ []byte) error { return nil })
	}
	if err := read(1); !errors.Is(err, ErrCorrupt) {
		t.Errorf("the damaged shard: %v", err)
	}
	if err := read(2); err != nil {
		t.Errorf("the intact shard: %v", err)
	}
}
