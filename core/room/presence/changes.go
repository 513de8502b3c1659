package presence

import (
	"maps"
	"math"
	"slices"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Changes is the net effect of one log entry on a roster.
type Changes struct {
	Before       uint64   // sessions before the entry
	Joined, Left []Member // by ID
	NamesDropped bool     // whether the roster has exceeded its limit; Joined and Left are empty then
	Visible      bool     // whether readers of the roster can see a difference

	sessions map[string]uint64 // for each user that the entry has changed: the number of sessions before it
	names    map[string]string // display names of users who have left
}

// A Member is a user with the sessions on all edges.
type Member struct {
	ID, Name, Profile string
	Sessions          uint32
}

// Proto returns the member as edges receive it.
func (m Member) Proto() *rpc.UserPresence {
	return &rpc.UserPresence{User: m.ID, Name: m.Name, Sessions: m.Sessions, Profile: []byte(m.Profile)}
}

// member sums a user's sessions. Edges may report different names and profiles; the edge with the lowest id decides.
func (u *user) member(id string) Member {
	return Member{ID: id, Name: u.byEdge[0].name, Profile: u.byEdge[0].profile, Sessions: uint32(min(u.sessions(), math.MaxUint32))}
}

// EndEntry enforces the roster limit, and returns the entry's changes, or nil. A roster with more than limit users
// keeps only counts. It accepts names again when its sessions have fallen to half the limit.
func (r *Roster) EndEntry(s Scope, limit int) *Changes {
	switch {
	case !r.countsOnly && len(r.users) > limit:
		r.dropNames(s)
	case r.countsOnly && r.members <= uint64(limit/2):
		r.countsOnly = false
	}

	c := r.changes
	if c == nil {
		return nil
	}
	r.changes = nil

	c.Visible = c.Visible || c.Before != r.members
	for _, id := range slices.Sorted(maps.Keys(c.sessions)) {
		before := c.sessions[id]
		u := r.users[id]
		c.Visible = c.Visible || before != u.sessions()
		switch {
		case before == 0 && u != nil:
			c.Joined = append(c.Joined, u.member(id))
		case before > 0 && u == nil:
			c.Left = append(c.Left, Member{ID: id, Name: c.names[id]})
		}
	}
	return c
}

func (r *Roster) dropNames(s Scope) {
	prefix := append([]byte{keyspace.User}, s.Path...)
	s.Tx.Batch.DeleteRange(prefix, machine.PrefixEnd(prefix))
	r.users = nil
	r.named = 0
	r.countsOnly = true

	r.beginChanges()
	r.changes.Visible = true
	r.changes.NamesDropped = true
	r.changes.sessions = nil
}

func (r *Roster) beginChanges() {
	if r.changes == nil {
		r.changes = &Changes{Before: r.members}
	}
}

func (c *Changes) noteUser(id string, before uint64) {
	if c.sessions == nil {
		c.sessions = make(map[string]uint64)
	}
	if _, ok := c.sessions[id]; !ok {
		c.sessions[id] = before
	}
}

func (c *Changes) keepName(id, name string) {
	if c.names == nil {
		c.names = make(map[string]string)
	}
	c.names[id] = name
}
