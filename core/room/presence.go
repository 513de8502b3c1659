package room

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// MaxPresenceEvents bounds the joined and the left users that one update names. Above it, the update still has the
// right member count.
const MaxPresenceEvents = 256

// An edge always sends its complete number of sessions in a room, not changes. So these commands may be merged,
// repeated, or lost together with their edge.
//
// If a room has more users than its policy's roster limit, it drops all names and keeps only counts. When its
// sessions have fallen to half the limit, it accepts names again. But it does not request the dropped ones. So its
// list is incomplete, and marked as such, until those users have left or their edges have sent their complete lists
// (replace).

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

// presence applies a Presence command of a lane, completely or not at all.
func (s *Shard) presence(l *lane, body []byte, res *rpc.Result) {
	p := &rpc.Presence{}
	if proto.Unmarshal(body, p) != nil || !checkPresence(p) {
		res.Code = uint32(protocol.BadCommand)
		return
	}
	missing := make(map[string]struct{})
	for _, st := range p.Rooms {
		if st.Sessions > 0 && s.rooms[st.Room] == nil {
			missing[st.Room] = struct{}{}
		}
	}
	if len(s.rooms)+len(missing) > s.limits.rooms {
		res.Code = uint32(protocol.Overloaded)
		return
	}
	for _, st := range p.Rooms {
		r := s.rooms[st.Room]
		if r == nil {
			if st.Sessions == 0 {
				continue
			}
			r = s.makeRoom(st.Room)
		}
		s.touch(r)
		r.active = s.time
		if st.Sessions == 0 {
			s.leave(r, l)
		} else {
			s.setPresence(r, l, st)
		}
	}
}

func checkPresence(p *rpc.Presence) bool {
	for _, st := range p.Rooms {
		if !validName(st.Room, protocol.MaxRoomName) {
			return false
		}
		for _, u := range st.Users {
			if !validName(u.User, protocol.MaxUser) || len(u.Name) > protocol.MaxName {
				return false
			}
		}
	}
	return true
}

// setPresence applies an edge's number of sessions in a room, which is not 0.
func (s *Shard) setPresence(r *room, l *lane, st *rpc.RoomPresence) {
	if r.edges == nil {
		r.edges = make(map[uint64]uint32)
	}
	r.members += uint64(st.Sessions) - uint64(r.edges[l.edge])
	r.edges[l.edge] = st.Sessions
	l.rooms[r] = struct{}{}
	k := r.edgeKey(l.edge)
	s.batch.Set(k, machine.EndValue(k, binary.AppendUvarint(machine.BeginValue(nil), uint64(st.Sessions))))
	if r.countsOnly {
		return
	}
	if st.Replace {
		stated := make(map[string]struct{}, len(st.Users))
		for _, u := range st.Users {
			stated[u.User] = struct{}{}
		}
		for _, id := range r.usersOn(l.edge) {
			if _, ok := stated[id]; !ok {
				s.setSessions(r, l.edge, &rpc.UserPresence{User: id})
			}
		}
	}
	for _, u := range st.Users {
		s.setSessions(r, l.edge, u)
	}
}

// leave removes all sessions of an edge from a room.
func (s *Shard) leave(r *room, l *lane) {
	n, ok := r.edges[l.edge]
	if !ok {
		return
	}
	r.active = s.time
	r.members -= uint64(n)
	delete(r.edges, l.edge)
	shrink.Delete(&l.rooms, &l.peak, r)
	s.batch.Delete(r.edgeKey(l.edge))
	for _, id := range r.usersOn(l.edge) {
		s.setSessions(r, l.edge, &rpc.UserPresence{User: id})
	}
}

// usersOn returns the users with sessions on an edge, sorted.
func (r *room) usersOn(edge uint64) []string {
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
func (s *Shard) setSessions(r *room, edge uint64, stated *rpc.UserPresence) {
	id, name, sessions, profile := stated.User, stated.Name, stated.Sessions, ""
	if s.Level() >= rpc.LevelSettings && len(stated.Profile) <= protocol.MaxProfile {
		profile = string(stated.Profile)
	}
	u := r.users[id]
	if u == nil {
		if sessions == 0 {
			return
		}
		u = &user{}
	}
	before := u.sessions()
	i, ok := slices.BinarySearchFunc(u.byEdge, edge, byEdgeID)
	k := r.userKey(edge, id)
	switch {
	case sessions > 0:
		if !ok {
			u.byEdge = slices.Insert(u.byEdge, i, edgeSessions{edge: edge})
		}
		if u.byEdge[i].sessions == sessions && u.byEdge[i].name == name && u.byEdge[i].profile == profile {
			return
		}
		r.entry.renamed = r.entry.renamed || ok && u.byEdge[i].name != name
		u.byEdge[i] = edgeSessions{edge, sessions, name, profile}
		v := appendText(binary.AppendUvarint(machine.BeginValue(nil), uint64(sessions)), name)
		s.batch.Set(k, machine.EndValue(k, append(v, profile...)))
	case ok:
		if len(u.byEdge) == 1 && s.outbox.active() {
			r.entry.nameOf(id, u.byEdge[0].name)
		}
		u.byEdge = slices.Delete(u.byEdge, i, i+1)
		s.batch.Delete(k)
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
	r.named += u.sessions() - before
	e := &r.entry
	if e.was == nil {
		e.was = make(map[string]uint64)
	}
	if _, ok := e.was[id]; !ok {
		e.was[id] = before
	}
}

// keepRoster enforces the roster limit, once per entry.
func (s *Shard) keepRoster(r *room) {
	limit := int(r.policy.RosterLimit)
	switch {
	case !r.countsOnly && len(r.users) > limit:
		lo := append([]byte{keyUser}, r.path...)
		s.batch.DeleteRange(lo, machine.PrefixEnd(lo))
		r.users, r.named, r.countsOnly = nil, 0, true
		r.entry.renamed, r.entry.unnamed, r.entry.was = true, true, nil
	case r.countsOnly && r.members <= uint64(limit/2):
		r.countsOnly = false
	}
}

// update adds the room's changes by this entry to the effects.
func (s *Shard) update(r *room) {
	e := &r.entry
	changed := e.members != r.members || e.renamed || e.policy || e.moderation != nil || e.reactions != nil || e.settings != nil || e.review != nil
	if !changed && e.was == nil {
		return
	}
	u := Update{Room: r.name, Epoch: r.epoch, Members: r.members, CountsOnly: r.countsOnly, Moderation: e.moderation, Reactions: e.reactions}
	u.Settings, u.Review = e.settings, e.review
	for _, id := range slices.Sorted(maps.Keys(e.was)) {
		was, now := e.was[id], r.users[id]
		changed = changed || was != now.sessions()
		switch {
		case !r.policy.PresenceEvents:
		case was == 0 && now != nil && len(u.Joined) < MaxPresenceEvents:
			u.Joined = append(u.Joined, now.presence(id))
		case was > 0 && now == nil && len(u.Left) < MaxPresenceEvents:
			u.Left = append(u.Left, &rpc.UserPresence{User: id})
		}
	}
	if !changed {
		return
	}
	if e.policy {
		u.Policy = policyOf(r.policy.Policy, r.mod)
	}
	s.effects.Updates = append(s.effects.Updates, u)
}

// presence returns a user with all sessions. The display name is the one on the lowest edge.
func (u *user) presence(id string) *rpc.UserPresence {
	sum := min(u.sessions(), 1<<32-1)
	return &rpc.UserPresence{User: id, Name: u.byEdge[0].name, Sessions: uint32(sum), Profile: []byte(u.byEdge[0].profile)}
}

// Members returns a page of a room's users, sorted by ID, after cursor (empty: from the beginning). It has at most
// protocol.MaxMembers users. next is the cursor of the next page, or empty at the end. total is the number of
// sessions. countsOnly reports that the room does not know all names. ok is false if the room does not exist.
func (s *Shard) Members(room, cursor string, limit int) (users []*rpc.UserPresence, next string, total uint64, countsOnly, ok bool) {
	r := s.rooms[room]
	if r == nil {
		return nil, "", 0, false, false
	}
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
		users = append(users, r.users[id].presence(id))
	}
	return users, next, r.members, r.countsOnly || r.named != r.members, true
}

func (r *room) edgeKey(edge uint64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte{keyEdge}, r.path...), edge)
}

func (r *room) userKey(edge uint64, id string) []byte {
	k := binary.BigEndian.AppendUint64(append([]byte{keyUser}, r.path...), edge)
	return append(k, id...)
}
