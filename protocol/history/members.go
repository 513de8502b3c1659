package history

import (
	"maps"
	"slices"
)

// membership is who is in a room, and what observers say about it.
type membership struct {
	room      string
	sessions  map[string]*Event // by client: the Enter of each session that has not ended
	entered   map[string]bool   // users who have ever had a session
	observers map[string]*observer
}

// An observer is notified of who joins and leaves, or reports a list of members.
type observer struct {
	lastEvent map[string]*Event // by user: the last Joined or Left
	lost      bool              // events were lost, so nothing is known about users without an entry in lastEvent
	listed    map[string]*Event // by user: the list that the next Roster ends
}

func newMembership(room string) *membership {
	return &membership{room: room, sessions: map[string]*Event{}, entered: map[string]bool{}, observers: map[string]*observer{}}
}

func (m *membership) observer(client string) *observer {
	o := m.observers[client]
	if o == nil {
		o = &observer{lastEvent: map[string]*Event{}, listed: map[string]*Event{}}
		m.observers[client] = o
	}
	return o
}

// check checks one event against C3. A view is compared with the sessions at its place in
// the history.
func (m *membership) check(report *Report, e *Event) {
	switch e.Kind { //nolint:exhaustive // the others are about messages
	case Enter:
		m.sessions[e.Client] = e
		m.entered[e.User] = true
	case Exit:
		delete(m.sessions, e.Client)
	case Joined, Left:
		report.Changes++
		m.checkChange(report, e)
	case Lost:
		o := m.observer(e.Client)
		o.lost = true
		clear(o.lastEvent)
	case Settled:
		report.Views++
		m.checkLastEvent(report, e)
	case Listed:
		m.observer(e.Client).listed[e.User] = e
	case Roster:
		report.Views++
		m.checkList(report, e)
		m.checkCount(report, e)
	case Counted:
		report.Views++
		m.checkCount(report, e)
	}
}

// present returns the number of sessions of each user in the room.
func (m *membership) present() map[string]uint64 {
	users := map[string]uint64{}
	for _, e := range m.sessions {
		users[e.User]++
	}
	return users
}

// checkChange checks that Joined and Left of a user alternate, beginning with Joined.
func (m *membership) checkChange(report *Report, e *Event) {
	o := m.observer(e.Client)
	switch before := o.lastEvent[e.User]; {
	case !m.entered[e.User]:
		report.add(C3Ghost, m.room, []Event{*e}, "%s was told of %s, who was never there", e.Client, e.User)
	case before != nil && before.Kind == e.Kind:
		report.add(C3Order, m.room, []Event{*before, *e}, "%s was told twice in a row that %s %s", e.Client, e.User, e.Kind)
	case before == nil && e.Kind == Left && !o.lost:
		report.add(C3Order, m.room, []Event{*e}, "%s was told that %s left, but not that this user joined", e.Client, e.User)
	}
	o.lastEvent[e.User] = e
}

// checkLastEvent checks that an observer's Joined and Left add up to the users in the room.
func (m *membership) checkLastEvent(report *Report, e *Event) {
	o := m.observer(e.Client)
	present := m.present()
	for _, user := range slices.Sorted(maps.Keys(m.entered)) {
		last := o.lastEvent[user]
		here := present[user] > 0
		joined := last != nil && last.Kind == Joined
		switch {
		case last == nil && o.lost:
		case joined && !here:
			report.add(C3Ghost, m.room, []Event{*last, *e}, "%s was not told that %s left", e.Client, user)
		case here && !joined:
			report.add(C3Missing, m.room, []Event{*e}, "%s was not told that %s joined", e.Client, user)
		}
	}
}

func (m *membership) checkList(report *Report, e *Event) {
	listed := m.observer(e.Client).listed
	present := m.present()
	for _, user := range slices.Sorted(maps.Keys(listed)) {
		switch line, sessions := listed[user], present[user]; {
		case sessions == 0:
			report.add(C3Ghost, m.room, []Event{*line}, "%s lists %s, who has no session", e.Client, user)
		case sessions != line.Count:
			report.add(C3Count, m.room, []Event{*line}, "%s lists %s with %d sessions instead of %d", e.Client, user, line.Count, sessions)
		}
	}

	for _, user := range slices.Sorted(maps.Keys(present)) {
		if listed[user] == nil {
			report.add(C3Missing, m.room, []Event{*e}, "%s does not list %s", e.Client, user)
		}
	}
	clear(listed)
}

func (m *membership) checkCount(report *Report, e *Event) {
	if e.Count != uint64(len(m.sessions)) {
		report.add(C3Count, m.room, []Event{*e}, "%s counts %d sessions instead of %d", e.Client, e.Count, len(m.sessions))
	}
}
