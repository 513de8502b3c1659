package hub

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// stall occupies all workers until release is called.
func (a *arena) stall() (release func()) {
	stalled := make(chan struct{})
	for range a.hub.cfg.Workers {
		a.hub.work.put(task{do: func() { <-stalled }})
	}
	synctest.Wait()
	return func() {
		close(stalled)
		synctest.Wait()
	}
}

func TestSamplesSkipToTheHead(t *testing.T) {
	inArena(t, 5, func(t *testing.T, a *arena) {
		ann, complete := a.join("ann", policyRate, JoinRequest{}), a.join("complete", allMessages, JoinRequest{})
		a.roar(1, 1)
		release := a.stall()
		var essential []uint64
		for _, mark := range []protocol.RecordMark{{Moderator: true}, {Reserved: true}, {Retracts: 1}} {
			essential = append(essential, a.say(mark, "listen"))
			for range 500 {
				a.say(protocol.RecordMark{}, strings.Repeat("x", 6000))
			}
			time.Sleep(time.Second)
		}
		if size := int(a.hub.cachedBytes.Load()); size > burstFactor*a.hub.cfg.TailBytes {
			t.Errorf("the tail has %d bytes", size)
		}
		waiting := a.hub.Delay()
		release()
		if len(ann.images) != 2 || ann.at != 1504 {
			t.Errorf("at %d after %d batches, want the head after 2", ann.at, len(ann.images))
		}
		if written := a.hub.Delay(); waiting < 2*time.Second || written < time.Second {
			t.Errorf("the delay was %v during the stall, and %v after it", waiting, written)
		}
		ann.wantCountBetween(9, 9, essential...)
		complete.wantCountBetween(1504, 1504)
		time.Sleep(time.Second)
		if delay := a.hub.Delay(); delay != 0 {
			t.Errorf("an idle hub has a delay of %v", delay)
		}
	})
}

func TestPushSendsOnlyLatestState(t *testing.T) {
	inVenue(t, func(t *testing.T, v *venue) {
		var got []string
		m := v.seat("room", 1, guest{info: browser, onWrite: func(b []byte) { got = append(got, string(b)) }}).member
		kind := m.WatchReactions().GetTotals()[0].GetKind()
		release := v.stall()
		got = nil
		for i := range uint64(20) {
			m.Room().Update(&rpc.RoomUpdate{
				Epoch: 1, Members: 100 + i, Survive: fmt.Sprint(200 + i), Reactions: []*rpc.ReactionCount{{Kind: kind, Count: 300 + i}},
			})
			time.Sleep(time.Second)
		}
		release()
		synctest.Sleep(presenceEvery)
		for _, latest := range []string{"119", "219", "319"} {
			if len(got) > 4 || !strings.Contains(strings.Join(got, ""), latest) {
				t.Errorf("want at most 4 pushes, one with %s: %q", latest, got)
			}
		}
	})
}

// A bannedGuest leaves when its rights change.
type bannedGuest struct{ *guest }

func (g bannedGuest) RefreshRights(m *Member) { g.venue.hub.Leave(m) }

func TestBanNeedsNoGroupLockAndPrecedesLaterMessages(t *testing.T) {
	inVenue(t, func(t *testing.T, v *venue) {
		var got string
		g := &guest{venue: v, onWrite: func(b []byte) { got += string(b) }}
		m := NewMember(bannedGuest{g}, g, new(atomic.Int64), JoinRequest{})
		v.hub.Join(m, "room")
		release := v.stall()
		m.group.mu.Lock()
		v.post("room", "before")
		m.Room().Update(&rpc.RoomUpdate{
			Epoch: 1, Review: &wire.ReviewState{Version: 1},
			Moderation: &rpc.Moderation{Sanctions: []*rpc.Sanction{{User: "guest", Action: protocol.Ban, Rank: 1}}},
		})
		v.post("room", "after")
		m.group.mu.Unlock()
		release()
		if !strings.Contains(got, "before") {
			t.Errorf("received: got %q, want it to contain %q", got, "before")
		}
		if strings.Contains(got, "after") {
			t.Errorf("received: got %q, want it not to contain %q", got, "after")
		}
		if m.state != left {
			t.Errorf("state: got %v, want %v", m.state, left)
		}
	})
}

func TestLowPriorityGetsAQuarter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue[int](new(atomic.Int64))
		for range 100 {
			q.putLow(1)
			q.put(0)
		}
		var ran [2]int
		q.run(func(priority int) {
			time.Sleep(time.Millisecond)
			ran[priority]++
			if ran[0]+ran[1] == 100 {
				q.close()
			}
		})
		if ran != [2]int{75, 25} {
			t.Errorf("ran %v", ran)
		}
	})
}

func TestFlushesCarryReactionsToACrowd(t *testing.T) {
	inVenue(t, func(t *testing.T, v *venue) {
		const crowd = 2 * groupSize
		var got [crowd]string
		var kind string
		var afterWrite func()
		for i := range crowd {
			g := v.seat("room", 1, guest{info: browser, onWrite: func(b []byte) {
				got[i] += string(b)
				if i == crowd-1 && afterWrite != nil {
					afterWrite()
				}
			}})
			kind = g.member.WatchReactions().GetTotals()[0].GetKind()
		}
		react := func(total uint64) {
			v.hub.Room("room").Update(&rpc.RoomUpdate{Epoch: 1, Reactions: []*rpc.ReactionCount{{Kind: kind, Count: total}}})
			time.Sleep(protocol.ReactionInterval + time.Millisecond)
		}
		afterWrite = sync.OnceFunc(func() { react(888) }) // too late for the flush
		release := v.stall()
		v.writes.Store(0)
		v.post("room", "goal")
		react(777)
		release()
		synctest.Sleep(time.Second)
		for _, text := range got {
			if got := strings.Count(text, "goal"); got != 1 {
				t.Fatalf("occurrences of goal: got %v, want 1", got)
			}
			if got := strings.Count(text, "777"); got != 1 {
				t.Fatalf("occurrences of 777: got %v, want 1", got)
			}
			if got := strings.Count(text, "888"); got != 1 {
				t.Fatalf("occurrences of 888: got %v, want 1", got)
			}
		}
		if n := v.writes.Load(); n != 2*crowd {
			t.Errorf("%d writes, want two for each of %d members", n, crowd)
		}
	})
}
