package rpc

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/action"
)

// An Action is a row of the table of moderation actions.
type Action = action.Action

// ActionOf returns the action with a name, and whether it exists.
func ActionOf(name string) (Action, bool) { return action.Lookup(name) }

// Actions are the moderation actions that operators request by name.
var Actions = action.Names(Action.FromOperator)

// NeedsLeader reports whether edges send an action with the call ModerateRoom, and not on a lane.
func NeedsLeader(name string) bool {
	a, _ := ActionOf(name)
	return a.NeedsLeader
}

// ActionOut takes a user out of a room. It is stored and enforced like a short ban, because every edge has to hear of
// it. But it is no sanction: it is not listed, causes no event, and leaves bans as they are.
const ActionOut = "out"

// Outranks reports whether a decision of rank a must not be changed by rank b. Operators are
// above back ends, although their number is lower.
func Outranks(a, b uint32) bool {
	operator := uint32(Rank_OPERATOR)
	return b != operator && (a == operator || a > b)
}

// CheckModerate checks a moderation command. A room may still refuse a valid command.
func CheckModerate(m *Moderate) error {
	if IsPattern(m.GetRoom()) {
		if err := checkPatternSanction(m); err != nil {
			return err
		}
	} else if _, err := protocol.CanonicalRoom(m.GetRoom()); err != nil {
		return errors.New(message(err))
	}

	a, _ := ActionOf(m.GetAction())
	switch {
	case !a.FromOperator() && a.Target != action.Settings:
		return fmt.Errorf("action %.40q: use one of %v", m.GetAction(), Actions)
	case len(m.GetReason()) > protocol.MaxReason:
		return fmt.Errorf("the reason has %d bytes; the limit is %d", len(m.GetReason()), protocol.MaxReason)
	case !utf8.ValidString(m.GetReason()):
		return errors.New("the reason must be valid UTF-8")
	case m.GetPurge() && !a.PurgeOption:
		return action.ErrPurgeOption
	case a.Name == protocol.Clear && protocol.IsFeed(m.GetRoom()):
		return errors.New("a moderation feed cannot be cleared; give the name of the room")
	case restrictsFeed(a, m):
		return errors.New("a mute, a ban or slow mode in a moderation feed would stop nobody, and only hide their messages from moderators; give the name of the room")
	}

	switch a.Target {
	case action.Message:
		if m.GetSeq() == 0 || m.GetSeq() > protocol.MaxSeq {
			return fmt.Errorf("%s needs the seq of a message", a.Name)
		}
	case action.Item:
		if m.GetItem() == 0 {
			return fmt.Errorf("%s needs the id of an item of the review queue", m.GetAction())
		}
	case action.Settings:
		if err := protocol.CheckConfigure(m.GetConfigure()); err != nil {
			return errors.New(message(err))
		}
		for _, name := range m.GetLocks().GetSettings() {
			if !slices.Contains(protocol.SettingNames(), name) {
				return fmt.Errorf("there is no setting %.40q to lock; use some of %s", name, strings.Join(protocol.SettingNames(), ", "))
			}
		}
	case action.Room:
		if a.Duration == action.SlowMode && m.GetDurationMs() > MaxSlowMode {
			return fmt.Errorf("slow mode of %d ms is too long; the limit is %d (a day)", m.GetDurationMs(), int64(MaxSlowMode))
		}
	case action.User:
		if err := protocol.CheckUser(m.GetUser()); err != nil {
			return fmt.Errorf("user %.80q: %s", m.GetUser(), message(err))
		}
		if m.GetDurationMs() > uint64(protocol.MaxSanction.Milliseconds()) {
			return fmt.Errorf("%d ms is more than ten years: leave out the duration for a sanction that lasts until it is lifted", m.GetDurationMs())
		}
	}
	return nil
}

// restrictsFeed reports whether a command gives a sanction or sets slow mode in a moderation feed. Lifting them is allowed,
// because earlier releases have stored them. So are patterns, because control checks those when it applies its log.
func restrictsFeed(a Action, m *Moderate) bool {
	restricts := a.Duration == action.Sanction || a.Duration == action.SlowMode && m.GetDurationMs() != 0
	return restricts && protocol.IsFeed(m.GetRoom()) && !IsPattern(m.GetRoom())
}

// Purges reports whether a moderation retracts everything that its user has written.
// That needs LevelPurge.
func Purges(m *Moderate) bool { return m.GetPurge() || m.GetAction() == protocol.Purge }

// SanctionEnd returns when the mute or ban ends that is in force after a command, in Unix milliseconds; 0: when it is
// lifted. kept reports whether that is an earlier, longer one.
func SanctionEnd(m *Moderate, res *Result) (untilMS int64, kept bool) {
	if longer := res.GetSanction(); longer != nil {
		return longer.GetUntilMs(), true
	}
	if a, _ := ActionOf(m.GetAction()); a.Duration != action.Sanction || m.GetDurationMs() == 0 {
		return 0, false
	}
	return res.GetTimeMs() + int64(m.GetDurationMs()), false
}

// FeedPurge returns the command that repeats a purge in the room's moderation feed, which has copies of texts and may be
// in another shard. code is the result in the room. It returns nil if there is nothing to repeat.
func FeedPurge(m *Moderate, code protocol.Code) *Moderate {
	refused := code != protocol.OK && code != protocol.NotFound
	if !Purges(m) || m.GetErasure() || protocol.IsFeed(m.GetRoom()) || refused { // an erasure searches the feeds itself
		return nil
	}

	return &Moderate{
		Room:        protocol.FeedRoom(m.GetRoom()),
		Action:      protocol.Purge,
		User:        m.GetUser(),
		Actor:       m.GetActor(),
		Rank:        m.GetRank(),
		Application: m.GetApplication(),
		FollowsRoom: code == protocol.OK, // if the room does not exist, the feed's purge is audited instead
	}
}

// PurgeResult combines the results of a purge in a room and of its FeedPurge.
func PurgeResult(room, feed *Result) *Result {
	switch code := protocol.Code(feed.GetCode()); {
	case code == protocol.OK && room.GetCode() == uint32(protocol.NotFound):
		// The room does not exist, because the filter has stopped all messages to it. Only the feed has them.
		return &Result{TimeMs: feed.GetTimeMs()}
	case code == protocol.OK || code == protocol.NotFound:
		return room
	}
	return &Result{
		Code: uint32(protocol.Unavailable), RetryAfterMs: 1000,
		Detail: "the command was carried out in the room, but its moderation feed may still have the user's texts; repeat the command",
	}
}

// CopiedSeq returns the seq of the message that the leader must read and copy into a command, such as a
// reported or a pinned message. It returns 0 if there is none.
func CopiedSeq(m *Moderate) uint64 {
	if a, _ := ActionOf(m.GetAction()); a.NeedsLeader && a.Target == action.Message {
		return m.GetSeq()
	}
	return m.GetConfigure().GetSet().GetPinned().GetSeq()
}

// message returns the text of an error without its code.
func message(err error) string {
	if fault, ok := errors.AsType[*protocol.Error](err); ok {
		return fault.Message
	}
	return err.Error()
}
