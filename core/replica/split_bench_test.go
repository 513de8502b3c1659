package replica

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// BenchmarkSplit splits a shard of 100,000 rooms and 1,000,000 messages in halves, while publishes go on. All messages
// are within the key window, which is the worst case. It reports the longest wait for an acknowledgement in the shard
// and in another one, on a node that is the only replica. Run it with -benchtime 1x.
func BenchmarkSplit(b *testing.B) {
	for _, early := range []bool{true, false} {
		b.Run(fmt.Sprint("early=", early), func(b *testing.B) {
			for b.Loop() {
				benchmarkSplit(b, early)
			}
		})
	}
}

func benchmarkSplit(b *testing.B, early bool) {
	const half, other = 50_000, 9
	c := newCluster(b, func(cfg *Config) { withRooms(cfg); cfg.CacheBytes, cfg.SegmentBytes, cfg.Heartbeat = 0, 0, 0 }, 1, other)
	m := c.must(c.open("a", "", nil))
	m = c.bootstrap(m, []Peer{{ID: "a", Address: m.cfg.Address, Voter: true}})
	defer c.stop("a")
	filled(c).leaderOf(other)
	for n := range 10 {
		for from := 0; from < half; from += 500 {
			c.publish(1, fmt.Sprintf("%080d", n), append(numbered("away", from, from+500), numbered("stay", from, from+500)...)...)
		}
	}

	ctx, stop := context.WithCancel(b.Context())
	var loads sync.WaitGroup
	var split atomic.Bool
	// load publishes up to 2,000 messages a second. As an edge does, it repeats on the child what the split has overtaken.
	load := func(edge uint64, before, after uint32, prefix string, longest *time.Duration) {
		for n, shard := 0, before; ctx.Err() == nil; n++ {
			began, from := time.Now(), n*20%half
			for {
				s, err := m.Shard(shard), ErrNotLeader
				if s != nil {
					_, err = commit(s, publishes(edge, fmt.Sprint("load", n), numbered(prefix, from, from+20)...))
				}
				if shard != after && split.Load() {
					shard = after
				} else if err == nil {
					break
				}
				time.Sleep(time.Millisecond)
			}
			*longest = max(*longest, time.Since(began))
			time.Sleep(10 * time.Millisecond)
		}
	}
	var parent, child, elsewhere time.Duration
	loads.Go(func() { load(2, 1, 1, "stay", &parent) })
	loads.Go(func() { load(3, 1, 2, "away", &child) })
	loads.Go(func() { load(4, other, other, "other", &elsewhere) })
	if began := time.Now(); early {
		for res, _ := m.Shard(1).PrepareSplit(splitOff); res.GetWaiting() != ""; res, _ = m.Shard(1).PrepareSplit(splitOff) {
			time.Sleep(100 * time.Millisecond)
		}
		b.ReportMetric(time.Since(began).Seconds(), "copy-s")
	}
	split.Store(true)
	c.split()
	c.publish(2, "after", "away7")
	stop()
	loads.Wait()
	b.ReportMetric(max(parent, child).Seconds(), "pause-s")
	b.ReportMetric(elsewhere.Seconds(), "other-s")
}
