// Package presence keeps the members of a room.
//
// An edge always sends its complete number of sessions in a room, not changes. So its commands may be merged, repeated,
// or lost together with their edge.
//
// If a room has more users than its policy's roster limit, it drops all names and keeps only counts. When its sessions
// have fallen to half the limit, it accepts names again. But it does not request the dropped ones. So its list is
// incomplete, and marked as such, until those users have left or their edges have sent their complete lists (replace).
package presence

import (
	"cmp"
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Roster contains the members of one room. The zero value is empty.
type Roster struct {
	edges      map[uint64]uint32 // number of sessions, > 0, by edge incarnation
	users      map[string]*user  // nil while countsOnly
	members    uint64            // sum of edges
	named      uint64            // sum of the users' sessions
	peak       shrink.Peak       // of users
	countsOnly bool
	changes    *Changes // by the current entry; nil: none
}

// A Scope says where a roster is stored. It is an argument, because a shard may have a million rosters.
type Scope struct {
	Tx        *txn.Tx
	Path      string // room key
	KeepNames bool   // whether Changes.Left has display names
}

// Members returns the number of sessions on all edges.
func (r *Roster) Members() uint64 { return r.members }

// CountsOnly reports whether the roster has exceeded its limit, and keeps no names.
func (r *Roster) CountsOnly() bool { return r.countsOnly }

// Complete reports whether the roster has the names of all members.
func (r *Roster) Complete() bool { return !r.countsOnly && r.named == r.members }

// Has reports whether the roster names a user.
func (r *Roster) Has(user string) bool { return r.users[user] != nil }

// Edges returns the edges that have sessions, in any order.
func (r *Roster) Edges() iter.Seq[uint64] { return maps.Keys(r.edges) }

// user is a user in a room, with sessions on one or more edges.
type user struct {
	byEdge []edgeSessions // sorted by edge, none empty
}

type edgeSessions struct {
	edge     uint64
	sessions uint32 // > 0
	name     string
	profile  string // encoded
}

// sessions returns the number of a user's sessions on all edges; 0 if u is nil.
func (u *user) sessions() uint64 {
	sum := uint64(0)
	if u == nil {
		return sum
	}
	for i := range u.byEdge {
		sum += uint64(u.byEdge[i].sessions)
	}
	return sum
}

func byEdgeID(s edgeSessions, edge uint64) int { return cmp.Compare(s.edge, edge) }

// Valid reports whether a command is well-formed.
func Valid(p *rpc.Presence) bool {
	for _, reported := range p.Rooms {
		if !keyspace.ValidName(reported.Room, protocol.MaxRoomName) {
			return false
		}
		for _, u := range reported.Users {
			if !keyspace.ValidName(u.User, protocol.MaxUser) || len(u.Name) > protocol.MaxName {
				return false
			}
		}
	}
	return true
}

// Set applies an edge's number of sessions in a room, which is not 0.
func (r *Roster) Set(s Scope, edge uint64, reported *rpc.RoomPresence) {
	r.beginChanges()
	if r.edges == nil {
		r.edges = make(map[uint64]uint32)
	}
	r.members += uint64(reported.Sessions) - uint64(r.edges[edge])
	r.edges[edge] = reported.Sessions

	k := s.edgeKey(edge)
	s.Tx.Batch.Set(k, machine.EndValue(k, binary.AppendUvarint(machine.BeginValue(nil), uint64(reported.Sessions))))

	if r.countsOnly {
		return
	}
	if reported.Replace {
		// The list is complete, so the edge's other users have left.
		stated := make(map[string]struct{}, len(reported.Users))
		for _, u := range reported.Users {
			stated[u.User] = struct{}{}
		}
		for _, id := range r.usersOn(edge) {
			if _, ok := stated[id]; !ok {
				r.setSessions(s, edge, &rpc.UserPresence{User: id})
			}
		}
	}
	for _, u := range reported.Users {
		r.setSessions(s, edge, u)
	}
}

// Leave removes all sessions of an edge.
func (r *Roster) Leave(s Scope, edge uint64) {
	n, ok := r.edges[edge]
	if !ok {
		return
	}

	r.beginChanges()
	r.members -= uint64(n)
	delete(r.edges, edge)
	s.Tx.Batch.Delete(s.edgeKey(edge))
	for _, id := range r.usersOn(edge) {
		r.setSessions(s, edge, &rpc.UserPresence{User: id})
	}
}

// usersOn returns the users with sessions on an edge, sorted.
func (r *Roster) usersOn(edge uint64) []string {
	var ids []string
	for id, u := range r.users {
		if _, ok := slices.BinarySearchFunc(u.byEdge, edge, byEdgeID); ok {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// setSessions sets the number of a user's sessions on one edge.
func (r *Roster) setSessions(s Scope, edge uint64, stated *rpc.UserPresence) {
	id := stated.User
	name := stated.Name
	sessions := stated.Sessions
	profile := ""
	if s.Tx.Level >= rpc.LevelSettings && len(stated.Profile) <= protocol.MaxProfile {
		profile = string(stated.Profile)
	}

	u := r.users[id]
	if u == nil {
		if sessions == 0 {
			return
		}
		u = &user{}
	}

	sessionsBefore := u.sessions()
	i, onEdge := slices.BinarySearchFunc(u.byEdge, edge, byEdgeID)
	k := s.userKey(edge, id)
	switch {
	case sessions > 0:
		if !onEdge {
			u.byEdge = slices.Insert(u.byEdge, i, edgeSessions{edge: edge})
		}
		updated := edgeSessions{edge: edge, sessions: sessions, name: name, profile: profile}
		if u.byEdge[i] == updated {
			return
		}

		renamed := onEdge && u.byEdge[i].name != name
		r.changes.Visible = r.changes.Visible || renamed
		u.byEdge[i] = updated
		v := keyspace.AppendText(binary.AppendUvarint(machine.BeginValue(nil), uint64(sessions)), name)
		s.Tx.Batch.Set(k, machine.EndValue(k, append(v, profile...)))
	case onEdge:
		// The user's last session on this edge has ended.
		if len(u.byEdge) == 1 && s.KeepNames {
			r.changes.keepName(id, u.byEdge[0].name)
		}
		u.byEdge = slices.Delete(u.byEdge, i, i+1)
		s.Tx.Batch.Delete(k)
	default:
		return
	}

	if len(u.byEdge) == 0 {
		shrink.Delete(&r.users, &r.peak, id)
	} else {
		if r.users == nil {
			r.users = make(map[string]*user)
		}
		r.users[id] = u
	}
	r.named += u.sessions() - sessionsBefore
	r.changes.noteUser(id, sessionsBefore)
}

// List returns a page of the users, sorted by ID, after cursor (empty: from the beginning). It has at most
// protocol.MaxMembers users. next is the cursor of the next page, or empty at the end.
func (r *Roster) List(cursor string, limit int) (users []*rpc.UserPresence, next string) {
	if limit <= 0 || limit > protocol.MaxMembers {
		limit = protocol.MaxMembers
	}

	var ids []string
	for id := range r.users {
		if id > cursor {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)

	if len(ids) > limit {
		ids = ids[:limit]
		next = ids[limit-1]
	}
	for _, id := range ids {
		users = append(users, r.users[id].member(id).Proto())
	}
	return users, next
}
