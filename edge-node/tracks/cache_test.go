package tracks

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/limit"
	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// These tests are about time, so they have a fake core. Those with a real one are in fleet/dev.

const (
	readTakes = 100 * time.Millisecond
	burst     = 40
)

type fakeCore struct {
	head, reads, confirmations atomic.Uint64
	total                      uint32
	down                       atomic.Bool
}

func (f *fakeCore) read(ctx context.Context, req *rpc.TrackRequest) (*rpc.TrackPage, *protocol.Error) {
	head := f.head.Load() + 1
	time.Sleep(readTakes)
	switch {
	case f.down.Load() || ctx.Err() != nil:
		return nil, rooms.AsError(nil)
	case req.GetKnown() == head:
		f.confirmations.Add(1)
		return &rpc.TrackPage{Version: head, Unchanged: true}, nil
	}
	f.reads.Add(1)
	return &rpc.TrackPage{Version: head, Head: head, Total: f.total}, nil
}

func (f *fakeCore) cache(bytes int) *cache {
	return newCache(f.read, bytes, limit.NewTable(1, burst, maxCallers), newMetrics())
}

func fetch(ctx context.Context, c *cache, segment int, who string) (*response, protocol.Code) {
	a, err := c.get(ctx, query{format: commentsJSON, room: "film", from: uint32(segment), to: endMS, max: defaultMaxComments}, func() string { return who })
	if err != nil {
		return nil, err.Code
	}
	return a, protocol.OK
}

func TestViewersShareAReadThatOutlivesTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &fakeCore{}
		c := core.cache(DefaultCacheBytes)
		first, leave := context.WithCancel(t.Context())
		var viewers sync.WaitGroup
		viewers.Go(func() { fetch(first, c, 0, "school") })
		synctest.Wait()
		leave()
		for range 10_000 {
			viewers.Go(func() {
				if _, code := fetch(t.Context(), c, 0, "school"); code != protocol.OK {
					t.Error(code.Name())
				}
			})
		}
		viewers.Wait()
		if reads, confirmations := core.reads.Load(), core.confirmations.Load(); reads != 1 || confirmations != 0 {
			t.Errorf("%d reads and %d confirmations, want one read", reads, confirmations)
		}
	})
}

func TestUnchangedTrackIsNotReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &fakeCore{}
		c := core.cache(DefaultCacheBytes)
		before, _ := fetch(t.Context(), c, 0, "")
		time.Sleep(time.Minute)
		c.sweep(time.Now())
		for range 2 {
			if after, _ := fetch(t.Context(), c, 0, ""); after != before || core.reads.Load() != 1 || core.confirmations.Load() != 1 {
				t.Errorf("%d reads and %d confirmations, want one of each and the same answer", core.reads.Load(), core.confirmations.Load())
			}
		}
		time.Sleep(keepFor + time.Second)
		c.sweep(time.Now())
		if c.bytes != 0 || len(c.entries) != 0 {
			t.Errorf("the cache keeps %d bytes that nobody asks for", c.bytes)
		}
	})
}

func TestRetractionArrivesWithinOneMinute(t *testing.T) {
	cdn, _ := time.ParseDuration(cdnMaxAge + "s")
	for name, test := range map[string]struct {
		total            uint32
		down             bool
		minimum, longest time.Duration
	}{
		"small track":  {total: 10, longest: 2 * time.Second},
		"large track":  {total: rpc.MaxQuotaMessages, minimum: 10 * time.Second, longest: time.Minute - cdn},
		"core is down": {down: true, minimum: 10 * time.Second, longest: time.Minute - cdn},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				core := &fakeCore{total: test.total}
				c, retracted := core.cache(DefaultCacheBytes), time.Now()
				before, _ := fetch(t.Context(), c, 0, "")
				core.head.Add(1)
				core.down.Store(test.down)
				for a := before; a == before && time.Since(retracted) < time.Hour; a, _ = fetch(t.Context(), c, 0, "") {
					time.Sleep(100 * time.Millisecond)
				}
				if took := time.Since(retracted); took < test.minimum || took > test.longest {
					t.Errorf("the old answer was served for %s, want %s to %s", took, test.minimum, test.longest)
				}
			})
		})
	}
}

func TestCacheEvictsLRU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &fakeCore{total: 1_000_000}
		c := core.cache(10 * entryBytes)
		for segment := 1; segment <= 50; segment++ {
			fetch(t.Context(), c, 0, "")
			fetch(t.Context(), c, segment, "")
			if c.bytes > c.maxBytes || len(c.entries) > 10 {
				t.Fatalf("%d entries with %d bytes; the limit is %d", len(c.entries), c.bytes, c.maxBytes)
			}
		}
		fetch(t.Context(), c, 1, "")
		if core.reads.Load() != 52 {
			t.Errorf("%d reads, want one for each segment and one for the dropped one", core.reads.Load())
		}
		tiny := core.cache(1)
		if _, code := fetch(t.Context(), tiny, 0, ""); code != protocol.OK || tiny.bytes != 0 {
			t.Errorf("an answer that is larger than the cache: %s, and %d bytes are kept", code.Name(), tiny.bytes)
		}
	})
}

func TestLargeReadsCountMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := (&fakeCore{total: burst * commentsPerToken}).cache(DefaultCacheBytes)
		for i, step := range []struct {
			segment int
			who     string
			want    protocol.Code
		}{{0, "odd", protocol.OK}, {1, "odd", protocol.RateLimited}, {0, "odd", protocol.OK}, {1, "other", protocol.OK}, {1, "odd", protocol.OK}} {
			if _, code := fetch(t.Context(), c, step.segment, step.who); code != step.want {
				t.Errorf("step %d: %s, want %s", i, code.Name(), step.want.Name())
			}
		}
	})
}

func TestLargeReadLeavesDebt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := (&fakeCore{total: (burst + 15) * commentsPerToken}).cache(DefaultCacheBytes)
		for segment, want := range []protocol.Code{protocol.OK, protocol.RateLimited, protocol.OK} {
			if _, code := fetch(t.Context(), c, segment, "odd"); code != want {
				t.Errorf("request %d: %s, want %s", segment, code.Name(), want.Name())
			}
			time.Sleep(10 * time.Second)
		}
	})
}

func TestReadsAtTheSameTimeAreBounded(t *testing.T) {
	for want, who := range map[uint64]func(int) string{maxCallerReads: func(int) string { return "odd" }, maxReads: strconv.Itoa} {
		synctest.Test(t, func(t *testing.T) {
			core := &fakeCore{}
			c := core.cache(DefaultCacheBytes)
			var callers sync.WaitGroup
			for segment := range 2 * maxReads {
				callers.Go(func() { fetch(t.Context(), c, segment, who(segment)) })
			}
			synctest.Wait()
			if _, err := c.get(t.Context(), query{format: commentsJSON, room: "other"}, func() string { return "" }); err != nil {
				t.Errorf("another track: %v", err)
			}
			callers.Wait()
			if core.reads.Load() != want+1 {
				t.Errorf("%d reads, want %d", core.reads.Load(), want+1)
			}
			time.Sleep(time.Second)
			if _, code := fetch(t.Context(), c, 1000, who(0)); code != protocol.OK {
				t.Errorf("afterwards: %s", code.Name())
			}
		})
	}
}
