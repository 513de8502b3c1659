package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft-wal/segment"

	"github.com/barrage-im/barrage/core/replica/raftlog"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// crash stops a node and leaves its files as a killed process would: the state store has nothing that was in memory.
func (c *cluster) crash(m *member) {
	c.t.Helper()
	state, saved := filepath.Join(m.cfg.Dir, "state"), filepath.Join(c.t.TempDir(), "state")
	if err := os.CopyFS(saved, os.DirFS(state)); err != nil {
		c.t.Fatal(err)
	}
	c.stop(m.cfg.Node)
	if err := errors.Join(os.RemoveAll(state), os.Rename(saved, state)); err != nil {
		c.t.Fatal(err)
	}
}

// losePower is crash, and also loses the file of progress, which is not synced.
func (c *cluster) losePower(m *member) {
	c.t.Helper()
	c.crash(m)
	removeAll(c.t, filepath.Join(m.cfg.Dir, "shard-1", raftlog.ProgressFile))
}

// written returns the length of a log file without its unused end.
func written(b []byte) int { return (len(bytes.TrimRight(b, "\x00")) + 7) &^ 7 }

// damageLastWrite changes the checksum of the log's last write.
func damageLastWrite(t *testing.T, m *member) {
	t.Helper()
	edit(t, segments(t, m)[0], "", func(b []byte, _ int) []byte { b[written(b)-1] ^= 1; return b })
}

func has(m *member, text string) bool { return bytes.Contains(dump(m, 1), []byte(text)) }

func TestLogThatHasLostItsEndIsDamaged(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(t *testing.T, m *member){
		"zeroes from the start of a write": func(t *testing.T, m *member) {
			edit(t, segments(t, m)[0], "", func(b []byte, _ int) []byte {
				second := 32 // after the file's header, frames are aligned to 8 bytes
				for b[second] != segment.FrameCommit {
					second += 8 + (int(binary.LittleEndian.Uint32(b[second+4:]))+7)&^7
				}
				second += 8
				clear(b[second:])
				return b
			})
		},
		"a changed last write": damageLastWrite,
		"no last file":         func(t *testing.T, m *member) { removeAll(t, segments(t, m)[0]) },
		"no list of files":     func(t *testing.T, m *member) { removeAll(t, filepath.Join(m.cfg.Dir, "shard-1", "log", "wal-meta.db")) },
		"a zeroed list of files": func(t *testing.T, m *member) {
			edit(t, filepath.Join(m.cfg.Dir, "shard-1", "log", "wal-meta.db"), "", func(b []byte, _ int) []byte {
				clear(b[2*os.Getpagesize():])
				return b
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, m := one(t, nil)
			c.put(1, "acknowledged")
			c.crash(m)
			damage(t, m)
			if _, err := c.restart(m, nil); !errors.Is(err, ErrCorrupt) {
				t.Fatalf("got %v, want %v", err, ErrCorrupt)
			}
		})
	}
}

// Two of three nodes have an entry, and one of them forgets it in a way that it cannot be sure of. With the third
// node, it must not elect a leader.
func TestNodeThatMayHaveLostEntryGivesNoVote(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for _, how := range []string{"damaged last write", "older copy"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			c := three(t, steadyLeader)
			c.put(1, "early")
			c.equal(1)
			leader, followers := c.roles(1)
			amnesiac, offline := followers[0], followers[1]
			c.stop(offline.cfg.Node)
			older := filepath.Join(t.TempDir(), "older")
			if err := os.CopyFS(older, os.DirFS(amnesiac.cfg.Dir)); err != nil {
				t.Fatal(err)
			}
			c.put(1, "acknowledged")
			c.stop(leader.cfg.Node)
			c.losePower(amnesiac)
			if how == "older copy" {
				amnesiac.cfg.Dir = older
			} else {
				damageLastWrite(t, amnesiac)
			}
			for range 2 { // a restart must not end the abstention
				c.stop(amnesiac.cfg.Node)
				amnesiac = c.must(c.restart(amnesiac, func(cfg *Config) { cfg.Heartbeat = minHeartbeat }))
			}
			offline = c.must(c.restart(offline, func(cfg *Config) { cfg.Heartbeat = minHeartbeat }))
			for end := time.Now().Add(20 * minHeartbeat); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				if id, _, ok := offline.Shard(1).Leader(); ok {
					t.Fatalf("%s was elected without the entry", id)
				}
			}
			if why := amnesiac.Shard(1).Abstains(); why == "" {
				t.Error("the node does not say that it abstains")
			}
			for _, m := range []*member{amnesiac, offline, leader} {
				c.stop(m.cfg.Node)
				c.must(c.restart(m, nil))
			}
			c.put(1, "later")
			c.equal(1)
			amnesiac = c.nodes[amnesiac.cfg.Node]
			if !has(amnesiac, "acknowledged") {
				t.Error("the acknowledged entry is lost")
			}
			eventually(t, "the node to vote again", func() bool { return amnesiac.Shard(1).Abstains() == "" })
		})
	}
}

func TestNodesThatAllHaveATornEndStartByThemselves(t *testing.T) {
	t.Parallel()
	c := three(t, nil)
	c.put(1, "acknowledged")
	c.equal(1)
	all := []*member{c.nodes["a"], c.nodes["b"], c.nodes["c"]}
	for _, m := range all {
		c.losePower(m)
		edit(t, segments(t, m)[0], "", func(b []byte, _ int) []byte {
			copy(b[written(b):], []byte{1, 0, 0, 0, 200, 0, 0, 0, 'h', 'a', 'l', 'f'})
			return b
		})
	}
	for i, m := range all {
		m = c.must(c.restart(m, nil))
		if i == 0 && m.Shard(1).Abstains() == "" {
			t.Error("the node does not abstain")
		}
	}
	c.put(1, "later")
	c.equal(1)
	if !has(c.nodes["a"], "acknowledged") {
		t.Error("the acknowledged entry is lost")
	}
}

func TestLoneSurvivorHasWhatWasCommitted(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := three(t, steadyLeader)
	for i := range 10 {
		c.put(1, fmt.Sprint("entry-", i))
	}
	c.equal(1)
	leader := c.leader(1)
	for _, m := range c.followers(1) {
		c.stop(m.cfg.Node)
	}
	if a := submit(leader, 1, "not committed"); a.err == nil {
		t.Fatal("an entry was committed without a majority")
	}
	c.crash(leader)
	leader = c.must(c.restart(leader, nil))
	if !has(leader, "entry-9") || has(leader, "not committed") {
		t.Errorf("the state is %s", dump(leader, 1))
	}
	if st := leader.Shard(1).Status(); st.GetCommitIndex() != st.GetAppliedIndex() || st.GetLastIndex() < st.GetAppliedIndex() {
		t.Errorf("the status is %v", st)
	}
}

func TestAppliedEntriesAreNeverReplaced(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	c.put(1, "x")
	s := m.Shard(1)
	if err := s.logs.DeleteRange(s.AppliedIndex(), s.LastIndex()); !errors.Is(err, ErrDiffers) {
		t.Fatalf("got %v, want %v", err, ErrDiffers)
	}
	if err := <-m.fatal; !strings.Contains(err.Error(), "keep its data directory") {
		t.Error(err)
	}
}
