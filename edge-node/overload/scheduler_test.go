package overload

import (
	"context"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestQueuesShareByWeight(t *testing.T) {
	var q queues
	for class := range numClasses {
		for range 3000 {
			q.push(&waiter{slot: slot{queue: heavyQueue(class), cost: time.Millisecond}})
		}
	}
	var got [numClasses]int
	for range 3405 {
		got[q.pop().queue/queuesPerClass]++
	}
	if want := [...]int{2560, 640, 160, 40, 5}; got != want {
		t.Errorf("slots by class: %v, want %v", got, want)
	}
}

func TestQuietFlowOvertakesFloods(t *testing.T) {
	const cost = 8 * time.Microsecond
	var flood, quiet Flow
	var q queues
	slots := 0
	for i := range int64(10_000) {
		if next := flood.charge(Source{Class: Chat}, cost, i*int64(cost)); next.cost > 0 && i > 200 {
			slots++
			q.push(&waiter{slot: next})
		}
	}
	if slots > 80 {
		t.Errorf("a flood needed %d slots for 80 ms of work", slots)
	}
	for i := range int64(50) {
		q.pop()
		next := quiet.charge(Source{Class: Chat}, cost, i*int64(50*time.Millisecond))
		w := &waiter{slot: next}
		q.push(w)
		if q.pop() != w {
			t.Fatalf("frame %d of a quiet connection waits behind a flood", i)
		}
	}
}

func TestCrowdDelaysOnlyItsOwnRoom(t *testing.T) {
	const now = int64(time.Hour)
	var q queues
	request := func(f *Flow, room string) *waiter {
		w := &waiter{slot: f.charge(Source{Chat, room}, minSlot, now)}
		q.push(w)
		return w
	}
	fans := make([]Flow, 1000)
	for i := range fans {
		request(&fans[i], "final")
	}
	quiet := request(new(Flow), "quiet")
	q.pop()
	if second := request(&fans[0], "final"); q.pop() != second {
		t.Error("a connection waits again for its second frame")
	}
	if q.pop() != quiet {
		t.Error("a quiet room waits behind a crowd")
	}
}

// A viewer leaves an edge that does not respond to its ping.
func TestPingsDoNotWaitForEveryRoom(t *testing.T) {
	const pings, rooms = 400, 1000
	var q queues
	request := func(room string) {
		q.push(&waiter{slot: new(Flow).charge(Source{Chat, room}, minSlot, int64(time.Hour))})
	}
	for i := range rooms {
		request(strconv.Itoa(i))
	}
	for range pings {
		request("")
	}
	slots := 0
	for left := pings; left > 0; slots++ {
		if w := q.pop(); w.room == "" {
			left--
		} else {
			request(w.room)
		}
	}
	if slots > 2*pings {
		t.Errorf("the last ping has waited for %d slots, want at most %d", slots, 2*pings)
	}
}

func runScheduler(t *testing.T) *scheduler {
	t.Helper()
	s, err := startScheduler()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.close)
	return s
}

func TestSchedulerAdmitsOneRoundAtATime(t *testing.T) {
	s := runScheduler(t)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	var wg sync.WaitGroup
	var admitted atomic.Int32
	for range 1000 {
		wg.Go(func() { s.wait(cancelled.Done(), slot{queue: heavyQueue(Bulk), cost: roundTime}) })
		wg.Go(func() {
			if s.wait(nil, slot{queue: heavyQueue(Chat), cost: roundTime}) {
				admitted.Add(1)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.starting > runtime.GOMAXPROCS(0) {
				t.Errorf("%d goroutines are runnable", s.starting)
			}
		})
	}
	wg.Wait()
	s.close()
	if admitted.Load() != 1000 || s.starting != 0 || s.queues.next() != nil {
		t.Errorf("%d admitted, %d starting", admitted.Load(), s.starting)
	}
	if !s.wait(nil, slot{queue: heavyQueue(Chat), cost: time.Hour}) {
		t.Error("a closed scheduler has rejected work")
	}
}

func TestSharesLeaveSpaceForOthers(t *testing.T) {
	s := Shares{Limit: 1600}
	for _, tt := range []struct {
		from Source
		want int
	}{{Source{Bulk, "video"}, 350}, {Source{Chat, "final"}, 475}, {Source{Bulk, "other"}, 0}, {Source{Chat, "quiet"}, 238}, {Source{Moderation, "final"}, 219}} {
		n := 0
		for s.TryAdd(tt.from, 1) {
			n++
		}
		if n != tt.want {
			t.Errorf("%v got %d, want %d", tt.from, n, tt.want)
		}
	}
}

func TestDetectorIgnoresBursts(t *testing.T) {
	var d detector
	for i, step := range []struct {
		samples      int
		behind, busy bool
	}{{7, true, false}, {20, false, false}, {8, true, true}, {15, false, true}, {1, false, false}} {
		for range step.samples {
			d.sample(step.behind)
		}
		if d.busy != step.busy {
			t.Errorf("after step %d, busy is %t", i, d.busy)
		}
	}
}
