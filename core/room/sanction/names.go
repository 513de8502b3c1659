package sanction

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
)

// nameOf returns the display name to keep with the sanction that a command gives, and since when it is kept. Moderators look
// for people by name, and a purge has usually removed it from the history.
func (t *Table) nameOf(m *rpc.Moderate) (name string, namedMS int64) {
	if t.tx.Level < addition.LevelSanctionNames || len(m.UserName) > protocol.MaxName {
		return "", 0
	}

	previous := rpc.FindSanction(t.State(m.Room), m.User, m.Action)
	if m.UserName == "" || m.UserName == previous.GetName() {
		return previous.GetName(), previous.GetNamedMs()
	}
	return m.UserName, t.tx.WallTimeMS()
}

// HasName reports whether a sanction in a room of the pattern has a display name of the user that the current erasure covers.
func (t *Table) HasName(user, pattern string) bool { return len(t.roomsWithName(user, pattern)) > 0 }

// EraseName removes the user's display name from the sanctions in the rooms of a pattern. They stay in force.
func (t *Table) EraseName(user, pattern string) {
	for _, room := range t.roomsWithName(user, pattern) {
		mod := t.byName[room]
		for _, named := range t.namedSanctions(mod.state, user) {
			erased := proto.CloneOf(named)
			erased.Name = ""
			erased.NamedMs = 0
			t.setModeration(mod, mod.state.With(erased))
			t.storeSanction(room, erased)
		}
	}
}

// roomsWithName returns the rooms sorted, so that all replicas write in the same order.
func (t *Table) roomsWithName(user, pattern string) (rooms []string) {
	if t.tx.Level < addition.LevelSanctionNames {
		return nil
	}

	for room, mod := range t.byName {
		if len(t.namedSanctions(mod.state, user)) > 0 && protocol.MatchPattern(pattern, room) {
			rooms = append(rooms, room)
		}
	}
	slices.Sort(rooms)
	return rooms
}

// namedSanctions returns the user's sanctions with a name that the current erasure covers.
func (t *Table) namedSanctions(state *rpc.ModerationState, user string) (named []*rpc.Sanction) {
	for _, action := range [...]string{protocol.Ban, protocol.Mute} {
		sanction := rpc.FindSanction(state, user, action)
		if sanction.GetName() != "" && t.tx.Erases(sanction.NamedMs) {
			named = append(named, sanction)
		}
	}
	return named
}
