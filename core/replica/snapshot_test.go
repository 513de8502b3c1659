package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

var errCrash = errors.New("crash")

// If a node crashes at any step of installing a snapshot, it must start with either the old or the new state, catch
// up, and remove all leftovers.
func TestInstallingASnapshotSurvivesACrashAtEveryStep(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for _, step := range []string{"chunk", "loaded", "switched", "marked"} {
		t.Run(step, func(t *testing.T) {
			t.Parallel()
			c, a := one(t, func(cfg *Config) { cfg.TrailingEntries = 5 })
			big := string(make([]byte, 400<<10)) // needs several batches to restore
			for i := range 6 {
				c.put(1, fmt.Sprint(i, big))
			}
			c.snapshot(a)
			var crashed atomic.Bool
			hit := make(chan struct{})
			b := c.must(c.open("b", "", func(cfg *Config) {
				cfg.hooks.failAt = func(at string) error {
					if crashed.Load() || at == step {
						if crashed.CompareAndSwap(false, true) {
							close(hit)
						}
						return errCrash
					}
					return nil
				}
			}))
			c.addPeer(Peer{ID: "b", Address: b.cfg.Address})
			<-hit
			c.stop("b")
			b = c.must(c.restart(b, nil))
			c.put(1, "after")
			c.equal(1)

			c.stop("b")
			left, err := filepath.Glob(filepath.Join(b.cfg.Dir, "shard-1", "snapshots", "*"))
			if err != nil || len(left) > 1 || len(left) == 1 && filepath.Base(left[0]) != markFile {
				t.Fatalf("left behind: %v %v", left, err)
			}
			b = c.must(c.restart(b, nil))
			gen := b.Shard(1).position.Generation
			for _, r := range []store.Range{
				store.Between(store.Space{Shard: 1}, store.Space{Shard: 1, Generation: gen}),
				store.Between(store.Space{Shard: 1, Generation: gen + 1}, store.Space{Shard: 2}),
			} {
				if empty, err := b.store.Empty(r); err != nil || !empty {
					t.Fatalf("generations other than %d were not removed (%v)", gen, err)
				}
			}
		})
	}
}

// A reader must still see the old state after a snapshot was installed.
func TestReaderSeesOneMoment(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	c.put(1, "first")
	r, closer := m.Shard(1).Reader()
	defer closer.Close()
	count := func() (n int) {
		if err := r.Scan([]byte("s/"), []byte("s0"), false, func(_, _ []byte) bool { n++; return true }); err != nil {
			t.Fatal(err)
		}
		return n
	}
	before := count()
	c.put(1, "second")
	if after := count(); after != before {
		t.Fatalf("the reader first saw %d pairs, and then %d", before, after)
	}
	var keys []string
	if err := r.Scan([]byte("s/"), []byte("s0"), true, func(k, _ []byte) bool { keys = append(keys, string(k)); return len(keys) < 2 }); err != nil {
		t.Fatal(err)
	}
	if len(keys) != 2 || keys[0] <= keys[1] {
		t.Fatalf("backwards: %q", keys)
	}
}

func TestLostStateStoreIsNoticed(t *testing.T) {
	t.Parallel()
	c, m := one(t, func(cfg *Config) { cfg.TrailingEntries = 5 })
	for i := range 50 {
		c.put(1, fmt.Sprint(i))
	}
	c.snapshot(m)
	c.stop("a")
	removeAll(t, filepath.Join(m.cfg.Dir, "state"))
	if _, err := c.restart(m, nil); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("started without the state of a truncated log: %v", err)
	}
}

func TestDamagedMarkIsNoticed(t *testing.T) {
	t.Parallel()
	c, m := one(t, nil)
	c.put(1, "x")
	c.snapshot(m)
	c.stop("a")
	mark := filepath.Join(m.cfg.Dir, "shard-1", "snapshots", markFile)
	b, err := os.ReadFile(mark)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)-3] ^= 1
	if err := os.WriteFile(mark, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := c.restart(m, nil); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("started with a damaged mark: %v", err)
	}
}
