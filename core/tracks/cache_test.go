package tracks

import (
	"context"
	"hash/maphash"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/track"
)

// An endlessShard has scans that never end. Each value takes a millisecond and a whole slot.
type endlessShard struct{}

func (endlessShard) ID() uint32                            { return 1 }
func (s endlessShard) Reader() (machine.Reader, io.Closer) { return s, io.NopCloser(nil) }
func (endlessShard) Get([]byte) ([]byte, bool, error)      { return nil, false, nil }

func (endlessShard) Scan(_, _ []byte, _ bool, visit func(key, value []byte) bool) error {
	for value := make([]byte, slotBytes); visit(nil, value); {
		time.Sleep(time.Millisecond)
	}
	return nil
}

func TestLongReadsYieldAndStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCache(1, 1<<20)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var long sync.WaitGroup
		for i := range 100 {
			long.Go(func() {
				err := c.Read(ctx, endlessShard{}, []string{"a", "b"}[i%2], func(_ *track.Catalog, r machine.Reader) {
					_ = r.Scan(nil, nil, false, func(_, _ []byte) bool { return true })
				})
				if status.Code(err) != codes.DeadlineExceeded {
					t.Errorf("a long read ended with %v", err)
				}
			})
		}
		synctest.Wait()
		start := time.Now()
		err := c.Read(ctx, endlessShard{}, "small", func(_ *track.Catalog, r machine.Reader) { _, _, _ = r.Get(nil) })
		if slots := time.Since(start).Milliseconds(); err != nil || slots > 2 {
			t.Errorf("a short read waited for %d slots: %v", slots, err)
		}
		long.Wait()
		if len(c.slots) != 0 {
			t.Error("a slot was not released")
		}
	})
}

func TestCacheEvictsLRU(t *testing.T) {
	c := NewCache(1, 2*track.NewCatalog(maphash.MakeSeed()).Bytes())
	get := func(room string) (got *track.Catalog) {
		if err := c.Read(t.Context(), endlessShard{}, room, func(catalog *track.Catalog, _ machine.Reader) { got = catalog }); err != nil {
			t.Fatal(err)
		}
		return got
	}
	a, b := get("a"), get("b")
	get("a")
	get("c")
	if get("a") != a || get("b") == b {
		t.Error("want a kept, and b evicted")
	}
}
