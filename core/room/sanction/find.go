package sanction

import (
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Find returns the strongest sanction that forbids a publish, in the room itself or for a pattern, and for how
// long it still applies (in ms; 0: until it is lifted). state is the result of State for the room.
func (t *Table) Find(state *rpc.ModerationState, p *rpc.PublishView) (strongest *rpc.Sanction, remainingMS int64) {
	rank := uint32(rights.Immunity(rpc.Rank(p.Rank), p.UserIsService))
	strongest = Strongest(state, p.User, rank, t.tx.Time)

	// Drop a mute that does not apply now, or it would hide a pattern's mute that does.
	if t.exempt(strongest, p) {
		strongest = nil
	}

	// A pattern's sanction counts if the room has none, or if it is a ban and the room has only a mute.
	if Refusal(strongest) != protocol.Banned && len(t.patterns.byUser) > 0 {
		if ofPattern := t.patterns.sanctioned(p.Room, p.User, rank); strongest == nil || Refusal(ofPattern) == protocol.Banned {
			strongest = ofPattern
		}
	}

	switch {
	case t.exempt(strongest, p): // checked again, because strongest may now be the pattern's sanction
		return nil, 0
	case strongest.GetUntilMs() == 0: // there is no sanction, or it lasts until it is lifted
		return strongest, 0
	case strongest.Rooms != "":
		// A pattern's sanction ends by the wall clock (tx.WallTimeMS), not by this shard's own clock (tx.Time). It
		// applies until the control shard has removed it, so report at least 1 ms: 0 would mean that it has no end.
		return strongest, max(strongest.UntilMs-t.tx.WallTimeMS(), 1)
	}
	return strongest, strongest.End() - t.tx.Time
}

// exempt reports whether a publish is exempt from a sanction. Imported comments are exempt from timed mutes, because such
// a mute is about what the user writes now, and the comments were written earlier.
func (t *Table) exempt(sanction *rpc.Sanction, p *rpc.PublishView) bool {
	if Refusal(sanction) != protocol.Muted || sanction.GetUntilMs() == 0 || t.tx.Level < rpc.LevelImports {
		return false
	}
	place, _ := protocol.PlaceOf(p.Body)
	return len(place.ID) > 0 // only imported comments have an id
}

// OfActor returns the strongest sanction of the user who has sent a moderation command, or nil.
func (t *Table) OfActor(m *rpc.Moderate) *rpc.Sanction {
	service := m.ActorIsService && t.tx.Level >= rpc.LevelModeration
	strongest, _ := t.Find(t.State(m.Room), &rpc.PublishView{Room: []byte(m.Room), User: []byte(m.Actor), Rank: uint64(m.Rank), UserIsService: service})
	return strongest
}

// HasBan reports whether there is a ban of a user, in the room itself or for a pattern.
func (t *Table) HasBan(room, user string) bool {
	return rpc.FindSanction(t.State(room), user, protocol.Ban) != nil ||
		Refusal(t.patterns.sanctioned([]byte(room), []byte(user), 0)) == protocol.Banned
}

// Strongest returns the strongest sanction that applies to a user with a rank, or nil. m may be nil.
func Strongest[T string | []byte](m *rpc.ModerationState, user T, rank uint32, now int64) *rpc.Sanction {
	if m == nil {
		return nil
	}
	for _, action := range [...]string{protocol.Ban, rpc.ActionOut, protocol.Mute} {
		if s := rpc.FindSanction(m, user, action); applies(s, rank, now) {
			return s
		}
	}
	return nil
}

// applies reports whether a sanction applies to a user with a rank. s may be nil.
func applies(s *rpc.Sanction, rank uint32, now int64) bool {
	return rank < s.GetRank() && !HasEnded(s, now)
}

// HasEnded reports whether a sanction is over at a time of its shard.
func HasEnded(s *rpc.Sanction, now int64) bool { return s.End() != 0 && s.End() <= now }

// Refusal returns the code for a user under a sanction: Muted or Banned, or OK if the sanction is nil.
func Refusal(sanction *rpc.Sanction) protocol.Code {
	switch {
	case sanction == nil:
		return protocol.OK
	case sanction.Action == protocol.Mute:
		return protocol.Muted
	}
	return protocol.Banned // a kick (rpc.ActionOut) is enforced like a short ban
}
