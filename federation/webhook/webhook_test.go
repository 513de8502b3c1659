package webhook

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func occupied(room string) *rpc.RoomEvent {
	return &rpc.RoomEvent{Type: rpc.EventRoomOccupied, Room: room, Epoch: 100, Members: 1}
}

func TestEventsAreDelivered(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		shop := n.serve(t, "10.0.0.1", nil)
		core := newFakeCore(hook("shop", shop))
		s, _ := process(t, core, n)
		core.happen("shop", 5, occupied("lobby"))
		until(t, "delivered", func() bool { return core.left("shop") == 0 })
		got := shop.deliveries()
		if len(got) != 1 {
			t.Fatalf("%d requests", len(got))
		}
		want := `{"type":"room.events","timestamp":"2000-01-01T00:00:00Z","data":{"shard":3,"events":[` +
			`{"id":"3-5-1","type":"room.occupied","time":"2000-01-01T00:00:00Z","room":"lobby","epoch":"2s","members":1}]}}`
		if got[0].raw != want {
			t.Errorf("got  %s\nwant %s", got[0].raw, want)
		}
		if id := got[0].header.Get("webhook-id"); id == "" || strings.Contains(id, ".") {
			t.Errorf("webhook-id %q", id)
		}
		keys, err := s.Get(t.Context(), "shop")
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range []string{keys.Secret, keys.PublicKey} {
			if err := got[0].verify(t, key); err != nil {
				t.Errorf("with %.6s: %v", key, err)
			}
		}
		if list, err := s.Deliveries(t.Context(), "shop"); err != nil || len(list) != 1 || list[0].Status != 200 || list[0].Events != 1 || list[0].Error != "" {
			t.Errorf("%+v %v", list, err)
		}
	})
}

// TestDeliveryRetriesFailingReceiver: the same events come again, after longer and longer waits.
func TestDeliveryRetriesFailingReceiver(t *testing.T) {
	for _, c := range []struct {
		name     string
		response http.HandlerFunc
		wantText string
	}{
		{"500", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }, "500 Internal Server Error"},
		{"a redirect", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "/other", http.StatusTemporaryRedirect)
		}, "307 with a redirect"},
		{"no answer", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, "no answer within 20s"},
		{"a broken connection", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "EOF"},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, n *network) {
				var broken, followed atomic.Bool
				broken.Store(true)
				shop := n.serve(t, "10.0.0.1", func(w http.ResponseWriter, r *http.Request, _ int) {
					if r.URL.Path != "/events" {
						followed.Store(true)
					}
					if broken.Load() {
						c.response(w, r)
					}
				})
				core := newFakeCore(hook("shop", shop), hook("other", n.serve(t, "10.0.0.2", nil)))
				s, _ := process(t, core, n)
				core.happen("shop", 0, occupied("lobby"))
				until(t, "20 attempts", func() bool { return len(shop.deliveries()) == 20 })
				got := shop.deliveries()
				for i := 1; i < len(got); i++ {
					wait, longest := got[i].at.Sub(got[i-1].at), min(time.Second<<(i-1), 5*time.Minute)
					if wait < longest/2 || wait > longest+postTimeout {
						t.Errorf("attempt %d came after %s, want %s to %s", i+1, wait, longest/2, longest)
					}
					if got[i].raw != got[0].raw || got[i].header.Get("webhook-id") != got[0].header.Get("webhook-id") {
						t.Errorf("attempt %d differs", i+1)
					}
				}
				if list, err := s.Deliveries(t.Context(), "shop"); err != nil || len(list) == 0 || !strings.Contains(list[0].Error, c.wantText) {
					t.Errorf("%+v %v, want %q", list, err, c.wantText)
				}
				began := time.Now()
				core.happen("other", 0, occupied("lobby"))
				until(t, "the other webhook", func() bool { return core.left("other") == 0 })
				if late := time.Since(began); late > time.Second {
					t.Errorf("the other webhook waited for %s", late)
				}
				broken.Store(false)
				until(t, "delivered", func() bool { return core.left("shop") == 0 })
				if followed.Load() {
					t.Error("the redirect was followed")
				}
			})
		})
	}
}

func TestEventsThatHaveWaitedAreReadAgain(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		var down atomic.Bool
		down.Store(true)
		shop := n.serve(t, "10.0.0.1", func(w http.ResponseWriter, _ *http.Request, _ int) {
			if down.Load() {
				w.WriteHeader(http.StatusInternalServerError)
			}
		})
		core := newFakeCore(hook("shop", shop))
		process(t, core, n)
		core.happen("shop", 0, occupied("private"))
		until(t, "the first attempt", func() bool { return len(shop.deliveries()) > 0 })
		core.mu.Lock()
		q := core.queue(queueKey{"shop", 0})
		erased := occupied("erased")
		erased.Id = q.events[0].GetId()
		q.events = []*rpc.RoomEvent{erased}
		core.mu.Unlock()
		time.Sleep(freshFor)
		down.Store(false)
		until(t, "delivered", func() bool { return core.left("shop") == 0 })
		if got := shop.deliveries(); !strings.Contains(got[len(got)-1].raw, "erased") {
			t.Errorf("the receiver got %s", got[len(got)-1].raw)
		}
	})
}

// Core sends such events from their beginning whenever they are read again.
func TestDeliveryOfLargeEntryHasNoDuplicates(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		const batches = 12
		shop := n.serve(t, "10.0.0.1", func(http.ResponseWriter, *http.Request, int) { time.Sleep(15 * time.Second) })
		core := newFakeCore(hook("shop", shop))
		core.oneStep = true
		for range 3 * batches {
			core.happen("shop", 0, occupied("lobby"))
		}
		process(t, core, n)
		until(t, "delivered", func() bool { return core.left("shop") == 0 || len(shop.deliveries()) > batches })
		if got := len(shop.deliveries()); got != batches {
			t.Errorf("%d requests for %d batches", got, batches)
		}
	})
}

// TestReceiverNeedsSetting: deliveries and tests pass the same address check. Names and
// connections exist only in memory here.
func TestReceiverNeedsSetting(t *testing.T) {
	for _, c := range []struct {
		ip    string
		cfg   Config
		needs string // empty: it is permitted
	}{
		{"10.0.0.1", Config{Private: true}, ""},
		{"10.0.0.1", Config{Loopback: true}, "webhooks.private of barrage serve"},
		{"127.0.0.1", Config{Loopback: true}, ""},
		{"127.0.0.1", Config{Private: true}, "webhooks.loopback of barrage serve"},
	} {
		bubble(t, func(t *testing.T, n *network) {
			shop := n.serve(t, c.ip, nil)
			core := newFakeCore(hook("shop", shop))
			s, _ := processWith(t, c.cfg, core, n)
			core.happen("shop", 0, occupied("lobby"))
			until(t, "an attempt", func() bool { return len(s.attempts.newest("shop")) > 0 })
			if _, err := s.Test(t.Context(), "shop"); err != nil {
				t.Fatal(err)
			}
			for _, a := range s.attempts.newest("shop") {
				if (a.Error == "") != (c.needs == "") || !strings.Contains(a.Error, c.needs) {
					t.Errorf("%+v: %+v", c, a)
				}
			}
			if got := len(shop.deliveries()); (got > 0) != (c.needs == "") {
				t.Errorf("%+v: %d requests arrived", c, got)
			}
		})
	}
}

func TestRetryAfterIsObeyed(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		shop := n.serve(t, "10.0.0.1", func(w http.ResponseWriter, _ *http.Request, n int) {
			if n == 0 {
				w.Header().Set("Retry-After", "600")
				w.WriteHeader(http.StatusTooManyRequests)
			}
		})
		core := newFakeCore(hook("shop", shop))
		s, _ := process(t, core, n)
		core.happen("shop", 0, occupied("lobby"))
		until(t, "refused", func() bool { return len(shop.deliveries()) == 1 })
		core.happen("shop", 1, occupied("hall"))
		until(t, "delivered", func() bool { return core.left("shop") == 0 })
		for _, d := range shop.deliveries()[1:] {
			if wait := d.at.Sub(shop.deliveries()[0].at); wait < 10*time.Minute {
				t.Errorf("the next request came after %s", wait)
			}
		}
		// A test that succeeds ends the backoff.
		shop.mu.Lock()
		shop.got = nil
		shop.mu.Unlock()
		core.happen("shop", 0, occupied("lobby"))
		until(t, "refused again", func() bool { return len(shop.deliveries()) == 1 })
		began := time.Now()
		if a, err := s.Test(t.Context(), "shop"); err != nil || a.Error != "" {
			t.Fatalf("%+v %v", a, err)
		}
		until(t, "delivered", func() bool { return core.left("shop") == 0 })
		if late := time.Since(began); late > time.Second {
			t.Errorf("delivered %s after the test", late)
		}
	})
}

func TestReceiverGoneDisablesWebhook(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		shop := n.serve(t, "10.0.0.1", func(w http.ResponseWriter, _ *http.Request, _ int) { w.WriteHeader(http.StatusGone) })
		core := newFakeCore(hook("shop", shop))
		s, _ := process(t, core, n)
		core.happen("shop", 0, occupied("lobby"))
		off := func() string {
			w, err := s.Get(t.Context(), "shop")
			if err != nil {
				t.Fatal(err)
			}
			return w.Off
		}
		until(t, "off", func() bool { return off() != "" })
		if !strings.Contains(off(), "410 Gone") {
			t.Errorf("off because %q", off())
		}
		time.Sleep(time.Hour) // virtual
		if got := len(shop.deliveries()); got != 1 {
			t.Errorf("%d requests", got)
		}
		shop.response = nil
		if _, err := s.Put(t.Context(), "shop", Change{URL: shop.url}); err != nil {
			t.Fatal(err)
		}
		until(t, "on again, and delivered", func() bool { return core.left("shop") == 0 })
	})
}

// TestEventsSurviveFaults: a receiver that fails at random, processes that stop and leaders
// that change. Every event arrives, and for each room in order.
func TestEventsSurviveFaults(t *testing.T) {
	need.Tier(t, need.Slow)
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble(t, func(t *testing.T, n *network) {
				chance := rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // repeatable faults
				var plan []int                           // made beforehand, because requests come in any order
				for range 1000 {
					plan = append(plan, chance.IntN(10))
				}
				first := map[string]bool{}
				order := map[string][]string{} // by room: ids, in the order in which they were accepted
				shop := n.serve(t, "10.0.0.1", nil)
				shop.response = func(w http.ResponseWriter, r *http.Request, n int) {
					fault := plan[n%len(plan)]
					switch fault {
					case 0:
						w.WriteHeader(http.StatusBadGateway)
						return
					case 1:
						<-r.Context().Done()
						return
					case 2:
						time.Sleep(15 * time.Second) // longer than core waits for an acknowledgement
					}
					shop.mu.Lock()
					defer shop.mu.Unlock()
					for _, e := range shop.got[n].payload.Data.Events {
						if !first[e.ID] {
							first[e.ID] = true
							order[e.Room] = append(order[e.Room], e.ID)
						}
					}
					if fault == 3 { // accepted, but the sender gets no response
						panic(http.ErrAbortHandler)
					}
				}
				core := newFakeCore(hook("shop", shop))
				_, stopA := process(t, core, n)
				process(t, core, n)
				want := map[string][]string{}
				for i := range 150 {
					queue := uint32(chance.IntN(3))
					e := occupied(fmt.Sprint("room-", queue))
					core.happen("shop", queue, e)
					want[e.GetRoom()] = append(want[e.GetRoom()], e.GetId())
					time.Sleep(time.Duration(chance.IntN(1000)) * time.Millisecond)
					if chance.IntN(30) == 0 {
						core.elect(uint64(chance.IntN(5)))
					}
					if i == 75 {
						stopA()
					}
				}
				until(t, "everything is delivered", func() bool { return core.left("shop") == 0 })
				shop.mu.Lock()
				defer shop.mu.Unlock()
				for room, ids := range want {
					if !slices.Equal(order[room], ids) {
						t.Errorf("%s:\ngot  %v\nwant %v", room, order[room], ids)
					}
				}
			})
		})
	}
}

// TestDeliveryProgressesWithSlowReceiver: core gives a queue to another process after 10 s without
// an acknowledgement, and each request takes longer than that.
func TestDeliveryProgressesWithSlowReceiver(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		shop := n.serve(t, "10.0.0.1", func(http.ResponseWriter, *http.Request, int) { time.Sleep(15 * time.Second) })
		core := newFakeCore(hook("shop", shop))
		process(t, core, n)
		process(t, core, n)
		for range 30 {
			core.happen("shop", 0, occupied("lobby"))
		}
		began := time.Now()
		until(t, "delivered", func() bool { return core.left("shop") == 0 })
		if took := time.Since(began); took > 15*time.Minute {
			t.Errorf("it took %s", took)
		}
	})
}

// TestStandbyProcessSendsNoDuplicates: the first process cannot reach the receiver
// and waits longer and longer. Another one takes over and delivers everything.
func TestStandbyProcessSendsNoDuplicates(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		shop := n.serve(t, "10.0.0.1", nil)
		core := newFakeCore(hook("shop", shop))
		apart := &network{} // without receivers
		first, _ := process(t, core, apart)
		for range 30 {
			core.happen("shop", 0, occupied("lobby"))
		}
		until(t, "ten failures", func() bool { return len(first.attempts.newest("shop")) == 10 })
		process(t, core, n)
		until(t, "delivered", func() bool { return core.left("shop") == 0 })
		apart.mu.Lock()
		apart.listeners = n.listeners
		apart.mu.Unlock()
		time.Sleep(time.Hour) // virtual
		seen := map[string]int{}
		for _, d := range shop.deliveries() {
			for _, e := range d.payload.Data.Events {
				seen[e.ID]++
				if seen[e.ID] > 1 {
					t.Errorf("%s came %d times", e.ID, seen[e.ID])
				}
			}
		}
		if len(seen) != 30 {
			t.Errorf("%d events", len(seen))
		}
	})
}

func TestKeyRotationKeepsDelivering(t *testing.T) {
	bubble(t, func(t *testing.T, n *network) {
		shop := n.serve(t, "10.0.0.1", nil)
		core := newFakeCore(hook("shop", shop))
		s, _ := process(t, core, n)
		var keys []string
		for number := range uint32(3) {
			w, err := s.Put(t.Context(), "shop", Change{URL: shop.url, Key: &number})
			if err != nil {
				t.Fatal(err)
			}
			keys = append(keys, w.Secret, w.PublicKey)
			time.Sleep(2 * compareEvery)
			core.happen("shop", 0, occupied("lobby"))
			until(t, "delivered", func() bool { return core.left("shop") == 0 })
			newest := shop.deliveries()[number]
			for i, key := range keys {
				fits := newest.verify(t, key) == nil
				if want := i/2+1 >= int(number); fits != want {
					t.Errorf("key %d after key %d was set: %t", i/2, number, fits)
				}
			}
		}
		old := uint32(1)
		if _, err := s.Put(t.Context(), "shop", Change{URL: shop.url, Key: &old}); err == nil {
			t.Error("an old key is in use again")
		}
		if w, err := s.Put(t.Context(), "shop", Change{URL: shop.url}); err != nil || w.Key != 2 {
			t.Errorf("%+v %v", w, err)
		}
	})
}

func TestEventMessageMatchesProtocol(t *testing.T) {
	text, err := json.Marshal(eventOf(&rpc.RoomEvent{
		Id: "3-9-0", Type: rpc.EventMessagePublished, TimeMs: 946684800123, Room: "lobby", Epoch: 36, Seq: 7, User: "bob",
		Message: []byte("\x08\x07\x1a\x03bob\x32\x02hi"),
	}))
	want := `{"id":"3-9-0","type":"message.published","time":"2000-01-01T00:00:00.123Z","room":"lobby","epoch":"10","seq":7,"user":"bob",` +
		`"message":{"seq":7,"sender":"bob","text":"hi"}}`
	if err != nil || string(text) != want {
		t.Errorf("%v\ngot  %s\nwant %s", err, text, want)
	}
}
