package room

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/lanes"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/core/room/presence"
	"github.com/barrage-im/barrage/core/room/reactions"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// membership applies what edges report about the members of rooms: their presence and their reactions.
type membership struct {
	tx        *txn.Tx
	rooms     *registry
	outbox    *outbox.Outbox
	reactions *reactions.Counter
}

// setPresence applies an encoded rpc.Presence command. It skips the rooms that cannot be created, and names them in the
// result.
func (m *membership) setPresence(l *lanes.Lane, body []byte, res *rpc.Result) protocol.Code {
	p := &rpc.Presence{}
	if proto.Unmarshal(body, p) != nil || !presence.Valid(p) {
		return protocol.BadCommand
	}
	if m.tx.Level < rpc.LevelMemory && !m.rooms.hasSpace(m.countNewRooms(p)) { // these levels apply all rooms or none
		return protocol.Overloaded
	}

	for _, reported := range p.Rooms {
		r := m.rooms.get(reported.Room)
		switch {
		case r != nil:
			m.set(l, r, reported)
		case reported.Sessions == 0:
		case m.rooms.mayCreate(reported.Room):
			m.set(l, m.rooms.create(reported.Room), reported)
		default:
			res.RefusedRooms = append(res.RefusedRooms, reported.Room)
		}
	}

	if len(res.RefusedRooms) > 0 {
		res.Detail = noNewRoomsDetail
		return protocol.Overloaded
	}
	return protocol.OK
}

func (m *membership) countNewRooms(p *rpc.Presence) int {
	newRooms := make(map[string]struct{})
	for _, reported := range p.Rooms {
		if reported.Sessions > 0 && m.rooms.get(reported.Room) == nil {
			newRooms[reported.Room] = struct{}{}
		}
	}
	return len(newRooms)
}

// leaseExpired removes the sessions of an edge from a room.
func (m *membership) leaseExpired(l *lanes.Lane, name string) { m.set(l, m.rooms.get(name), nil) }

// set replaces an edge's sessions in a room. reported may be nil, which removes them.
func (m *membership) set(l *lanes.Lane, r *room, reported *rpc.RoomPresence) {
	m.rooms.touch(r)
	r.log.Active = m.tx.Time

	scope := presence.Scope{Tx: m.tx, Path: r.log.Path(), KeepNames: m.outbox.Active()}
	if reported.GetSessions() == 0 {
		r.roster.Leave(scope, l.Edge())
		l.Leave(r.log.Name())
		return
	}
	r.roster.Set(scope, l.Edge(), reported)
	l.Join(r.log.Name())
}

// react applies an encoded rpc.React command.
func (m *membership) react(l *lanes.Lane, body []byte, res *rpc.Result, effects *Effects) protocol.Code {
	in := &rpc.React{}
	if m.tx.Level < rpc.LevelReactions || proto.Unmarshal(body, in) != nil || !reactions.Valid(in) {
		return protocol.BadCommand
	}
	effects.ReactCommands++

	res.Duplicate = !m.reactions.Advance(l.Edge(), in.Cumulative)
	if res.Duplicate {
		return protocol.OK
	}

	r := m.rooms.get(in.Room)
	if r == nil {
		return protocol.NotFound
	}
	m.rooms.touch(r)
	r.reactions = m.reactions.Add(r.reactions, in, r.policy.Policy)
	r.changed.reactions = true
	return protocol.OK
}
