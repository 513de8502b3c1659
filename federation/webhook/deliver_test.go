package webhook

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// startStatusReceiver starts a receiver that responds to each body with a status. taken returns the rooms of
// the events that it has accepted; of events.lost, with the reason.
func startStatusReceiver(t *testing.T, n *network, status func(body string) int) (r *receiver, taken func() []string) {
	t.Helper()
	var rooms []string
	r = n.serve(t, "10.0.0.1", nil)
	r.response = func(w http.ResponseWriter, _ *http.Request, n int) {
		r.mu.Lock()
		defer r.mu.Unlock()
		code := status(r.got[n].raw)
		w.WriteHeader(code)
		for _, e := range r.got[n].payload.Data.Events {
			if code == http.StatusOK && e.Type == rpc.EventLost {
				rooms = append(rooms, e.Room+" "+e.Reason)
			} else if code == http.StatusOK {
				rooms = append(rooms, e.Room)
			}
		}
	}
	return r, func() []string {
		r.mu.Lock()
		defer r.mu.Unlock()
		return slices.Clone(rooms)
	}
}

func named(room, name string) *rpc.RoomEvent {
	return &rpc.RoomEvent{Type: rpc.EventMemberJoined, Room: room, Name: name}
}

func TestBodiesAreBoundedAsSent(t *testing.T) {
	for _, c := range []struct{ setting, receiver int }{{4096, 1 << 20}, {0, 4096}} {
		bubble(t, func(t *testing.T, n *network) {
			shop, taken := startStatusReceiver(t, n, func(body string) int {
				if len(body) > c.receiver {
					return http.StatusRequestEntityTooLarge
				}
				return http.StatusOK
			})
			w := hook("shop", shop)
			w.MaxBodyBytes = uint32(c.setting)
			core := newFakeCore(w)
			for i, size := range []int{400, 400, 400, 1000, 1, 1} { // a control character takes six bytes
				core.happen("shop", 0, named(fmt.Sprint(i), strings.Repeat("\x01", size)))
			}
			s, _ := process(t, core, n)
			began := time.Now()
			until(t, "delivered", func() bool { return core.left("shop") == 0 })
			if got, want := taken(), []string{"0", "1", "2", "3 too_large", "4", "5"}; !slices.Equal(got, want) || time.Since(began) > firstWait/2 {
				t.Errorf("%+v: %q after %s", c, got, time.Since(began))
			}
			for _, d := range shop.deliveries() {
				if len(d.raw) > int(w.BodyBytes()) {
					t.Errorf("%+v: a body of %d bytes", c, len(d.raw))
				}
				if e := d.payload.Data.Events[0]; e.Type == rpc.EventLost && (e.ID == e.EventID || e.EventID != "3-0-4" || e.First != 4 || e.Last != 4) {
					t.Errorf("%+v: %s", c, d.raw)
				}
			}
			list, err := s.List()
			if err != nil || len(list[0].Skipped) != 1 || list[0].Skipped[0].ID != "3-0-4" || testutil.ToFloat64(s.metrics.skipped.WithLabelValues("shop", "too_large")) != 1 {
				t.Errorf("%+v: the skipped event is not reported: %+v %v", c, list, err)
			}
		})
	}
}

func TestDeliverySkipsRefusedEvent(t *testing.T) {
	for _, status := range []int{400, 403, 422, 500} {
		bubble(t, func(t *testing.T, n *network) {
			shop, taken := startStatusReceiver(t, n, func(body string) int {
				if strings.Contains(body, "poison") {
					return status
				}
				return http.StatusOK
			})
			core := newFakeCore(hook("shop", shop))
			for i, name := range []string{"ann", "poison", "bob"} {
				core.happen("shop", 0, named(fmt.Sprint(i), name))
			}
			process(t, core, n)
			process(t, core, n)
			until(t, "the last event", func() bool {
				core.happen("shop", 1, named("other", "eve"))
				time.Sleep(time.Minute) // virtual
				return slices.Contains(taken(), "2")
			})
			if got := slices.Compact(slices.DeleteFunc(taken(), func(room string) bool { return room == "other" })); !slices.Equal(got, []string{"0", "1 refused", "2"}) {
				t.Errorf("%d: %q", status, got)
			}
		})
	}
}

// TestDeliveryKeepsEventsForBrokenReceiver: it refuses everything for hours, or everything that it
// would have to store.
func TestDeliveryKeepsEventsForBrokenReceiver(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, c := range []struct {
		status    int
		takesLost bool
	}{{400, false}, {403, false}, {413, false}, {500, false}, {500, true}, {401, true}, {404, true}, {429, true}, {502, true}, {503, true}} {
		bubble(t, func(t *testing.T, n *network) {
			var mended atomic.Bool
			shop, taken := startStatusReceiver(t, n, func(body string) int {
				if mended.Load() || c.takesLost && !strings.Contains(body, rpc.EventMemberJoined) {
					return http.StatusOK
				}
				return c.status
			})
			core := newFakeCore(hook("shop", shop))
			want := []string{"a", "b", "c", "d"}
			for _, room := range want {
				core.happen("shop", 0, named(room, "ann"))
			}
			process(t, core, n)
			time.Sleep(2 * time.Hour) // virtual
			mended.Store(true)
			until(t, "delivered", func() bool { return core.left("shop") == 0 })
			if got := taken(); !slices.Equal(got, want) {
				t.Errorf("%+v: %q", c, got)
			}
		})
	}
}
