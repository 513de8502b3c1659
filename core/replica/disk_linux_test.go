package replica

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestRealFullDiskRefusesAndKeepsWhatItHas(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	need.Root(t, "to mount a file system")
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=256m"); err != nil {
		t.Skipf("this machine refuses to mount a tmpfs: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	c := newCluster(t, func(cfg *Config) { cfg.Disk.RefuseFraction = 0.5 })
	m := c.must(c.open("a", filepath.Join(dir, "a"), nil))
	m = c.bootstrap(m, []Peer{{ID: "a", Address: m.cfg.Address, Voter: true}})
	acked := 0
	body := string(make([]byte, 16<<10))
	for {
		// The node measures only once a second, and a tmpfs can fill up faster. That the node measures by itself
		// is shown by TestNearlyFullDiskRefusesFirstAndLeavesVoteLater.
		m.disk.measure()
		if m.Shard(1).NearlyFull() {
			break
		}
		if a := submit(m, 1, body); a.err != nil {
			t.Fatalf("after %d acknowledged batches: %v", acked, a.err)
		}
		acked++
	}
	select {
	case err := <-m.fatal:
		t.Fatalf("the disk was full before proposals were refused: %v", err)
	default:
	}
	before, _ := m.Disk()
	if err := m.reclaim(t.Context()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the log's space to be freed", func() bool { free, _ := m.Disk(); return free > before+32<<20 })
	c.stop("a")
	m = c.must(c.restart(m, func(cfg *Config) { cfg.Disk = DiskLimits{RefuseFraction: 0.01} }))
	c.leader(1)
	if n := count(m, 1); n < uint64(acked) {
		t.Fatalf("%d batches after restart, %d were acknowledged", n, acked)
	}
}

// Freeing space needs space, and the store does not survive a failed write.
func TestReclaimWritesOnlyWhatFits(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	free.Store(100 << 20)
	_, m := one(t, func(cfg *Config) { cfg.Disk.Measure = func() (uint64, uint64) { return free.Load(), 100 << 20 } })
	value := make([]byte, 1<<20)
	for i := range 8 {
		_, _ = rand.Read(value)
		if err := setKey(m, 9, []byte{byte(i)}, value); err != nil {
			t.Fatal(err)
		}
	}
	free.Store(7 << 20)
	for _, where := range []string{"memory", "a table"} {
		if err := m.reclaim(t.Context()); !errors.Is(err, ErrDiskFull) {
			t.Errorf("with 8 MiB in %s: %v", where, err)
		}
		if err := m.store.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(m.store.DeleteRange(store.Space{Shard: 9}.Before([]byte{7})), m.reclaim(t.Context())); err != nil {
		t.Fatalf("after most has expired: %v", err)
	}
	if size, err := m.store.DiskUsage(store.All()); err != nil || size > 2<<20 {
		t.Errorf("the tables still have %d bytes (%v)", size, err)
	}
}
