package lanes

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Suspend makes the lane refuse later publishes to a room until the room is released. This keeps the order of the edge's
// messages. room is the result of rpc.HoldKey or rpc.UserInRoom.
func (t *Table) Suspend(l *Lane, room string) {
	if l.IsLeader() {
		return
	}

	if l.suspended == nil {
		l.suspended = make(map[string]struct{})
	}
	if _, ok := l.suspended[room]; ok {
		return
	}
	l.suspended[room] = struct{}{}
	t.tx.Put(append(keyspace.EdgeKey(keyspace.Suspended, l.edge), room...), nil)
}

// RoomSuspended reports whether a publish must wait, because an earlier one to its room was rejected temporarily.
func (l *Lane) RoomSuspended(p *rpc.PublishView) bool {
	if len(l.suspended) == 0 {
		return false
	}

	for priority := rpc.Priority(p.Overtakes); priority <= rpc.PriorityReserved; priority++ {
		if _, suspended := l.suspended[rpc.HoldKey(string(p.Room), priority)]; suspended {
			return true
		}
	}
	return false
}

func (t *Table) releaseAll(l *Lane) {
	if len(l.suspended) > 0 {
		l.suspended = nil
		lo := keyspace.EdgeKey(keyspace.Suspended, l.edge)
		t.tx.Batch.DeleteRange(lo, machine.PrefixEnd(lo))
	}
}

// UserSuspended reports whether a publish follows one of the same user that slow mode has rejected.
func (l *Lane) UserSuspended(p *rpc.PublishView) bool {
	if len(l.suspended) == 0 {
		return false
	}
	_, suspended := l.suspended[rpc.UserInRoom(string(p.Room), string(p.User))]
	return suspended
}

// Release applies an encoded rpc.Release command, which undoes Suspend.
func (t *Table) Release(l *Lane, body []byte) protocol.Code {
	in := &rpc.Release{}
	if proto.Unmarshal(body, in) != nil {
		return protocol.BadCommand
	}

	for _, room := range in.Rooms {
		if _, ok := l.suspended[room]; ok {
			delete(l.suspended, room)
			t.tx.Batch.Delete(append(keyspace.EdgeKey(keyspace.Suspended, l.edge), room...))
		}
	}
	return protocol.OK
}
