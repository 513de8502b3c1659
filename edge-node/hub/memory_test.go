package hub

import (
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// flood appends more than the tail keeps of unflushed messages.
func (a *arena) flood() {
	for range 1000 {
		a.say(protocol.RecordMark{}, strings.Repeat("x", 6000))
	}
}

func TestRecentMessagesReturnAfterAShortage(t *testing.T) {
	inArena(t, 0, func(t *testing.T, a *arena) {
		a.fill(0)
		for range 100 {
			a.say(protocol.RecordMark{}, strings.Repeat("x", 1000))
		}
		a.hub.cachedBytes.Add(a.hub.cfg.TotalTailBytes)
		time.Sleep(5 * sweepEvery)
		a.hub.cachedBytes.Add(-a.hub.cfg.TotalTailBytes)
		for range 3 {
			a.join("late", allMessages, JoinRequest{Recent: 100})
		}
		r := a.hub.Room("arena")
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.tail.count != 100 || a.reads != 1 {
			t.Errorf("%d recent messages after %d reads, want 100 after 1", r.tail.count, a.reads)
		}
	})
}

func TestSamplersEvictRemovedMessages(t *testing.T) {
	for _, mark := range []protocol.RecordMark{{Retracts: 2}, {Retracts: 1, Purge: "eve"}} {
		inArena(t, 5, func(t *testing.T, a *arena) {
			ann := a.join("ann", policyRate, JoinRequest{})
			a.roar(1, 1)
			release := a.stall()
			paid := a.say(protocol.RecordMark{Reserved: true}, "insult")
			a.flood()
			removal := a.say(mark, "")
			release()
			ann.wantCountBetween(2, 1003, removal)
			if ann.got[paid].GetText() != "" {
				t.Errorf("after %+v: %v", mark, ann.got[paid])
			}
		})
	}
}

// A bannedSpectator leaves when its rights change.
type bannedSpectator struct{ *spectator }

func (s bannedSpectator) RefreshRights(m *Member) { s.arena.hub.Leave(m) }

// A slowOwner needs a second to check its rights.
type slowOwner struct{ *spectator }

func (slowOwner) RefreshRights(*Member) { time.Sleep(time.Second) }

func TestBanPrecedesCatchUp(t *testing.T) {
	inArena(t, 0, func(t *testing.T, a *arena) {
		a.hub.done.Go(a.hub.runWorker) // one waits for the slowOwner
		slow, troll := a.join("slow", allMessages, JoinRequest{}), a.join("troll", allMessages, JoinRequest{})
		slow.member.owner, troll.member.owner = slowOwner{slow}, bannedSpectator{troll}
		r := a.hub.Room("arena")
		r.refreshUsers([]string{"slow"})
		r.refreshUsers([]string{"troll"})
		a.flood()
		time.Sleep(3 * time.Second)
		slow.wantCountBetween(1000, 1000)
		if len(troll.got) > 0 {
			t.Errorf("%d messages after the ban", len(troll.got))
		}
	})
}

func TestCrowdSharesReadsDuringShortage(t *testing.T) {
	inArena(t, 0, func(t *testing.T, a *arena) {
		for range groupSize {
			a.join("fan", 5, JoinRequest{})
		}
		a.hub.cachedBytes.Add(a.hub.cfg.TotalTailBytes)
		for range 3 * pageSpan {
			a.say(protocol.RecordMark{}, strings.Repeat("x", 450))
			time.Sleep(time.Millisecond)
		}
		for range 10 {
			a.resume("back", 0)
		}
		if a.reads > 4 {
			t.Errorf("%d reads of 3 pages", a.reads)
		}
	})
}

func TestBanPrecedesSamples(t *testing.T) {
	inArena(t, 5, func(t *testing.T, a *arena) {
		a.hub.done.Go(a.hub.runWorker) // one waits for the slowOwner
		slow, troll := a.join("slow", policyRate, JoinRequest{}), a.join("troll", policyRate, JoinRequest{})
		slow.member.owner, troll.member.owner = slowOwner{slow}, bannedSpectator{troll}
		a.roar(1, 1)
		r := a.hub.Room("arena")
		r.refreshUsers([]string{"slow"})
		r.refreshUsers([]string{"troll"})
		paid := a.say(protocol.RecordMark{Reserved: true}, "after the ban")
		a.flood()
		time.Sleep(3 * time.Second)
		slow.wantCountBetween(2, 1002, paid)
		if troll.at >= paid {
			t.Errorf("the banned member got messages up to %d, want none from %d", troll.at, paid)
		}
	})
}
