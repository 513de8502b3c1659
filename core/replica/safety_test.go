package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestDataDirectoryHasOneProcessOneNodeAndOneCluster(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	if _, err := c.open("a", m.cfg.Dir, nil); !errors.Is(err, ErrLocked) {
		t.Fatalf("a second process opened the directory: %v", err)
	}
	if id, err := m.ClusterID(); id != "" || err != nil {
		t.Fatalf("cluster %q, %v", id, err)
	}
	for _, id := range []string{"k1", "k1"} {
		if err := m.SetClusterID(id); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.SetClusterID("k2"); !errors.Is(err, ErrOtherCluster) {
		t.Fatalf("the directory was assigned to another cluster: %v", err)
	}
	c.stop("a")
	if _, err := c.open("b", m.cfg.Dir, nil); err == nil {
		t.Fatal("another node took over the directory")
	}
	m = c.must(c.restart(m, nil))
	if id, err := m.ClusterID(); id != "k1" || err != nil {
		t.Fatalf("after restart: cluster %q, %v", id, err)
	}
}

// segments returns the log's files, oldest first.
func segments(t *testing.T, m *member) []string {
	files, err := filepath.Glob(filepath.Join(m.cfg.Dir, "shard-1", "log", "*.wal"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no segments: %v", err)
	}
	return files
}

// edit changes the content of a file at the last occurrence of mark.
func edit(t *testing.T, file, mark string, change func(b []byte, at int) []byte) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.LastIndex(b, []byte(mark))
	if at < 0 {
		t.Fatalf("%q is not in %s", mark, file)
	}
	if err := os.WriteFile(file, change(b, at), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestDamageInTheLogIsNeverServed(t *testing.T) {
	t.Parallel()
	flip := func(b []byte, at int) []byte { b[at] ^= 1; return b }
	for _, k := range []struct{ name, at string }{{"in the middle", "entry-10"}, {"in the last record", "entry-29"}} {
		t.Run(k.name, func(t *testing.T) {
			c, m := one(t, nil)
			for i := range 30 {
				c.put(1, fmt.Sprint("entry-", i))
			}
			c.stop("a")
			edit(t, segments(t, m)[0], k.at, flip)
			_, err := c.restart(m, nil)
			if !errors.Is(err, ErrCorrupt) {
				t.Fatalf("started on a damaged log: %v", err)
			}
			t.Log(err)
		})
	}
}

func TestTornTailIsTruncated(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	for i := range 30 {
		c.put(1, fmt.Sprint("entry-", i))
	}
	want := dump(m, 1)
	c.stop("a")
	// A crash in the middle of a write leaves an incomplete frame without a commit.
	edit(t, segments(t, m)[0], "entry-29", func(b []byte, at int) []byte {
		end := at + len(bytes.TrimRight(b[at:], "\x00"))
		end += -end & 7 // frames are aligned
		copy(b[end:], []byte{1, 0, 0, 0, 200, 0, 0, 0, 'h', 'a', 'l', 'f'})
		return b
	})
	m = c.must(c.restart(m, nil))
	if got := dump(m, 1); !bytes.Equal(got, want) {
		t.Fatalf("got %s\nwant %s", got, want)
	}
	c.put(1, "more")
}

func TestWriteThatFailsIsFatalAndOthersElect(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	var broken atomic.Pointer[string]
	c := three(t, func(cfg *Config) {
		cfg.Heartbeat = longHeartbeat
		cfg.hooks.store = func() error {
			if b := broken.Load(); b != nil && *b == cfg.Node {
				return unix.EIO
			}
			return nil
		}
	})
	old := c.leader(1)
	broken.Store(&old.cfg.Node)
	if a := submit(old, 1, "lost"); !errors.Is(a.err, ErrUnknown) {
		t.Fatalf("a proposal on a broken disk: %v", a.err)
	}
	if err := <-old.fatal; !errors.Is(err, unix.EIO) {
		t.Fatalf("fatal: %v", err)
	}
	c.stop(old.cfg.Node) // the process would end
	c.put(1, "on the other nodes")
	c.equal(1)
}

func TestWriteThatHangsIsFatal(t *testing.T) {
	t.Parallel()
	hang := make(chan struct{})
	var hanging, hangs atomic.Bool
	_, m := one(t, func(cfg *Config) {
		cfg.hooks.hung = func() time.Duration {
			if hangs.Load() {
				return time.Hour
			}
			return 0
		}
		cfg.hooks.store = func() error {
			if hanging.Load() {
				hangs.Store(true)
				<-hang
			}
			return nil
		}
	})
	hanging.Store(true)
	responded := make(chan response, 1)
	m.Shard(1).Submit(tallyBatch("x"), func(i int, e any, err error) { responded <- response{i, e, err} })
	eventually(t, "the write to hang", hangs.Load)
	eventually(t, "the hanging write to be noticed", func() bool { return len(m.fatal) > 0 })
	if err := <-m.fatal; !strings.Contains(err.Error(), "hanging") {
		t.Fatalf("fatal: %v", err)
	}

	// While the write hangs, the queue is bounded.
	big := tallyBatch(string(make([]byte, MaxCommandBatch/2)))
	refused := make(chan error, 100)
	for range 2*maxPending/len(big) + 2 {
		m.Shard(1).Submit(big, func(_ int, _ any, err error) { refused <- err })
	}
	if err := <-refused; !errors.Is(err, ErrOverloaded) {
		t.Fatalf("a batch above the limit: %v", err)
	}
	close(hang)
	<-responded
}

func TestBatchThatIsTooLargeIsRefused(t *testing.T) {
	t.Parallel()
	_, m := one(t, nil)
	if a := submit(m, 1, string(make([]byte, MaxCommandBatch))); !errors.Is(a.err, ErrTooLarge) {
		t.Fatal(a.err)
	}
}

func TestPoisonStopsTheReplicaAndIsNotSkipped(t *testing.T) {
	t.Parallel()
	c, m := one(t, func(cfg *Config) {
		codec := cfg.Codec
		cfg.Codec = func(s uint32) Codec {
			k := codec(s)
			k.Frame = func(dst []byte, ms int64, batches []byte) []byte {
				if bytes.Contains(batches, []byte("poison")) {
					return append(dst, "short"...)
				}
				return tallyFrame(dst, ms, batches)
			}
			return k
		}
	})
	c.put(1, "good")
	before := m.Shard(1).AppliedIndex()
	if a := submit(m, 1, "poison"); !errors.Is(a.err, ErrUnknown) {
		t.Fatalf("poison: %v", a.err)
	}
	t.Log(<-m.fatal)
	if a := submit(m, 1, "good again"); a.err == nil {
		t.Fatal("applied a batch after an entry that could not be applied")
	}
	if got := m.Shard(1).AppliedIndex(); got != before {
		t.Fatalf("the last applied entry is %d, want %d", got, before)
	}
}

func TestNearlyFullDiskRefusesFirstAndLeavesVoteLater(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	free.Store(50 << 30)
	var full atomic.Pointer[string]
	c := three(t, func(cfg *Config) {
		cfg.Disk.Ballast = 1 << 20
		cfg.Disk.Measure = func() (uint64, uint64) {
			if f := full.Load(); f != nil && *f == cfg.Node {
				return free.Load(), 100 << 30
			}
			return 50 << 30, 100 << 30
		}
	})
	old := c.leader(1)
	ballast := filepath.Join(old.cfg.Dir, ballastFile)
	if st, err := os.Stat(ballast); err != nil || st.Size() != 1<<20 {
		t.Fatalf("ballast: %v", err)
	}
	free.Store(3 << 30)
	full.Store(&old.cfg.Node)
	eventually(t, "a node with space to lead", func() bool { return old.Shard(1).NearlyFull() && c.leader(1) != old })
	if _, err := os.Stat(ballast); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("the ballast is still there: %v", err)
	}
	if st := old.Shard(1).Status().State; st == "stopped" {
		t.Fatal("the node stopped voting above the floor")
	}
	free.Store(50 << 30)
	eventually(t, "space again", func() bool { return !old.Shard(1).NearlyFull() })

	free.Store(100 << 20)
	eventually(t, "the node to stop voting", func() bool { return old.Shard(1).Status().State == "stopped" })
	if err := old.Shard(1).Problem(); !errors.Is(err, ErrStopped) {
		t.Errorf("its problem is %v", err)
	}
	c.put(1, "on the other nodes")
	if c.leader(1) == old {
		t.Fatal("a node with a full disk leads")
	}
}

// When Raft stops, it answers neither the requests in its queues nor the entries that it still commits.
func TestStoppedReplicaDoesNotBlockVerify(t *testing.T) {
	t.Parallel()
	_, m := one(t, nil)
	s := m.Shard(1)
	s.halt()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	for range 20 {
		s.leading.Store(true) // as before the node learns that it has lost the leadership
		if err := s.Verify(ctx); !errors.Is(err, ErrNotLeader) {
			t.Fatalf("Verify on a stopped replica: %v", err)
		}
	}
}

func TestStoppingReplicaCompletesItsProposals(t *testing.T) {
	t.Parallel()
	var slow atomic.Bool
	applying, release := make(chan struct{}, 100), make(chan struct{})
	c, m := one(t, func(cfg *Config) {
		cfg.Applied = func(uint32, uint64, any) {
			if slow.Load() {
				applying <- struct{}{}
				<-release
			}
		}
	})
	slow.Store(true)
	const n = 10
	responses := make(chan error, n)
	for i := range n { // one entry each; Raft has committed most of them, but they are not applied
		before := m.Shard(1).raft.CommitIndex()
		m.Shard(1).Submit(tallyBatch(fmt.Sprint(i)), func(_ int, _ any, err error) { responses <- err })
		eventually(t, "a separate entry for the batch", func() bool { return m.Shard(1).raft.CommitIndex() > before })
	}
	<-applying
	stopped := make(chan struct{})
	go func() { c.stop("a"); close(stopped) }()
	eventually(t, "the replica to refuse batches", func() bool {
		got := make(chan error, 1)
		m.Shard(1).Submit(tallyBatch("late"), func(_ int, _ any, err error) { got <- err })
		select {
		case err := <-got: // a refusal is immediate
			return errors.Is(err, ErrClosed)
		default:
			return false
		}
	})
	close(release)
	for range n {
		select {
		case err := <-responses:
			if err != nil {
				t.Errorf("a committed proposal failed: %v", err)
			}
		case <-time.After(20 * time.Second):
			t.Fatal("a proposal got no answer")
		}
	}
	<-stopped
}

func TestLeaderTicksWhenMachineIsDue(t *testing.T) {
	t.Parallel()
	var ticks atomic.Int64
	one(t, func(cfg *Config) {
		cfg.Machine = func(uint32) machine.Machine { return &tally{due: 1} }
		codec := cfg.Codec
		cfg.Codec = func(s uint32) Codec {
			k := codec(s)
			k.Tick = func() []byte { ticks.Add(1); return tallyBatch("tick") }
			return k
		}
	})
	eventually(t, "two ticks", func() bool { return ticks.Load() >= 2 })
}
