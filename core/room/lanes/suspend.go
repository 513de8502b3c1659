package lanes

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Suspend makes the lane refuse later publishes until the edge releases them, so that they cannot overtake one that was
// refused temporarily. key says which publishes: those to a room (rpc.HoldKey), or those of one user
// (rpc.UserInRoom) or one sender (rpc.SenderInRoom) in it.
func (t *Table) Suspend(l *Lane, key string) {
	if l.IsLeader() {
		return
	}

	if l.suspended == nil {
		l.suspended = make(map[string]struct{})
	}
	if _, ok := l.suspended[key]; ok {
		return
	}
	l.suspended[key] = struct{}{}
	t.tx.Put(append(keyspace.EdgeKey(keyspace.Suspended, l.edge), key...), nil)
}

// RoomSuspended reports whether a publish must wait, because an earlier one to its room was rejected temporarily.
func (l *Lane) RoomSuspended(p *rpc.PublishView) bool {
	if len(l.suspended) == 0 {
		return false
	}

	// A suspension stops publishes of the same or a lower priority. p.Overtakes is the priority that counts here: the lowest
	// among this publish and its sender's unanswered ones.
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

// SenderSuspended reports whether a publish follows one of the same sender that was rejected temporarily.
func (l *Lane) SenderSuspended(p *rpc.PublishView) bool {
	if len(l.suspended) == 0 || p.Sender == 0 {
		return false
	}
	_, suspended := l.suspended[rpc.SenderInRoom(string(p.Room), p.Sender)]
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
