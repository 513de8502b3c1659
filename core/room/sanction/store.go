package sanction

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// sanctionKey returns the key of a sanction. After the kind byte come the length of the room's name, the name, the first
// letter of the action, and the user.
func sanctionKey(name string, sanction *rpc.Sanction) []byte {
	k := append([]byte{keyspace.Sanction, byte(len(name))}, name...)
	return append(append(k, sanction.Action[0]), sanction.User...)
}

func (t *Table) storeSanction(name string, sanction *rpc.Sanction) {
	v := binary.AppendUvarint(keyspace.Uvarints(uint64(sanction.UntilMs)), uint64(sanction.Rank))
	v = keyspace.AppendText(keyspace.AppendText(v, sanction.Actor), sanction.Reason)
	if sanction.OverMs != 0 || sanction.Name != "" { // never at level 1
		v = binary.AppendUvarint(v, uint64(sanction.OverMs))
	}
	if sanction.Name != "" {
		v = keyspace.AppendText(v, sanction.Name)
		v = binary.AppendUvarint(v, uint64(sanction.NamedMs))
	}
	t.tx.Put(sanctionKey(name, sanction), v)
}

func slowKey(name string) []byte { return append([]byte{keyspace.Slow}, name...) }

// loadModeration returns the moderation of a name, and creates it if necessary. It ignores NameLimit, because everything
// that is stored must be loaded.
func (t *Table) loadModeration(name string) *moderation {
	if m := t.byName[name]; m != nil {
		return m
	}
	return t.makeModeration(name)
}

// Decode reads a stored sanction, and reports whether it is valid. The key lacks its first byte.
// For a ban of the user "ann" in the room "live", it is "\x04live" + "b" + "ann".
func Decode(key, content []byte) (room string, sanction *rpc.Sanction, ok bool) {
	if len(key) < 1 || len(key) < 1+int(key[0])+2 {
		return "", nil, false
	}
	roomEnd := 1 + int(key[0])

	f := keyspace.Fields{Rest: content}
	sanction = &rpc.Sanction{
		User:    string(key[roomEnd+1:]),
		UntilMs: int64(f.Uvarint()),
		Rank:    uint32(f.Uvarint()),
		Actor:   f.Text(),
		Reason:  f.Text(),
	}
	sanction.OverMs = int64(f.Optional())
	if len(f.Rest) > 0 {
		sanction.Name = f.Text()
		sanction.NamedMs = int64(f.Optional())
	}

	switch key[roomEnd] {
	case protocol.Mute[0]:
		sanction.Action = protocol.Mute
	case protocol.Ban[0]:
		sanction.Action = protocol.Ban
	case rpc.ActionOut[0]:
		sanction.Action = rpc.ActionOut
	default:
		return "", nil, false
	}
	return string(key[1:roomEnd]), sanction, !f.Bad
}

// Load loads a stored sanction, and reports whether it is valid.
func (t *Table) Load(key, content []byte) bool {
	room, sanction, ok := Decode(key, content)
	if !ok {
		return false
	}

	m := t.loadModeration(room)
	if rpc.FindSanction(m.state, sanction.User, sanction.Action) != nil {
		return false
	}
	m.state = m.state.With(sanction)
	t.count++
	return true
}

// LoadSlowMode loads the stored slow mode of a room, and reports whether it is valid.
func (t *Table) LoadSlowMode(room, content []byte) bool {
	f := keyspace.Fields{Rest: content}
	m := t.loadModeration(string(room))
	m.state = m.state.WithSlowMode(uint32(f.Uvarint()))
	return !f.Bad && m.slow() != 0
}

// EndLoad is called after everything is loaded. It visits all states, in any order.
func (t *Table) EndLoad(visit func(room string, state *rpc.ModerationState)) {
	for name, m := range t.byName {
		t.schedule(m)
		visit(name, m.state)
	}
}

// StoreShortened stores all timed sanctions with an earlier end. It is for a restore, which does not use the table afterwards.
func (t *Table) StoreShortened(byMS int64) {
	for name, m := range t.byName {
		for _, sanction := range m.state.Since(nil, nil) {
			if sanction.End() == 0 {
				continue
			}

			shortened := proto.CloneOf(sanction)
			if t.tx.Level >= rpc.LevelDay {
				shortened.OverMs = sanction.End() - byMS
			} else {
				shortened.UntilMs -= byMS // level 1 cannot store OverMs
			}
			t.storeSanction(name, shortened)
		}
	}
}
