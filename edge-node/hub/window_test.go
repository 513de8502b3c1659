package hub

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestWindowWidensWithTheRate(t *testing.T) {
	for _, test := range []struct {
		rate     int
		min, max time.Duration
	}{
		{1, 0, 0},
		{20, 0, 0},
		{100, 10 * time.Millisecond, 30 * time.Millisecond},
		{500, 40 * time.Millisecond, shortWindow},
		{50_000, shortWindow, shortWindow},
	} {
		var p rateMeter
		now := time.Unix(1000, 0)
		for range 5 * test.rate {
			now = now.Add(time.Second / time.Duration(test.rate))
			p.add(1, now)
		}
		if w := p.window(smallRoom, ""); w < test.min || w > test.max {
			t.Errorf("%d messages a second: window %v, want %v to %v", test.rate, w, test.min, test.max)
		}
	}
	var p rateMeter
	now := time.Unix(1000, 0)
	p.add(10_000, now)
	p.add(1, now.Add(time.Minute))
	if w := p.window(smallRoom, ""); w != 0 {
		t.Errorf("a minute after a burst: window %v", w)
	}
}

func TestCrowdsGetSeveralMessagesInOneWrite(t *testing.T) {
	const seconds = 10
	for _, test := range []struct {
		members, rate    int
		mode             string
		minimum, maximum int64 // writes to one member
	}{
		{1000, 20, "", 50, 56},
		{1000, 20, "auto", 50, 56},
		{1000, 20, "short", 200, 200},
		{1000, 500, "short", 195, 230},
		{200, 500, "", 50, 65},
		{200, 4000, "", 195, 230},
		{200, 500, "off", 5000, 5000},
		{5000, 5, "", 50, 50},
		{100, 20, "", 200, 200},
		{400, 20, "", 100, 140},
	} {
		inVenue(t, func(t *testing.T, v *venue) {
			v.hub.SetPolicies(&rpc.Policies{Policies: []*rpc.Policy{{Pattern: "*", FlushWindow: test.mode}}})
			m := v.seat("room", test.members, guest{}).member
			synctest.Wait()
			v.writes.Store(0)
			for range seconds * test.rate {
				time.Sleep(time.Second / time.Duration(test.rate))
				v.post("room", "hi")
			}
			synctest.Sleep(maxWindow)
			if n := v.writes.Load() / int64(test.members); n < test.minimum || n > test.maximum {
				t.Errorf("%+v: got %d writes, want %d to %d", test, n, test.minimum, test.maximum)
			}
			if got, want := m.cursor, uint64(seconds*test.rate); got != want {
				t.Errorf("cursor: got %v, want %v", got, want)
			}
		})
	}
}

func TestFanOutForeseesTheWindowOfACrowd(t *testing.T) {
	inVenue(t, func(t *testing.T, v *venue) {
		v.seat("room", 10, guest{})
		synctest.Wait()
		for range 20 {
			v.post("room", "hi")
		}
		synctest.Wait()

		current, crowded := v.hub.TakeFanOut(time.Second, 500)
		if want := (FanOut{Writes: 200, Deliveries: 200}); current != want {
			t.Errorf("now: got %+v, want %+v", current, want)
		}
		if want := (FanOut{Writes: 50, Deliveries: 200}); crowded != want {
			t.Errorf("in a crowd: got %+v, want %+v", crowded, want)
		}
		if again, _ := v.hub.TakeFanOut(time.Second, 1); again != (FanOut{}) {
			t.Errorf("messages were counted twice: %+v", again)
		}
	})
}
