package hub

import (
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A refresh tells members about changes of their rights. The workers do that, because the feed
// must not wait for a group or a session. A room runs one refresh at a time, and merges further
// changes into the next.
type refresh struct {
	room *Room
	// head is the tail's head at the first change. Later messages are flushed only after the
	// refresh, so that a banned member does not get them.
	head uint64

	everybody bool    // check the rights of all members
	users     changes // the users to check, each with its changed sanctions, if any
	review    bool    // moderators get the state of the review queue
}

// requestRefresh schedules a refresh. It calls add, with mu held, to record whom the refresh concerns.
func (r *Room) requestRefresh(add func(*refresh)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.localMembers == 0 { // Owner.Joined checks the rights of later members
		return
	}

	if r.nextRefresh == nil {
		r.nextRefresh = &refresh{room: r, head: r.tail.head, users: changes{}}
	}
	add(r.nextRefresh)

	if r.refreshing == nil {
		r.startRefresh()
	}
}

// refreshEverybody has the rights of all members checked again.
func (r *Room) refreshEverybody() { r.requestRefresh(func(f *refresh) { f.everybody = true }) }

// refreshUsers has the rights of some users checked again.
func (r *Room) refreshUsers(users []string) {
	if len(users) == 0 {
		return
	}
	r.requestRefresh(func(f *refresh) {
		for _, user := range users {
			if _, ok := f.users[user]; !ok {
				f.users[user] = nil
			}
		}
	})
}

// startRefresh queues the next refresh, if there is one. Caller holds mu.
func (r *Room) startRefresh() {
	f := r.nextRefresh
	r.refreshing = f
	r.nextRefresh = nil
	if f != nil {
		r.hub.work.put(task{do: func() {
			f.work(r.matching(func(m *Member) bool { return f.checks(m) || f.informs(m) }))
		}})
	}
}

// checks reports whether the refresh checks the member's rights.
func (f *refresh) checks(m *Member) bool {
	_, named := f.users[m.user]
	return named || f.everybody
}

// awaitsRefresh reports whether the member's rights may be out of date.
func (m *Member) awaitsRefresh() bool {
	r := m.room
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refreshing != nil && r.refreshing.checks(m) || r.nextRefresh != nil && r.nextRefresh.checks(m)
}

// informs reports whether the refresh sends the member the state of the review queue.
func (f *refresh) informs(m *Member) bool { return f.review && m.Rank() >= rpc.Rank_MODERATOR }

// work handles some of the members, and queues the rest.
func (f *refresh) work(members []*Member) {
	r := f.room
	n := min(len(members), rightsPerTask)
	for _, m := range members[:n] {
		for _, c := range f.users[m.user] {
			if appliesTo(c.sanction, m.Rank()) && c.sanction.GetAction() != rpc.ActionOut {
				r.hub.met.sanctions.WithLabelValues(c.action).Inc()
			}
		}

		if f.checks(m) {
			m.owner.RefreshRights(m)
		}
		if f.informs(m) {
			m.group.mu.Lock()
			m.pushRights()
			m.group.mu.Unlock()
		}
	}

	if n < len(members) {
		r.hub.work.put(task{do: func() { f.work(members[n:]) }})
		return
	}

	// The refresh is complete, so the messages that waited for it may be flushed.
	r.mu.Lock()
	defer r.mu.Unlock()
	r.startRefresh()
	if !r.flushing && r.flushed < r.tail.head {
		r.schedule(r.hub.now())
	}
}

// flushable returns the newest seq that may be flushed. Caller holds mu.
func (r *Room) flushable() uint64 {
	if r.refreshing == nil {
		return r.tail.head
	}
	return min(max(r.refreshing.head, r.flushed), r.tail.head)
}
