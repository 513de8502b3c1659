package replica

import (
	"path/filepath"
	"strings"
	"testing"
)

// docs/reference/core.md promises when the bytes of a message have left the log: truncation alone does not remove them, but
// the file is deleted when it is full and all its entries are truncated.
func TestTruncatedEntriesLeaveTheDisk(t *testing.T) {
	t.Parallel()
	const segment = 64 << 10
	c, m := one(t, func(cfg *Config) { cfg.TrailingEntries, cfg.SegmentBytes = 5, segment })
	dir := filepath.Join(m.cfg.Dir, "shard-1")
	c.put(1, secret)
	if !onDisk(t, dir, secret) {
		t.Fatal("the log does not have the text that was just written: this test looks in the wrong place")
	}
	for range 10 {
		c.put(1, "x")
	}
	c.snapshot(m)
	if first, err := m.Shard(1).logs.FirstIndex(); err != nil || first < 3 {
		t.Fatalf("the log was not truncated: it begins at %d, %v", first, err)
	}
	if !onDisk(t, dir, secret) {
		t.Error("the text left the disk with the truncation: correct docs/reference/core.md")
	}
	for range 2 * segment / 4096 {
		c.put(1, strings.Repeat("x", 4096))
	}
	c.snapshot(m)
	eventually(t, "the text has left the disk", func() bool { return !onDisk(t, dir, secret) })
}
