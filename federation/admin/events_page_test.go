package admin

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// slowCore takes three seconds to list its events.
type slowCore struct {
	rpc.OperatorClient
	requests atomic.Int32
	err      error
}

func (c *slowCore) GetAnnouncements(ctx context.Context, _ *rpc.StatusRequest, _ ...grpc.CallOption) (*rpc.Announcements, error) {
	c.requests.Add(1)
	time.Sleep(3 * time.Second)
	return &rpc.Announcements{}, errors.Join(c.err, ctx.Err())
}

func TestRequestsForEventsShareOneCallToCore(t *testing.T) {
	for _, down := range []error{nil, errors.New("down")} {
		synctest.Test(t, func(t *testing.T) {
			api, core := newTester(t).api, &slowCore{err: down}
			api.core = core
			get := func(ctx context.Context) int {
				w := httptest.NewRecorder()
				api.ServeEvents(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/events", nil))
				return w.Code
			}
			shortCtx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			var group sync.WaitGroup
			group.Go(func() { get(shortCtx) })
			synctest.Wait()
			for range 50 {
				group.Go(func() {
					if code := get(t.Context()); (code == http.StatusOK) != (down == nil) {
						t.Errorf("status %d while core's error is %v", code, down)
					}
				})
			}
			group.Wait()
			get(t.Context())
			if core.requests.Load() != 1 {
				t.Errorf("core was asked %d times", core.requests.Load())
			}
			time.Sleep(eventsCacheTime)
			get(t.Context())
			if core.requests.Load() != 2 {
				t.Errorf("after the cache time, core was asked %d times in all", core.requests.Load())
			}
		})
	}
}
