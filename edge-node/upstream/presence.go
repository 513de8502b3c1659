package upstream

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of one presence command.
const (
	maxPresenceRooms = 64  // changes in more rooms are sent in several commands
	maxPresenceUsers = 256 // about 16 KiB of names, and at most 150 KiB of profiles
)

// maxPresenceBytes bounds a lane's unanswered presence commands. That is about 15,000 rooms
// with one member, and a quarter of a second at core. A publish waits for no more than these.
const maxPresenceBytes = 1 << 20

// crowdedEvery is how often core is sent the number of sessions in rooms above their roster limit. That number changes all
// the time, and each report costs a log entry.
const crowdedEvery = time.Second

// A join of a room that does not exist waits for the presence command that creates it.
const (
	// gatherRooms is how long new rooms are collected when they come in quick succession.
	// Each command costs the core nodes a log entry.
	gatherRooms = 5 * time.Millisecond
	// hurryRooms is for how long after the newest room the edge retries every gatherRooms, if rooms are still unsent.
	hurryRooms = time.Second
)

// roster has the members of each room on this edge, and what core knows of them. Core is
// sent totals, not changes, so a join and a leave between two presence commands cancel
// each other out.
type roster struct {
	hurry chan struct{} // capacity 1: a new room waits to be sent

	mu     sync.Mutex // guards everything below
	rooms  map[string]*roomRoster
	peak   shrink.Peak                       // of rooms
	dirty  map[uint32]map[string]*roomRoster // rooms with changes that core has not been sent, by shard
	unsent int                               // number of rooms that core has not been sent yet
	newest time.Time                         // when the last room was added

	recounted   map[string]struct{} // crowded rooms whose changes wait for crowdedEvery; they are not in dirty for that
	recountedAt time.Time           // when such changes were last released
}

type roomRoster struct {
	name             string
	sessions         uint32
	reportedSessions uint32 // the number of sessions that was last sent to core
	users            map[string]*userRoster
	changed          map[string]*userRoster
	peaks            struct{ users, changed shrink.Peak }
	unsent           bool // no presence command has considered this room yet
	replaceAll       bool // core knows nothing of this room: send all users
	mustResend       bool // send the number of sessions, even if it has not changed
	// countsOnly: the room is above its roster limit, so core ignores names.
	countsOnly bool
}

type userRoster struct {
	name             string
	profile          []byte
	sessions         uint32
	reportedSessions uint32
	renamed          bool // core has another name or profile
}

// show sets what others see of a user, and reports whether it has changed.
func (u *userRoster) show(name string, profile []byte) bool {
	changed := u.name != name || !bytes.Equal(u.profile, profile)
	u.name = name
	u.profile = profile
	if changed && u.reportedSessions > 0 {
		u.renamed = true
	}
	return changed
}

func (r *roster) init() {
	r.hurry = make(chan struct{}, 1)
	r.rooms = make(map[string]*roomRoster)
	r.dirty = make(map[uint32]map[string]*roomRoster)
	r.recounted = make(map[string]struct{})
}

// enter adds a session of a user to a room. The first member of a room is sent to core
// immediately, or after gatherRooms if other rooms are new too. Later members are collected.
func (s *laneSet) enter(room, user, name string, profile []byte) {
	r := &s.roster
	r.mu.Lock()
	shard, known := s.core.shard(room)
	rr := r.rooms[room]
	isNewRoom := rr == nil
	sendNow := false
	if isNewRoom {
		rr = &roomRoster{name: room, users: make(map[string]*userRoster), changed: make(map[string]*userRoster), unsent: true}
		sendNow = time.Since(r.newest) > timerEvery
		r.unsent++
		r.newest = time.Now()
		r.rooms[room] = rr
	}

	rr.sessions++
	u := rr.users[user]
	if u == nil {
		u = &userRoster{}
		rr.users[user] = u
	}
	u.show(name, profile)
	u.sessions++
	rr.changed[user] = u

	if known {
		r.markMembers(shard, rr)
	}
	r.mu.Unlock()

	if sendNow {
		s.queuePresence()
	}
	if isNewRoom {
		r.hurryUnsent()
	}
}

// rename changes the display name and the profile of a user who is in a room.
func (s *laneSet) rename(room, user, name string, profile []byte) {
	r := &s.roster
	r.mu.Lock()
	defer r.mu.Unlock()

	shard, known := s.core.shard(room)
	rr := r.rooms[room]
	if rr == nil || rr.users[user] == nil {
		return
	}

	changed := rr.users[user].show(name, profile)
	if !changed {
		return
	}

	rr.changed[user] = rr.users[user]
	if known {
		r.markMembers(shard, rr)
	}
}

// hurryUnsent asks runTimers for a presence command soon, if a new room needs one.
func (r *roster) hurryUnsent() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unsent > 0 && time.Since(r.newest) < hurryRooms {
		notify(r.hurry)
	}
}

// exit undoes one enter.
func (s *laneSet) exit(room, user string) {
	r := &s.roster
	r.mu.Lock()
	defer r.mu.Unlock()

	shard, known := s.core.shard(room)
	rr := r.rooms[room]
	if rr == nil {
		return
	}
	u := rr.users[user]
	if u == nil || u.sessions == 0 {
		return
	}

	u.sessions--
	rr.sessions--

	// What core has never heard of is dropped at once, so nothing piles up while core is away.
	rr.changed[user] = u
	if u.sessions == 0 && u.reportedSessions == 0 {
		rr.settle(user, u)
	}
	if rr.sessions == 0 && rr.reportedSessions == 0 {
		if rr.unsent {
			r.unsent--
		}
		delete(r.dirty[shard], room)
		delete(r.recounted, room)
		shrink.Delete(&r.rooms, &r.peak, room)
	} else if known {
		r.markMembers(shard, rr)
	}
}

// settle notes that core needs no news of a user, and drops a user who has left.
func (rr *roomRoster) settle(name string, u *userRoster) {
	shrink.Delete(&rr.changed, &rr.peaks.changed, name)
	if u.sessions == 0 {
		shrink.Delete(&rr.users, &rr.peaks.users, name)
	}
}

// markAllForResend marks all members to be sent again. Unlike replaceAll, it does not clear core's list first. Otherwise, in
// a room that needs several commands, the members in the later commands would seem to leave for a moment.
func (rr *roomRoster) markAllForResend() {
	rr.mustResend = true
	for name, u := range rr.users {
		u.renamed = u.reportedSessions > 0 // makes takeChanges send the user even if nothing has changed
		rr.changed[name] = u
	}
}

// setCrowded sets whether core keeps only counts of a room. Meanwhile names are not sent, and
// afterwards all of them are, because core has dropped them.
func (s *laneSet) setCrowded(room string, crowded bool) {
	r := &s.roster
	r.mu.Lock()
	defer r.mu.Unlock()

	shard, known := s.core.shard(room)
	rr := r.rooms[room]
	if rr == nil || rr.countsOnly == crowded {
		return
	}

	rr.countsOnly = crowded
	rr.replaceAll = rr.replaceAll || !crowded
	if rr.replaceAll && known {
		r.mark(shard, rr)
	}
}

// mark records that a room has changes to send. Caller holds mu.
func (r *roster) mark(shard uint32, rr *roomRoster) {
	rooms := r.dirty[shard]
	if rooms == nil {
		rooms = make(map[string]*roomRoster)
		r.dirty[shard] = rooms
	}
	rooms[rr.name] = rr
}

// markMembers is mark for a change of a room's members, which may wait if the room is crowded. Caller holds mu.
func (r *roster) markMembers(shard uint32, rr *roomRoster) {
	if rr.countsOnly && rr.sessions > 0 {
		r.recounted[rr.name] = struct{}{}
		return
	}
	r.mark(shard, rr)
}

// markRecounted marks the crowded rooms that have changed, if their next report is due. Caller holds roster.mu.
func (s *laneSet) markRecounted(now time.Time) {
	r := &s.roster
	if len(r.recounted) == 0 || now.Sub(r.recountedAt) < crowdedEvery {
		return
	}

	for name := range r.recounted {
		if shard, known := s.core.shard(name); known && r.rooms[name] != nil {
			r.mark(shard, r.rooms[name])
		}
	}
	clear(r.recounted)
	r.recountedAt = now
}

// markAllRooms marks every room, because their shards may have been unknown when they
// changed.
func (s *laneSet) markAllRooms() {
	r := &s.roster
	r.mu.Lock()
	for name, rr := range r.rooms {
		if shard, ok := s.core.shard(name); ok {
			r.mark(shard, rr)
		}
	}
	r.mu.Unlock()
	s.queuePresence()
}

// markShardRooms calls resend for each room of a shard that may not know this edge, and queues the result.
func (s *laneSet) markShardRooms(shard uint32, resend func(*roomRoster)) {
	r := &s.roster
	r.mu.Lock()
	for name, rr := range r.rooms {
		if owner, ok := s.core.shard(name); ok && owner == shard {
			resend(rr)
			r.mark(shard, rr)
		}
	}
	r.mu.Unlock()
	s.queuePresence()
}

// queuePresence queues presence commands for all changes. It skips lanes that are not open
// or have maxPresenceBytes: a later command will include the changes.
func (s *laneSet) queuePresence() {
	if s.core.link.Load() == nil {
		return
	}

	r := &s.roster
	r.mu.Lock()
	s.markRecounted(time.Now())
	shards := slices.Collect(maps.Keys(r.dirty))
	r.mu.Unlock()

	for _, shard := range shards {
		for more := true; more; {
			more = s.queuePresenceCommand(shard)
		}
	}
}

// queuePresenceCommand queues one presence command, and reports whether another one should follow.
// It holds the locks only for that one, so that joins and publishes continue.
func (s *laneSet) queuePresenceCommand(shard uint32) bool {
	r := &s.roster
	r.mu.Lock()
	defer r.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()

	if r.dirty[shard] == nil { // the routes have changed meanwhile
		return false
	}

	l := s.lane(shard, time.Now())
	l.morePresence = l.presenceBytes >= maxPresenceBytes
	if l.morePresence || !l.open {
		return false
	}

	if statement := r.takeChanges(shard, r.dirty[shard]); len(statement) > 0 {
		_ = l.push(&op{kind: opPresence, data: encodePresence(statement)}) // only clients' commands are refused
		s.signal()
	}
	return len(r.dirty[shard]) > 0
}

// takeChanges returns the changes in one shard, up to the limits of one command. Caller
// holds mu.
func (r *roster) takeChanges(shard uint32, rooms map[string]*roomRoster) []*rpc.RoomPresence {
	var out []*rpc.RoomPresence
	users := 0
	for name, rr := range rooms {
		if len(out) == maxPresenceRooms || users >= maxPresenceUsers {
			return out
		}

		if rr.unsent {
			rr.unsent = false
			r.unsent--
		}

		p, complete := rr.takeChanges(maxPresenceUsers - users)
		if p != nil {
			out = append(out, p)
			users += len(p.GetUsers())
		}
		if complete {
			delete(rooms, name)
			if rr.sessions == 0 {
				shrink.Delete(&r.rooms, &r.peak, name)
			}
		}
	}

	delete(r.dirty, shard)
	return out
}

// takeChanges returns one room's part of a presence command, with at most limit users; nil if
// nothing has changed. The second result is false if more changes remain.
func (rr *roomRoster) takeChanges(limit int) (p *rpc.RoomPresence, complete bool) {
	p = &rpc.RoomPresence{Room: rr.name, Sessions: rr.sessions}
	if rr.replaceAll {
		p.Replace = true
		for name, u := range rr.users {
			u.reportedSessions = 0
			rr.changed[name] = u
		}
	}

	changed := rr.replaceAll || rr.mustResend || rr.sessions != rr.reportedSessions
	if rr.countsOnly {
		for name, u := range rr.changed {
			rr.settle(name, u)
		}
	}

	for name, u := range rr.changed {
		if len(p.Users) == limit {
			break
		}
		if u.sessions != u.reportedSessions || u.renamed {
			p.Users = append(p.Users, &rpc.UserPresence{User: name, Name: u.name, Sessions: u.sessions, Profile: u.profile})
			u.reportedSessions = u.sessions
			u.renamed = false
			changed = true
		}
		rr.settle(name, u)
	}

	rr.replaceAll = false
	rr.mustResend = false
	rr.reportedSessions = rr.sessions
	if !changed {
		return nil, len(rr.changed) == 0
	}
	return p, len(rr.changed) == 0
}
