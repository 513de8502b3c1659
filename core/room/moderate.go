package room

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// moderate applies a Moderate command of a lane or of the leader. top is the highest rank that this caller may use, and
// cut is one that it must know. A repeated command is harmless: a mute starts again, and everything else has no further
// effect.
func (s *Shard) moderate(body []byte, top rpc.Rank, cut uint64, res *rpc.Result) {
	m := &rpc.Moderate{}
	if proto.Unmarshal(body, m) != nil || !validName(m.Room, protocol.MaxRoomName) || !validName(m.Actor, protocol.MaxUser) ||
		len(m.Name) > protocol.MaxName || !s.mayUse(top, m.Rank) {
		res.Code = uint32(protocol.BadCommand)
		return
	}
	if m.Cut < cut {
		res.Code = uint32(protocol.Fenced)
		return
	}
	if r := s.rooms[m.Room]; r != nil {
		res.Epoch = r.epoch
	}
	code := protocol.Forbidden
	if m.Rank > uint32(rpc.Rank_MEMBER) || s.Level() >= rpc.LevelSettings && slices.Contains(actionsOfMembers, m.Action) {
		if mod := s.moderated[m.Room]; mod != nil {
			s.expire(mod)
		}
		if res.Sanction = s.banOfActor(m); res.Sanction != nil {
			code = protocol.Banned
		} else {
			code = s.moderation(m, res)
		}
	}
	if res.Code = uint32(code); code == protocol.OK && res.TimeMs == 0 {
		res.TimeMs = s.day.Of(s.time)
	}
}

// actionsOfMembers need no rank.
var actionsOfMembers = []string{rpc.ActionHold, protocol.Report, rpc.ActionRetractOwn}

// banOfActor returns the ban that keeps a moderator or an owner from moderating, or nil.
func (s *Shard) banOfActor(m *rpc.Moderate) *rpc.Sanction {
	if m.Rank > uint32(rpc.Rank_OWNER) || s.Level() < rpc.LevelBackEnd {
		return nil
	}
	actor := &rpc.PublishView{Room: []byte(m.Room), User: []byte(m.Actor), Rank: uint64(m.Rank)}
	if x, _ := s.sanctioned(s.moderated[m.Room], actor); Refusal(x) == protocol.Banned {
		return x
	}
	return nil
}

// mayUse reports whether a caller may act with a rank. The leader also passes on commands of back ends.
func (s *Shard) mayUse(top rpc.Rank, rank uint32) bool {
	return rank == uint32(top) || rank <= uint32(rpc.Rank_OWNER) || rank == uint32(rpc.Rank_BACK_END) && s.Level() >= rpc.LevelSettings
}

// newerActions need rpc.LevelSettings.
var newerActions = map[string]func(*Shard, *rpc.Moderate, *rpc.Result) protocol.Code{
	rpc.ActionConfigure:  (*Shard).configure,
	rpc.ActionHold:       (*Shard).holdMessage,
	rpc.ActionRetractOwn: (*Shard).retractOwn,
	rpc.ActionNote:       (*Shard).note,
	protocol.Report:      (*Shard).report,
	protocol.Approve:     (*Shard).decide,
	protocol.Deny:        (*Shard).decide,
}

// note appends a message about an item of a review queue to the moderation feed.
func (s *Shard) note(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	if !protocol.IsFeed(m.Room) || m.Rank != uint32(rpc.Rank_OPERATOR) {
		return protocol.BadArgument
	}
	return s.publishAs(m.Room, fmt.Sprintf("%s %d", m.Message.GetKind(), m.Item), m.Message, res)
}

func (s *Shard) moderation(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	if len(m.Reason) > protocol.MaxReason {
		return protocol.BadArgument
	}
	if act := newerActions[m.Action]; act != nil && s.Level() >= rpc.LevelSettings {
		if m.DeadlineMs != 0 && s.time > m.DeadlineMs {
			return protocol.Expired
		}
		return act(s, m, res)
	}
	if m.Action == rpc.ActionDeleteRoom && s.Level() >= rpc.LevelDeleteRoom {
		return deletion{s, m}.apply(res)
	}
	purges := s.purges(m)
	switch m.Action {
	case protocol.Retract:
		return s.retract(m, res)
	case protocol.Mute, protocol.Ban, protocol.Unmute, protocol.Unban, protocol.Purge:
		if m.Action == protocol.Purge && !purges || !validName(m.User, protocol.MaxUser) || m.DurationMs > uint64(protocol.MaxSanction.Milliseconds()) {
			return protocol.BadArgument
		}
	case rpc.ActionOut:
		if m.Rank != uint32(rpc.Rank_BACK_END) || !validName(m.User, protocol.MaxUser) || m.DurationMs == 0 || m.DurationMs > maxOut {
			return protocol.BadArgument
		}
	case protocol.Slow:
		if m.DurationMs > rpc.MaxSlowMode {
			return protocol.BadArgument
		}
	default:
		return protocol.BadArgument
	}
	if m.DeadlineMs != 0 && s.time > m.DeadlineMs {
		return protocol.Expired
	}
	switch m.Action {
	case protocol.Purge:
		return s.purge(m, res)
	case protocol.Mute, protocol.Ban:
		if purges {
			return s.banAndPurge(m, res)
		}
		return s.sanction(m)
	case protocol.Unmute, protocol.Unban:
		return s.lift(m)
	case rpc.ActionOut:
		return s.takeOut(m, res)
	}
	return s.slow(m)
}

// maxOut bounds how long a user who was taken out must stay out, in ms. A longer time would be a ban that nobody sees.
const maxOut = 60_000

// takeOut keeps a user out of a room for a moment, and reports whether the user is banned as well.
func (s *Shard) takeOut(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	r := s.rooms[m.Room]
	if r == nil {
		return protocol.NotFound
	}
	res.Duplicate = rpc.FindSanction(r.mod.current(), m.User, protocol.Ban) != nil
	if Refusal(s.patterns.sanctioned([]byte(m.Room), []byte(m.User), 0)) == protocol.Banned {
		res.Duplicate = true
	}
	return s.sanction(m)
}

// sanction mutes or bans a user. It replaces an earlier sanction of the same kind, unless a user with a higher rank
// has made that one.
func (s *Shard) sanction(m *rpc.Moderate) protocol.Code {
	x := &rpc.Sanction{User: m.User, Action: m.Action, Rank: m.Rank, Actor: m.Actor, Reason: m.Reason}
	if m.DurationMs != 0 {
		over := s.time + int64(m.DurationMs)
		if x.UntilMs = s.day.Of(over); x.UntilMs != over {
			x.OverMs = over
		}
	}
	mod := s.moderated[m.Room]
	switch before := rpc.FindSanction(mod.current(), m.User, m.Action); {
	case before == nil:
		if s.sanctions >= s.limits.allSanctions || mod.current().Len() >= s.maxSanctions() {
			return protocol.Overloaded
		}
	case rpc.Outranks(before.Rank, m.Rank):
		return protocol.Forbidden
	case proto.Equal(before, x), m.Actor == rpc.SpamActor && s.Level() >= rpc.LevelSettings: // a rule shortens no mute
		return protocol.OK
	}
	if mod = s.moderationOf(m.Room); mod == nil {
		return protocol.Overloaded
	}
	s.setModeration(mod, mod.now.With(x))
	s.storeSanction(m.Room, x)
	s.noteSanction(m.Room, x, true, m.Actor, m.Reason)
	s.record(m)
	return protocol.OK
}

// lift removes a sanction, if there is one.
func (s *Shard) lift(m *rpc.Moderate) protocol.Code {
	action := protocol.Mute
	if m.Action == protocol.Unban {
		action = protocol.Ban
	}
	mod := s.moderated[m.Room]
	x := rpc.FindSanction(mod.current(), m.User, action)
	if x == nil {
		return protocol.OK
	}
	if rpc.Outranks(x.Rank, m.Rank) {
		return protocol.Forbidden
	}
	s.setModeration(mod, mod.now.Without(x))
	s.batch.Delete(sanctionKey(m.Room, x))
	s.noteSanction(m.Room, x, false, m.Actor, m.Reason)
	s.record(m)
	return protocol.OK
}

// slow sets how long a user must wait between two messages. 0 restores the policy's value.
func (s *Shard) slow(m *rpc.Moderate) protocol.Code {
	if s.moderated[m.Room].slow() == uint32(m.DurationMs) {
		return protocol.OK
	}
	if !s.setSlow(m.Room, uint32(m.DurationMs)) {
		return protocol.Overloaded
	}
	if s.Level() >= rpc.LevelSettings { // it is one of the settings
		was := s.settingsOf(m.Room)
		s.storeSettings(m.Room, was, proto.CloneOf(was), m.Actor, []string{"slow_mode_ms"})
	}
	s.record(m)
	return protocol.OK
}

// setSlow stores the slow mode of a name. It returns false if the shard has MaxModerated.
func (s *Shard) setSlow(name string, ms uint32) bool {
	if s.moderated[name].slow() == ms {
		return true
	}
	mod := s.moderationOf(name)
	if mod == nil {
		return false
	}
	s.setModeration(mod, mod.now.WithSlowMode(ms))
	if ms == 0 {
		s.batch.Delete(slowKey(name))
	} else {
		s.put(slowKey(name), uvarint(uint64(ms)))
	}
	return true
}

// detail returns the audit log's text for a moderation, without the actor and the action.
func detail(m *rpc.Moderate) string {
	out := "room " + m.Room
	if m.Action == protocol.Retract {
		out += fmt.Sprintf(", message %d", m.Seq)
	}
	if m.User != "" {
		out += ", user " + m.User
	}
	switch m.Action {
	case protocol.Mute, protocol.Ban, protocol.Slow:
		if m.DurationMs > 0 {
			out += ", for " + (time.Duration(m.DurationMs) * time.Millisecond).String()
		}
	}
	out += ", as " + rankName(m.Rank)
	if m.Reason != "" {
		out += ": " + m.Reason
	}
	return out
}

func rankName(rank uint32) string {
	switch rpc.Rank(rank) {
	case rpc.Rank_MODERATOR:
		return "moderator"
	case rpc.Rank_OWNER:
		return "owner"
	case rpc.Rank_OPERATOR:
		return "operator"
	case rpc.Rank_BACK_END:
		return "back end"
	case rpc.Rank_MEMBER:
	}
	return "member"
}
