package upstream

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func say(p *rpc.RoomPresence) string {
	if p == nil {
		return "-"
	}
	words := []string{fmt.Sprint(p.GetSessions())}
	for _, u := range p.GetUsers() {
		words = append(words, fmt.Sprintf("%s=%d", u.GetUser(), u.GetSessions()))
	}
	slices.Sort(words[1:])
	if p.GetReplace() {
		words = append(words, "replace")
	}
	return strings.Join(words, " ")
}

func newRoom() *roomRoster {
	return &roomRoster{name: "r", users: map[string]*userRoster{}, changed: map[string]*userRoster{}}
}

func (rr *roomRoster) enter(user string) {
	if rr.users[user] == nil {
		rr.users[user] = &userRoster{}
	}
	rr.users[user].sessions++
	rr.sessions++
	rr.changed[user] = rr.users[user]
}

func (rr *roomRoster) exit(user string) {
	rr.users[user].sessions--
	rr.sessions--
	rr.changed[user] = rr.users[user]
}

func stated(rr *roomRoster, limit int) string {
	p, _ := rr.takeChanges(limit)
	return say(p)
}

func TestJoinAndLeaveBetweenStatementsCancel(t *testing.T) {
	rr := newRoom()
	rr.enter("ann")
	rr.enter("ben")
	rr.exit("ben")
	if got := stated(rr, 10); got != "1 ann=1" {
		t.Errorf("got %s", got)
	}
	rr.enter("ann")
	rr.exit("ann")
	if got := stated(rr, 10); got != "-" {
		t.Errorf("nothing changed, got %s", got)
	}
	rr.exit("ann")
	if got := stated(rr, 10); got != "0 ann=0" {
		t.Errorf("got %s", got)
	}
}

func TestLargeStatementsComeInPieces(t *testing.T) {
	rr := newRoom()
	for i := range 5 {
		rr.enter(fmt.Sprint("user-", i))
	}
	seen := 0
	for more := true; more; {
		p, all := rr.takeChanges(2)
		if p.GetSessions() != 5 || len(p.GetUsers()) > 2 {
			t.Errorf("got %s", say(p))
		}
		seen += len(p.GetUsers())
		more = !all
	}
	if seen != 5 {
		t.Errorf("%d users in all parts, want 5", seen)
	}
}

func TestCrowdedRoomsStateCountsAndLaterNames(t *testing.T) {
	rr := newRoom()
	rr.enter("ann")
	stated(rr, 10)
	rr.countsOnly = true
	rr.enter("ben")
	if got := stated(rr, 10); got != "2" {
		t.Errorf("crowded: %s", got)
	}
	rr.countsOnly, rr.replaceAll = false, true
	if got := stated(rr, 10); got != "2 ann=1 ben=1 replace" {
		t.Errorf("no longer crowded: %s", got)
	}
}

func TestFreshLaneGetsFullState(t *testing.T) {
	rr := newRoom()
	rr.enter("ann")
	rr.enter("ben")
	stated(rr, 10)
	rr.exit("ben")
	rr.replaceAll = true
	if got := stated(rr, 10); got != "1 ann=1 replace" {
		t.Errorf("got %s", got)
	}
}

// Joins wait for these commands.
func TestNewRoomsAreSentSoonAndTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(Config{TTL: time.Hour, BufferTimeout: time.Hour}, nil, nil)
		c.link.Store(&link{})
		c.state.Store(&rpc.ControlState{Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1}}}})
		go c.runTimers(t.Context())
		// respond acts as if core had responded, and checks the number of commands so far.
		respond := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			c.lanes.mu.Lock()
			defer c.lanes.mu.Unlock()
			l := c.lanes.lane(1, time.Now())
			l.presenceBytes = 0
			if got := len(l.queue) - 1; got != want { // the first is the lease
				t.Errorf("%s: %d presence commands, want %d", when, got, want)
			}
		}
		c.Enter("a", "ann", "", nil)
		respond("one new room", 1)
		c.Enter("b", "ann", "", nil)
		c.Enter("c", "ann", "", nil)
		respond("two more at once", 1)
		time.Sleep(2 * gatherRooms)
		c.Enter("d", "ann", "", nil)
		time.Sleep(3 * gatherRooms)
		respond("another before core has answered", 3)
		c.Enter("d", "ben", "", nil)
		time.Sleep(3 * gatherRooms)
		respond("a second member", 3)
	})
}

func TestPresenceIsBoundedAndContinuesWithTheResponses(t *testing.T) {
	c := newClient(Config{TTL: time.Hour, BufferTimeout: time.Hour}, nil, nil)
	c.state.Store(&rpc.ControlState{Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1}}}})
	for i := range 30_000 {
		c.Enter(fmt.Sprintf("room-%040d", i), "ann", "", nil)
	}
	c.link.Store(&link{})
	c.lanes.queuePresence()
	l := c.lanes.byShard[1]
	if l.presenceBytes < maxPresenceBytes || l.presenceBytes > maxPresenceBytes+maxProposalBytes {
		t.Fatalf("%d bytes are queued", l.presenceBytes)
	}
	for len(l.queue) > 0 {
		p, _ := l.take(time.Now())
		c.lanes.results(&rpc.ProposalResults{Shard: 1, Generation: p.GetGeneration(), First: p.GetFirst(), Results: make([]*rpc.Result, l.sent)})
	}
	if left := len(c.lanes.roster.dirty[1]); left > 0 || l.presenceBytes != 0 {
		t.Errorf("%d rooms were not sent, %d bytes are counted", left, l.presenceBytes)
	}
}

func TestCrowdedRoomIsCountedOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(Config{TTL: time.Hour, BufferTimeout: time.Hour}, nil, nil)
		c.state.Store(&rpc.ControlState{Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1}}}})
		c.Enter("live", "first", "", nil)
		c.Crowded("live", true)
		c.link.Store(&link{})
		c.lanes.queuePresence()
		lane := c.lanes.byShard[1]
		commandsBefore := len(lane.queue)

		// Viewers arrive for five seconds, and then the room is quiet for one.
		const viewers = 50
		for tick := range viewers + 10 {
			if tick < viewers {
				c.Enter("live", fmt.Sprint("viewer", tick), "", nil)
			}
			time.Sleep(timerEvery)
			c.lanes.queuePresence()
		}

		if got := len(lane.queue) - commandsBefore; got != 6 {
			t.Errorf("presence commands: got %d, want 6", got)
		}
		if got := c.lanes.roster.rooms["live"].reportedSessions; got != viewers+1 {
			t.Errorf("reported sessions: got %d, want %d", got, viewers+1)
		}
	})
}

func TestPresenceIsBoundedWithoutCore(t *testing.T) {
	c := newClient(Config{}, nil, nil)
	c.state.Store(&rpc.ControlState{Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1}}}})
	c.Enter("lobby", "host", "", nil)
	for i := range 100 {
		name := fmt.Sprint("n", i)
		c.Enter(name, name, "", nil)
		c.Enter("lobby", name, "", nil)
		c.Subscribe(name, nil)
		c.Exit(name, name)
		c.Exit("lobby", name)
		c.Unsubscribe(name)
	}
	r, lobby := &c.lanes.roster, c.lanes.roster.rooms["lobby"]
	if got := []int{len(r.rooms), len(r.dirty[1]), r.unsent, len(lobby.users), len(lobby.changed), len(c.feeds.unsent)}; !slices.Equal(got, []int{1, 1, 1, 1, 1, 0}) {
		t.Errorf("the sizes are %v", got)
	}
}

// A shard reports only once that it has dropped a lane: in the response to the lease that creates the lane again.
func TestMembersAreResentAfterLostLeaseResponse(t *testing.T) {
	const ttl = 15 * time.Second
	for name, tt := range map[string]struct {
		outage time.Duration
		lost   bool
		want   string
	}{
		"long outage, response lost":     {ttl, true, "1 ann=1"},
		"long outage, response received": {ttl, false, ""},
		"election, response lost":        {2 * time.Second, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newClient(Config{TTL: ttl, BufferTimeout: time.Hour}, nil, nil)
				c.link.Store(&link{})
				c.state.Store(&rpc.ControlState{Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1}}}})
				c.Enter("lobby", "ann", "", nil)
				l := c.lanes.byShard[1]
				respond := func() {
					p, _ := l.take(time.Now())
					c.lanes.results(&rpc.ProposalResults{Shard: 1, Generation: p.GetGeneration(), First: p.GetFirst(), Results: make([]*rpc.Result, l.sent)})
				}
				respond()

				time.Sleep(tt.outage)
				if tt.lost {
					l.restart(c.lanes.lease(), time.Now())
					l.take(time.Now())
				}
				l.restart(c.lanes.lease(), time.Now())
				respond()

				got := ""
				for _, o := range l.queue {
					got += say(decode(o.data).GetPresence().GetRooms()[0])
				}
				if got != tt.want {
					t.Errorf("the edge sends the members %q, want %q", got, tt.want)
				}
			})
		})
	}
}
