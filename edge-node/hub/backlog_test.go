package hub

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// fill starts the arena's room, and appends n messages.
func (a *arena) fill(n int) {
	a.join("first", allMessages, JoinRequest{})
	a.roar(n, 5000)
	time.Sleep(maxWindow)
}

func (a *arena) resume(user string, since uint64) *spectator {
	return a.join(user, allMessages, JoinRequest{Resume: true, Since: since})
}

func (a *arena) locked(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

func TestResumesShareReadsAndSegments(t *testing.T) {
	inArena(t, 0, func(t *testing.T, a *arena) {
		const head, members = 800, 100
		a.fill(head)
		copies := map[*byte]bool{}
		for i := range uint64(members) { // each is further behind than all before it
			since := 499 - 5*i
			s := a.resume("ann", since)
			if len(s.got) != int(head-since) {
				t.Fatalf("%d messages after %d", len(s.got), since)
			}
			for _, image := range s.images {
				copies[image] = true
			}
		}
		if a.reads > 3 || len(copies) > members+head/catchUpSpan+3 {
			t.Errorf("%d reads and %d encoded batches", a.reads, len(copies))
		}
		time.Sleep(backlogTTL + 2*sweepEvery)
		r := a.hub.Room("arena")
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.backlog != nil || a.hub.cachedBytes.Load() != int64(r.tail.bytes) {
			t.Errorf("%d bytes are counted, and the tail has %d", a.hub.cachedBytes.Load(), r.tail.bytes)
		}
	})
}

// The arena's history never applies retractions, like a replica that is behind.
func TestBacklogEvictsRemovedMessages(t *testing.T) {
	for _, seq := range []uint64{50, 550} { // in a page, in the tail
		for _, mark := range []protocol.RecordMark{{Retracts: seq}, {Retracts: 1, Purge: "eve"}, {Retracts: 601, Purge: protocol.PurgeAll}} {
			for _, cached := range []bool{false, true} {
				inArena(t, 0, func(t *testing.T, a *arena) {
					a.fill(600)
					if cached {
						a.resume("ann", seq-10).wantCountBetween(60, 560, seq)
					}
					removal := a.say(mark, "")
					bob := a.resume("bob", seq-10)
					bob.wantCountBetween(1, 561, removal)
					if bob.got[seq].GetText() != "" {
						t.Errorf("after %+v, cached %v: %v", mark, cached, bob.got[seq])
					}
				})
			}
		}
	}
}

func TestBacklogKeepsShadowMessagesPrivate(t *testing.T) {
	inArena(t, 0, func(t *testing.T, a *arena) {
		a.fill(10)
		secret := a.say(protocol.RecordMark{Shadow: true}, "secret")
		a.fill(400)
		for _, user := range []string{"eve", "ann", "eve", "mod", "ann"} {
			req := JoinRequest{Resume: true}
			if user == "mod" {
				req.Rank = rpc.Rank_MODERATOR
			}
			if got := a.join(user, allMessages, req).got[secret]; (got.GetText() == "secret") != (user != "ann") {
				t.Errorf("%s got %v", user, got)
			}
		}
	})
}

func TestBacklogFollowsExpiryAndEpochs(t *testing.T) {
	inArena(t, 0, func(t *testing.T, a *arena) {
		a.fill(500)
		a.resume("ann", 0).wantCountBetween(500, 500)
		a.locked(func() { a.expired = 100 })
		time.Sleep(backlogTTL + sweepEvery)
		a.resume("bob", 0).wantCountBetween(400, 400)

		for _, m := range a.hub.Room("arena").matching(func(*Member) bool { return true }) {
			a.hub.Leave(m)
		}
		a.locked(func() {
			a.log[149] = protocol.AppendMarkedRecord(nil, 150, 1, protocol.RecordMark{}, protocol.AppendBody(nil, "eve", "", "", "restored", nil))
		})
		a.feed.Subscribed(&rpc.Subscribed{Epoch: 2, Start: 500, Head: 500})
		if got := a.resume("cid", 100).got[150]; got.GetText() != "restored" {
			t.Errorf("a message of the old epoch: %v", got)
		}
	})
}

func TestCatchUpOutlastsCoreAndStaysBounded(t *testing.T) {
	inArena(t, 0, func(t *testing.T, a *arena) {
		a.fill(0)
		slow := a.join("slow", allMessages, JoinRequest{})
		slow.busy.Store(true)
		for range 400 {
			a.say(protocol.RecordMark{}, strings.Repeat("x", 20_000))
			time.Sleep(10 * time.Millisecond)
		}
		a.locked(func() { a.down = true })
		slow.busy.Store(false)
		slow.member.Writable()
		time.Sleep(time.Second)
		a.locked(func() { a.down = false })
		time.Sleep(retryEvery)
		slow.wantCountBetween(400, 400)
		if size, limit := int(a.hub.cachedBytes.Load()), (1+2*burstFactor)*a.hub.cfg.TailBytes; size > limit {
			t.Errorf("%d bytes, want at most %d", size, limit)
		}
		if delay := a.hub.Delay(); delay > maxWindow {
			t.Errorf("a slow connection caused a delay of %v", delay)
		}

		others := a.hub.cfg.TotalTailBytes
		a.hub.cachedBytes.Add(others)
		time.Sleep(2 * sweepEvery)
		if size := int(a.hub.cachedBytes.Load() - others); size > a.hub.cfg.TailBytes/2 {
			t.Errorf("%d bytes although memory is short", size)
		}
		a.resume("back", 300).wantCountBetween(100, 100)
	})
}

func TestBacklogIsCompressed(t *testing.T) {
	inVenue(t, func(t *testing.T, v *venue) {
		v.seat("room", 1, guest{})
		for range 2 * catchUpSpan {
			v.post("room", "goal")
		}
		time.Sleep(maxWindow)
		goals := 0
		g := &guest{venue: v, info: browser, onWrite: func(b []byte) {
			if b == nil {
				return
			}
			if text, compressed := content(b); compressed {
				goals += strings.Count(text, "goal")
			}
		}}
		v.hub.Join(NewMember(g, g, new(atomic.Int64), JoinRequest{Resume: true}), "room")
		synctest.Wait()
		if goals != 2*catchUpSpan {
			t.Errorf("%d compressed messages, want %d", goals, 2*catchUpSpan)
		}
	})
}
