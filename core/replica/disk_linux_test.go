package replica

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/protocol/ops/need"
)

func TestARealFullDiskRefusesAndKeepsWhatItHas(t *testing.T) {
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
		// is shown by TestANearlyFullDiskRefusesFirstAndLeavesTheVoteLater.
		m.disk.measure()
		if m.Shard(1).NearlyFull() {
			break
		}
		if a := submit(m, 1, body); a.err != nil {
			t.Fatalf("after %d acknowledged sections: %v", acked, a.err)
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
		t.Fatalf("%d sections after restart, %d were acknowledged", n, acked)
	}
}
