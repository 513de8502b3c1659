package hub

import (
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Moderation returns the room's sanctions and slow mode, as far as this edge knows them;
// nil if there are none. Core decides whether a message is accepted. The edge uses this
// to refuse messages early.
func (r *Room) Moderation() *rpc.Moderation { return r.moderation.Load() }

// Sanction finds a user's current sanction with this action (protocol.Mute or
// protocol.Ban) that applies to the rank; nil if there is none. Sanctions end when core
// removes them, because this edge's clock may differ from the shard's.
func Sanction(m *rpc.Moderation, action, user string, rank rpc.Rank) *rpc.Sanction {
	list := m.GetSanctions()
	i, found := slices.BinarySearchFunc(list, user, func(s *rpc.Sanction, user string) int { return strings.Compare(s.GetUser(), user) })
	for ; found && i < len(list) && list[i].GetUser() == user; i++ {
		if s := list[i]; actionOf(s) == action && appliesTo(s, rank) {
			return s
		}
	}
	return nil
}

// actionOf returns a sanction's action for clients. To them, being taken out is a short ban.
func actionOf(s *rpc.Sanction) string {
	if s.GetAction() == rpc.ActionOut {
		return protocol.Ban
	}
	return s.GetAction()
}

// Immune reports whether a user is in the room, and a sanction with this rank would apply
// to none of its connections.
func (r *Room) Immune(user string, rank rpc.Rank) bool {
	list := r.matching(func(m *Member) bool { return m.user == user })
	return len(list) > 0 && !slices.ContainsFunc(list, func(m *Member) bool { return m.Rank() < rank })
}

// appliesTo reports whether a sanction applies to users of this rank.
func appliesTo(s *rpc.Sanction, rank rpc.Rank) bool { return uint32(rank) < s.GetRank() }

// minSanctionWait is the shortest wait that a refusal names. Core removes a sanction a moment
// after its end, and this edge's clock may be ahead.
const minSanctionWait = 250 * time.Millisecond

// Refusal returns the error for a user under a sanction. It depends on the sanction's
// action.
func Refusal(room string, s *rpc.Sanction) *protocol.Error {
	var wait time.Duration
	code, what := protocol.Muted, "you are muted in this room"
	switch s.GetAction() {
	case protocol.Ban:
		code, what = protocol.Banned, "you are banned from this room"
	case rpc.ActionOut:
		code, what = protocol.Banned, "the application has taken you out of this room"
	}
	if s.GetUntilMs() != 0 {
		what += " until " + time.UnixMilli(s.GetUntilMs()).UTC().Format(time.RFC3339)
		wait = max(time.Until(time.UnixMilli(s.GetUntilMs())), minSanctionWait)
	}
	if s.GetReason() != "" {
		what += ": " + s.GetReason()
	}
	return &protocol.Error{Code: code, Message: what, RetryAfter: wait.Milliseconds(), Sanction: WireSanction(room, s)}
}

// barred returns the error for a banned member that wants to join, or nil.
func barred(m *Member, is *rpc.Moderation) *protocol.Error {
	if s := Sanction(is, protocol.Ban, m.user, m.Rank()); s != nil {
		return Refusal(m.room.name, s)
	}
	return nil
}

// WireSanction converts a sanction to the frame that its user gets.
func WireSanction(room string, s *rpc.Sanction) *wire.Sanction {
	told := &wire.Sanction{Room: room, Action: actionOf(s), UntilMs: s.GetUntilMs(), Reason: s.GetReason()}
	if s == MuteByRole || s.GetAction() == rpc.ActionOut {
		told.Code = uint32(protocol.Forbidden)
	}
	return told
}

// A change is a sanction that was given, changed or lifted; action says which.
type change struct {
	sanction *rpc.Sanction
	action   string
}

// changes returns the differences between two moderation states of a room, by user.
func changes(was, is *rpc.Moderation) map[string][]change {
	type key struct{ user, action string }
	before := make(map[key]*rpc.Sanction, len(was.GetSanctions()))
	for _, s := range was.GetSanctions() {
		before[key{s.GetUser(), s.GetAction()}] = s
	}
	out := make(map[string][]change)
	for _, s := range is.GetSanctions() {
		k := key{s.GetUser(), s.GetAction()}
		old := before[k]
		delete(before, k)
		if old == nil || old.GetUntilMs() != s.GetUntilMs() || old.GetReason() != s.GetReason() || old.GetRank() != s.GetRank() {
			out[k.user] = append(out[k.user], change{s, k.action})
		}
	}
	for k, s := range before {
		out[k.user] = append(out[k.user], change{s, "un" + k.action})
	}
	return out
}

// sanction notifies the members that are affected by a change.
func (r *Room) sanction(was, is *rpc.Moderation) {
	if was == is {
		return
	}
	byUser := changes(was, is)
	if len(byUser) == 0 {
		return
	}
	for _, m := range r.matching(func(m *Member) bool { return byUser[m.user] != nil }) {
		for _, c := range byUser[m.user] {
			if appliesTo(c.sanction, m.Rank()) && c.sanction.GetAction() != rpc.ActionOut {
				r.hub.met.sanctions.WithLabelValues(c.action).Inc()
			}
		}
		m.owner.RefreshRights(m)
	}
	if feed := r.hub.Room(protocol.FeedRoom(r.name)); feed != nil { // a ban applies there too
		feed.refreshRights(func(m *Member) bool { return byUser[m.user] != nil })
	}
}

// matching returns the members that match.
func (r *Room) matching(match func(*Member) bool) (list []*Member) {
	r.mu.Lock()
	groups := r.groups
	r.mu.Unlock()
	for _, s := range groups {
		s.mu.Lock()
		for _, m := range s.members {
			if match(m) {
				list = append(list, m)
			}
		}
		s.mu.Unlock()
	}
	return list
}
