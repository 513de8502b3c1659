package hub

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestPresenceIsPacedByItsCostAndValue(t *testing.T) {
	const seconds = 60
	for name, tc := range map[string]struct {
		local      int
		growth     uint64 // of a count of 1,000, per second
		names      bool
		overloaded bool
		wantPushes int64
	}{
		"few members":                 {local: 10, growth: 1, wantPushes: 60},
		"many members, minor changes": {local: 500, growth: 1, wantPushes: 12},
		"more members, minor changes": {local: 1500, growth: 1, wantPushes: 6},
		"many members, a rush":        {local: 500, growth: 1000, wantPushes: 26},
		"overloaded":                  {local: 500, growth: 1000, overloaded: true, wantPushes: 2},
		"overloaded, some members":    {local: 100, growth: 1000, overloaded: true, wantPushes: 6},
		"overloaded, few members":     {local: 2, growth: 1, overloaded: true, wantPushes: 60},
		"overloaded, with names":      {local: 500, growth: 1, names: true, overloaded: true, wantPushes: 60},
	} {
		t.Run(name, func(t *testing.T) {
			// A closed Manager admits everything, so its goroutine stays out of virtual time.
			manager, err := overload.New(prometheus.NewRegistry())
			if err != nil {
				t.Fatal(err)
			}
			manager.Close()

			inVenueWith(t, Config{Overload: manager}, func(t *testing.T, v *venue) {
				if tc.overloaded {
					go manager.Watch(t.Context(), func() time.Duration { return time.Minute }, slog.New(slog.DiscardHandler))
				}
				var lastPush string
				v.seat("room", tc.local-1, guest{})
				v.seat("room", 1, guest{info: browser, onWrite: func(b []byte) { lastPush = string(b) }})
				synctest.Sleep(5 * time.Second)
				v.writes.Store(0)

				var count uint64
				for second := range uint64(seconds) {
					count = 1000 + second*tc.growth
					update := &rpc.RoomUpdate{Epoch: 1, Members: count}
					if tc.names {
						update.Joined = []*rpc.UserPresence{{User: fmt.Sprint(second)}}
					}
					v.hub.Room("room").Update(update)
					time.Sleep(time.Second)
				}
				synctest.Wait()

				// The wait after the last change may end just inside the period.
				if got := v.writes.Load() / int64(tc.local); got < tc.wantPushes || got > tc.wantPushes+1 {
					t.Errorf("each member got %d pushes in %d s, want %d", got, seconds, tc.wantPushes)
				}

				synctest.Sleep(busyCountEvery)
				if !strings.Contains(lastPush, fmt.Sprint(count)) {
					t.Errorf("the last push is %q, want the count %d", lastPush, count)
				}
			})
		})
	}
}
