package client

import (
	"cmp"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// RoomState is the state of a room. While the client is disconnected it is the zero value,
// unless the room is lost.
type RoomState struct {
	Joined    bool   // false while disconnected, and if Err is set
	Recovered bool   // this join continued where the previous one ended
	Missed    uint64 // messages lost between the last one delivered and this join; OnGap reports them
	First     uint64 // oldest seq in the history at this join, or an older one; History reads what Recent has left out
	Members   uint64
	Survive   string
	SlowMode  time.Duration // minimum time between a user's messages
	MaxBytes  uint32        // maximum message size
	// Reset is set in the first state of another User, who may not see what was shown to the previous one: discard
	// that. It is not set if both may only read. It is also set if the room has lost messages that were delivered.
	Reset    bool
	User     string      // who the client is
	Role     string      // see protocol.Roles; protocol.RoleMuted exactly while a mute is in force
	Can      Rights      // all false unless Joined
	Sanction Sanction    // the mute or ban in force; its Action is empty if there is none
	Review   ReviewState // for moderators
	// Err says why the room is lost. That is permanent, unless Rejoining is set.
	Err       error
	Rejoining bool // see JoinOptions.Rejoin
}

// Rights says what the server would allow now. An edge of release 0.2.0 or earlier does not
// say that, so the client assumes everything that the user's role allows.
type Rights struct {
	Publish, React, History, Members, Moderate bool
	// Report and RetractOwn are never assumed.
	Report, RetractOwn bool
}

// State returns the room's current state. OnState may not have been called with it yet.
func (r *Room) State() RoomState {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	return r.state
}

// reportStateLocked stores the room's state and reports it.
func (r *Room) reportStateLocked(s RoomState) {
	r.state = s
	r.viewer.sawState(s)
	if r.events.OnState == nil {
		return
	}

	if s.Err != nil && !s.Rejoining { // the last event of a room; eventLocked would skip it
		r.c.queue.push(event{call: func() { r.events.OnState(s) }})
		return
	}
	r.eventLocked(func() { r.events.OnState(s) }, 0)
}

// joinedStateLocked returns the state that the reply to a join on conn describes.
func (r *Room) joinedStateLocked(conn *connection, m *wire.Joined) RoomState {
	s := RoomState{
		Joined:    true,
		Recovered: m.GetRecovered(),
		First:     m.GetFirst(),
		Members:   m.GetMembers(),
		Survive:   m.GetSurvive(),
		User:      conn.info.User,
		SlowMode:  milliseconds(m.GetState().GetSlowModeMs()),
		MaxBytes:  m.GetState().GetMessageBytes(),
		Review:    toReviewState(m.GetState().GetReview()),
	}

	r.guessedRights = nil
	r.setRightsLocked(&s, cmp.Or(m.GetRole(), protocol.RoleMember), m.GetRights())
	return s
}

// changedStateLocked returns a copy of the state, to which the caller applies a push. Recovered, Missed and Reset describe
// a join, so they are set to say that nothing was lost. Otherwise the same loss would be reported again.
func (r *Room) changedStateLocked() RoomState {
	s := r.state
	s.Recovered = true
	s.Missed = 0
	s.Reset = false
	return s
}

func (c *Client) roomStateLocked(conn *connection, m *wire.RoomState) {
	r := c.pushedRoomLocked(conn, m.GetRoom())
	if r == nil {
		return
	}

	s := r.changedStateLocked()
	s.Survive = m.GetSurvive()
	s.MaxBytes = m.GetMessageBytes()
	s.SlowMode = milliseconds(m.GetSlowModeMs())
	r.setRightsLocked(&s, m.GetRole(), m.GetRights())
	if m.GetRights() != nil {
		s.Review = toReviewState(m.GetReview())
	}

	r.reportStateLocked(s)
	r.settingsLocked(m.GetSettings())
}

// setRightsLocked applies the fields role and rights of a frame to s.
func (r *Room) setRightsLocked(s *RoomState, role string, rights *wire.Rights) {
	// An older edge sends only a role, so the rights are guessed from it.
	if rights == nil && role != "" {
		r.guessedRights = cmp.Or(r.guessedRights, &wire.Rights{Role: protocol.RoleMember})
	}
	if rights == nil && r.guessedRights != nil {
		rights = guessRights(r.guessedRights, role)
	}
	if rights == nil {
		return // they are as before
	}

	can := func(what string) bool { return slices.Contains(rights.GetCan(), what) }
	s.Can = Rights{
		Publish:    can(protocol.CanPublish),
		React:      can(protocol.CanReact),
		History:    can(protocol.CanHistory),
		Members:    can(protocol.CanMembers),
		Moderate:   can(protocol.CanModerate),
		Report:     can(protocol.CanReport),
		RetractOwn: can(protocol.CanRetractOwn),
	}

	s.Role = rights.GetRole()
	s.Sanction = toSanction(rights.GetMute())
	if rights.GetMute() != nil {
		s.Role = protocol.RoleMuted
	}
}

// guessRights updates and returns the rights on an edge that sends only a role. An empty role
// is unchanged.
func guessRights(rights *wire.Rights, role string) *wire.Rights {
	switch role {
	case "":
	case protocol.RoleMuted:
		rights.Mute = cmp.Or(rights.GetMute(), &wire.Sanction{Action: protocol.Mute})
	default:
		rights.Role = role
		rights.Mute = nil
	}

	rights.Can = []string{protocol.CanHistory, protocol.CanMembers}
	if rights.GetMute() == nil {
		rights.Can = append(rights.Can, protocol.CanPublish, protocol.CanReact)
	}
	if rights.GetRole() != protocol.RoleMember {
		rights.Can = append(rights.Can, protocol.CanModerate)
	}
	return rights
}

// guessMuteLocked applies a mute or its end on an edge that sends no rights after it.
func (r *Room) guessMuteLocked(m *wire.Sanction) {
	if r.guessedRights == nil {
		return
	}

	r.guessedRights.Mute = nil
	if m.GetAction() == protocol.Mute {
		r.guessedRights.Mute = m
	}

	s := r.changedStateLocked()
	// Without a role and rights, this derives them from guessedRights.
	r.setRightsLocked(&s, "", nil)
	r.reportStateLocked(s)
}
