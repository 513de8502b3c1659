package client

import (
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A viewer is the user to whom a room's messages were delivered. It decides whether another user may keep them
// (docs/reference/protocol.md, section 9.2).
type viewer struct {
	user       string // empty before the first join
	privileged bool   // it may have seen more than any read-only user
	hadHistory bool
}

// enter is called with the outcome of a join. It reports whether the application must discard the messages so far.
func (v *viewer) enter(s RoomState) (reset bool) {
	if v.user == "" || v.user == s.User {
		return false
	}

	losesHistory := v.hadHistory && !s.Can.History
	if s.Joined && !v.privileged && isReadOnly(s) && !losesHistory {
		return false
	}
	*v = viewer{}
	return true
}

func (v *viewer) sawState(s RoomState) {
	if !s.Joined {
		return
	}
	v.user = s.User
	v.privileged = v.privileged || !isReadOnly(s)
	v.hadHistory = v.hadHistory || s.Can.History
}

// sawMessages looks for the user's own messages. They may be shadowed, and the user is not told.
func (v *viewer) sawMessages(messages []*wire.Message) {
	v.privileged = v.privileged || slices.ContainsFunc(messages, func(m *wire.Message) bool { return m.GetSender() == v.user })
}

// isReadOnly reports whether the user is a member without the right to publish. A moderator's mute does not count,
// because it is meant for one user.
func isReadOnly(s RoomState) bool {
	if s.Role == protocol.RoleMuted {
		return s.Sanction.ByRights // moderators never have such a mute
	}
	return s.Role == protocol.RoleMember && !s.Can.Publish
}
