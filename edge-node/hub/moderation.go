package hub

import (
	"cmp"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Sanction returns the mute or ban, depending on action, that applies to a user of this rank, or nil. It includes
// sanctions that cover a pattern of rooms. The edge uses it to refuse messages early, but core has the final decision.
// It does not check the end time, because this edge's clock may differ from the shard's: core removes expired
// sanctions.
func (r *Room) Sanction(action, user string, rank rpc.Rank) *rpc.Sanction {
	return r.sanctionIn(r.moderation.Load(), action, user, rank)
}

// bans reports whether a reader is banned, by a version of the room's own sanctions or by a pattern.
func (r *Room) bans(own *rpc.ModerationState, who reader) bool {
	return r.sanctionIn(own, protocol.Ban, who.GetUser(), rpc.Rank(who.GetRank())) != nil
}

// sanctionIn is Sanction for a version of the room's own sanctions.
func (r *Room) sanctionIn(own *rpc.ModerationState, action, user string, rank rpc.Rank) *rpc.Sanction {
	if s := r.inForce(user, action, own, r.hub.sanctions.Load()); appliesTo(s, rank) {
		return s
	}

	// A kick (rpc.ActionOut) is enforced like a short ban.
	if action != protocol.Ban {
		return nil
	}
	if s := rpc.FindSanction(own, user, rpc.ActionOut); appliesTo(s, rank) {
		return r.hub.core.WithCurrentEnd(r.name, s)
	}
	return nil
}

// inForce returns the sanction that prevails for a user, with its current end, or nil.
func (r *Room) inForce(user, action string, own *rpc.ModerationState, patterns *rpc.PatternSanctions) *rpc.Sanction {
	ofRoom := rpc.FindSanction(own, user, action)
	ofPattern := patterns.Covering(r.name, user, action)
	if ofRoom == nil && ofPattern == nil {
		return nil
	}

	core := r.hub.core
	return rpc.Prevailing(core.WithCurrentEnd(r.name, ofRoom), core.WithCurrentEnd(r.name, ofPattern))
}

// actionOf returns a sanction's action for clients. They see a kick as a short ban.
func actionOf(s *rpc.Sanction) string {
	if s.GetAction() == rpc.ActionOut {
		return protocol.Ban
	}
	return s.GetAction()
}

// RankOf returns the lowest rank among a user's connections in the room. Without any, it returns Rank_MEMBER and
// false.
func (r *Room) RankOf(user string) (_ rpc.Rank, present bool) {
	list := r.matching(func(m *Member) bool { return m.user == user })
	if len(list) == 0 {
		return rpc.Rank_MEMBER, false
	}
	return slices.MinFunc(list, func(a, b *Member) int { return cmp.Compare(a.Rank(), b.Rank()) }).Rank(), true
}

// appliesTo reports whether the issuer of a sanction outranks users of this rank. s may be nil.
func appliesTo(s *rpc.Sanction, rank rpc.Rank) bool { return uint32(rank) < s.GetRank() }

// minSanctionWait is the shortest wait that a refusal names. Core removes a sanction a moment
// after its end, and this edge's clock may be ahead.
const minSanctionWait = 250 * time.Millisecond

// Refusal returns the error for a user under a sanction. It depends on the sanction's
// action.
func Refusal(room string, s *rpc.Sanction) *protocol.Error {
	code, message := protocol.Muted, "you are muted in this room"
	switch s.GetAction() {
	case protocol.Ban:
		code, message = protocol.Banned, "you are banned from this room"
	case rpc.ActionOut:
		code, message = protocol.Banned, "the application has kicked you from this room"
	}

	var wait time.Duration
	if s.GetUntilMs() != 0 {
		message += " until " + time.UnixMilli(s.GetUntilMs()).UTC().Format(time.RFC3339)
		wait = max(time.Until(time.UnixMilli(s.GetUntilMs())), minSanctionWait)
	}
	if s.GetReason() != "" {
		message += ": " + s.GetReason()
	}

	return &protocol.Error{Code: code, Message: message, RetryAfter: wait.Milliseconds(), Sanction: WireSanction(room, s)}
}

// barred returns the error for a banned member that wants to join, or nil.
func barred(m *Member) *protocol.Error {
	if s := m.room.Sanction(protocol.Ban, m.user, m.Rank()); s != nil {
		return Refusal(m.room.name, s)
	}
	return nil
}

// WireSanction converts a sanction to the frame that its user gets.
func WireSanction(room string, s *rpc.Sanction) *wire.Sanction {
	notice := &wire.Sanction{Room: room, Action: actionOf(s), UntilMs: s.GetUntilMs(), Reason: s.GetReason()}
	if byRights(s) || s.GetAction() == rpc.ActionOut {
		notice.Code = uint32(protocol.Forbidden)
	}
	return notice
}

// matching returns the members that match.
func (r *Room) matching(match func(*Member) bool) (list []*Member) {
	r.mu.Lock()
	groups := r.groups
	r.mu.Unlock()

	for _, group := range groups {
		group.mu.Lock()
		for _, m := range group.members {
			if match(m) {
				list = append(list, m)
			}
		}
		group.mu.Unlock()
	}
	return list
}
