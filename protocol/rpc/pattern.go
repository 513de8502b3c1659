package rpc

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/action"
)

// Limits of the sanctions of patterns. They apply to those of operators, and separately to those of back ends. Every edge
// and every shard has all of them. Applying a log entry depends on these values.
const (
	MaxPatternSanctions = 1_000
	// ShortBanReserve is how many more there may be from LevelBanReserve on. It is only for bans of at most MaxShortBan, so
	// that permanent bans cannot block the deletion of accounts.
	ShortBanReserve = 1_000
	MaxShortBan     = 24 * time.Hour
)

// IsShortBan reports whether a sanction is a ban that ends within MaxShortBan. nowMS is control's time.
func (s *Sanction) IsShortBan(nowMS int64) bool {
	return s.GetAction() == protocol.Ban && s.End() != 0 && s.End()-nowMS <= MaxShortBan.Milliseconds()
}

// IsPattern reports whether the room of a moderation is a pattern that covers many rooms.
// No room name has a star.
func IsPattern(room string) bool { return strings.Contains(room, "*") }

// CheckRoomPattern refuses a pattern that no room can match, because an action on it would succeed without an effect.
func CheckRoomPattern(pattern string) error {
	switch {
	case len(pattern) > MaxPattern:
		return fmt.Errorf("the pattern of rooms has %d bytes; the limit is %d", len(pattern), MaxPattern)
	case !CanMatchRoom(pattern):
		return fmt.Errorf("no room can match the pattern %q; use the characters of room names, and * for any of them", pattern)
	}
	return nil
}

// PatternsOverlap reports whether some name matches both patterns.
func PatternsOverlap(a, b string) bool {
	if !IsPattern(a) || !IsPattern(b) {
		return protocol.MatchPattern(a, b) || protocol.MatchPattern(b, a)
	}

	// The stars of each pattern can absorb the middle of the other, so only the ends must agree.
	prefixA, suffixA := literalEnds(a)
	prefixB, suffixB := literalEnds(b)
	prefixesAgree := strings.HasPrefix(prefixA, prefixB) || strings.HasPrefix(prefixB, prefixA)
	suffixesAgree := strings.HasSuffix(suffixA, suffixB) || strings.HasSuffix(suffixB, suffixA)
	return prefixesAgree && suffixesAgree
}

// literalEnds returns the texts before the first star and after the last one.
func literalEnds(pattern string) (prefix, suffix string) {
	parts := strings.Split(pattern, "*")
	return parts[0], parts[len(parts)-1]
}

// checkPatternSanction checks what is special about a moderation of a pattern.
func checkPatternSanction(m *Moderate) error {
	a, _ := ActionOf(m.GetAction())
	switch {
	case !a.Pattern:
		possible := action.List("and", func(a Action) bool { return a.Pattern })
		return fmt.Errorf("%.40q is not possible for all rooms of a pattern: only %s are; name one room", m.GetAction(), possible)
	case m.GetPurge():
		return fmt.Errorf("a %s in all rooms of a pattern cannot be combined with purge; purge as a second command", a.Plain())
	case len(m.GetRoom()) > MaxPattern:
		return fmt.Errorf("a pattern must have at most %d bytes", MaxPattern)
	case !utf8.ValidString(m.GetRoom()):
		return errors.New("a pattern must be valid UTF-8")
	}
	return nil
}

// CompareSanctions sorts the sanctions of patterns by user, then action, then pattern.
func CompareSanctions(a, b *Sanction) int {
	return cmp.Or(cmp.Compare(a.GetUser(), b.GetUser()), cmp.Compare(a.GetAction(), b.GetAction()), cmp.Compare(a.GetRooms(), b.GetRooms()))
}

// Covering returns the sanction of a pattern that applies to a user in a room, or nil. If
// there are several, it returns the one that ends last.
func (p *PatternSanctions) Covering(room, user, action string) (found *Sanction) {
	list := p.GetSanctions()
	i, _ := slices.BinarySearchFunc(list, user, func(s *Sanction, user string) int { return cmp.Compare(s.GetUser(), user) })
	for ; i < len(list) && list[i].GetUser() == user; i++ {
		s := list[i]
		if s.GetAction() == action && protocol.MatchPattern(s.GetRooms(), room) && (found == nil || endsLater(s, found)) {
			found = s
		}
	}
	return found
}

// InForce returns the sanction with an action that applies to a user in a room, or nil.
func (p *PatternSanctions) InForce(room, user, action string, own *ModerationState) *Sanction {
	return Prevailing(FindSanction(own, user, action), p.Covering(room, user, action))
}

// Prevailing chooses between a room's own sanction and that of a pattern, by the same rule as the method In. Either may be nil.
func Prevailing(own, ofPattern *Sanction) *Sanction {
	if ofPattern == nil || own != nil && replaces(own, ofPattern) {
		return own
	}
	return ofPattern
}

// replaces reports whether s takes precedence over an earlier sanction with the same user and action.
// It does if it lasts longer and was given with at least the same rank.
func replaces(s, earlier *Sanction) bool {
	return !Outranks(earlier.GetRank(), s.GetRank()) && endsLater(s, earlier)
}

// endsLater reports whether a ends after b. An UntilMs of 0 means that a sanction never ends.
func endsLater(a, b *Sanction) bool {
	endOfA, endOfB := a.GetUntilMs(), b.GetUntilMs()
	if a.GetRooms() != "" && b.GetRooms() != "" {
		// Both end by control's time, which stays comparable after an outage that was not counted.
		endOfA, endOfB = a.End(), b.End()
	}
	return endOfB != 0 && (endOfA == 0 || endOfA > endOfB)
}

// In returns a room's moderation together with the sanctions of patterns that cover the
// room. If there are none, it returns the room's own moderation. A user has at most one
// sanction of each kind in the result.
func (p *PatternSanctions) In(room string, own *Moderation) *Moderation {
	var all []*Sanction
	for _, s := range p.GetSanctions() {
		if protocol.MatchPattern(s.GetRooms(), room) {
			all = append(all, s)
		}
	}
	if all == nil {
		return own
	}

	all = append(all, own.GetSanctions()...)
	slices.SortStableFunc(all, compareKeys)
	out := &Moderation{SlowModeMs: own.GetSlowModeMs()}
	for _, s := range all {
		last := len(out.Sanctions) - 1
		switch {
		case last < 0 || out.Sanctions[last].GetUser() != s.GetUser() || out.Sanctions[last].GetAction() != s.GetAction():
			out.Sanctions = append(out.Sanctions, s)
		case replaces(s, out.Sanctions[last]):
			out.Sanctions[last] = s
		}
	}
	return out
}
