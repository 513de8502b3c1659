package control

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The sanctions of one room belong to the room's shard. Those of a pattern cover rooms of many shards, and rooms that do
// not exist yet. So they are here, and the leaders of the shards copy them into their logs, as they do with policies.

// moderate gives or lifts a sanction for all rooms of a pattern.
func (c *Control) moderate(actor string, m *rpc.Moderate, res *rpc.ControlResult) *protocol.Error {
	if !rpc.IsPattern(m.GetRoom()) {
		return protocol.Errorf(protocol.BadArgument, "%.200q is no pattern of rooms: it has no *", m.GetRoom())
	}
	if err := rpc.CheckModerate(m); err != nil {
		return protocol.Errorf(protocol.BadArgument, "%v", err)
	}

	if err := rpc.ActionFeature(m.Action).Require(c.Level()); err != nil {
		return err
	}

	m, kept := c.PlainModeration(m)
	if m != nil {
		if err := c.changeSanction(actor, m, res); err != nil {
			return err
		}
	}
	res.Kept = kept
	return nil
}

// PlainModeration translates an action that keeps a longer sanction into a plain mute or ban, and returns other commands
// as they are. kept is the longer sanction, if there is one. plain is nil if there is nothing to change.
func (c *Control) PlainModeration(m *rpc.Moderate) (plain *rpc.Moderate, kept *rpc.Sanction) {
	action, _ := rpc.ActionOf(m.Action)
	if action.VariantOf == "" {
		return m, nil
	}
	plain = proto.CloneOf(m)
	plain.Action = action.VariantOf

	list := c.sanctions.GetSanctions()
	i, found := slices.BinarySearchFunc(list, &rpc.Sanction{User: m.User, Action: plain.Action, Rooms: m.Room}, rpc.CompareSanctions)
	if !found || m.DurationMs == 0 {
		return plain, nil
	}
	earlier := list[i]
	if end := earlier.End(); end != 0 && end <= c.time+int64(m.DurationMs) {
		return plain, nil
	}

	kept = earlier.WithCurrentEnd(c.WallTimeMS() - c.time)
	if !rpc.Outranks(c.rankOf(m), earlier.Rank) {
		return nil, kept
	}

	// Give it again with the caller's rank. Otherwise a lower rank could lift it before the shorter one would have ended.
	plain.Reason = earlier.Reason
	plain.DurationMs = uint64(max(earlier.End()-c.time, 0))
	return plain, kept
}

// rankOf returns the rank of the sanction that a command gives.
func (c *Control) rankOf(m *rpc.Moderate) uint32 {
	if m.Rank == uint32(rpc.Rank_BACK_END) && c.Level() >= rpc.LevelModeration {
		return m.Rank
	}
	return uint32(rpc.Rank_OPERATOR)
}

// changeSanction applies a valid mute, ban, unmute or unban.
func (c *Control) changeSanction(actor string, m *rpc.Moderate, res *rpc.ControlResult) *protocol.Error {
	sanction := &rpc.Sanction{User: m.User, Action: m.Action, Rank: c.rankOf(m), Actor: m.Actor, Reason: m.Reason, Rooms: m.Room}
	backEnd := sanction.Rank == uint32(rpc.Rank_BACK_END)
	lift := m.Action == protocol.Unmute || m.Action == protocol.Unban
	if lift {
		sanction.Action = m.Action[len("un"):]
	}
	if !lift && m.DurationMs != 0 {
		// OverMs is the end in the log's time, which decides the expiry. UntilMs is the same moment as a wall-clock time.
		sanction.OverMs = c.time + int64(m.DurationMs)
		sanction.UntilMs = c.wallClock.WallTimeMS(sanction.OverMs)
	}

	list := slices.Clone(c.sanctions.GetSanctions())
	i, found := slices.BinarySearchFunc(list, sanction, rpc.CompareSanctions)
	switch {
	case found && rpc.Outranks(list[i].Rank, sanction.Rank):
		return protocol.Errorf(protocol.Forbidden, "an operator has given this %s; ask the operator to change it", sanction.Action)
	case lift && !found && backEnd:
		return protocol.Errorf(protocol.NotFound, "user %s has no %s for the pattern %s; use the pattern with which it was given", m.User, sanction.Action, m.Room)
	case lift && !found:
		return protocol.Errorf(protocol.NotFound, "user %s has no %s for %s; barrage room sanctions '*' lists the sanctions of patterns", m.User, sanction.Action, m.Room)
	case lift:
		list = slices.Delete(list, i, i+1)
	case !found:
		list = slices.Insert(list, i, sanction)
	default:
		list[i] = sanction
	}

	if !lift {
		if err := c.checkSanctionLimits(list, sanction, res); err != nil {
			return err
		}
	}

	detail := fmt.Sprintf("rooms %s, user %s", m.Room, m.User)
	if sanction.OverMs != 0 {
		c.scheduleExpiry(sanction)
		detail += ", for " + ms(int64(m.DurationMs)).String()
	}
	if m.Reason != "" {
		detail += ": " + m.Reason
	}

	c.setSanctions(list)
	c.recordModeration(actor, m, detail)
	return nil
}

const (
	// maxSanctionBytes bounds the sanctions of both ranks from rpc.LevelBanReserve on. They are copied to the shards in one
	// batch of commands, which has at most 1 MiB.
	maxSanctionBytes = 1_000_000
	// maxBytesWithReserve bounds the sanctions of one rank while they use the reserve, which leaves space for the other rank.
	maxBytesWithReserve = maxSanctionBytes / 2
)

// checkSanctionLimits refuses a sanction for which there is no space. list already contains it.
func (c *Control) checkSanctionLimits(list []*rpc.Sanction, added *rpc.Sanction, res *rpc.ControlResult) *protocol.Error {
	var total, long, bytes, bytesOfAllRanks int
	firstEnd := never
	for _, sanction := range list {
		bytesOfAllRanks += sanctionBytes(sanction)
		if sanction.Rank != added.Rank {
			continue
		}
		total++
		bytes += sanctionBytes(sanction)
		if !sanction.IsShortBan(c.time) {
			long++
		} else if sanction != added {
			firstEnd = min(firstEnd, sanction.End())
		}
	}

	const remedy = "lift some, and let your login service refuse these users a token instead"
	reserveFull := total > rpc.MaxPatternSanctions+rpc.ShortBanReserve || bytes > maxBytesWithReserve
	switch {
	case bytesOfAllRanks > maxSanctionBytes && c.Level() >= rpc.LevelBanReserve:
		return protocol.Errorf(protocol.SanctionsFull, "the sanctions for patterns of rooms have reached their limit of %d bytes: %s", maxSanctionBytes, remedy)
	case total <= rpc.MaxPatternSanctions:
		return nil
	case c.Level() < rpc.LevelBanReserve:
		return protocol.Errorf(protocol.Overloaded, "there are %d sanctions of patterns, which is the limit: %s", rpc.MaxPatternSanctions, remedy)
	case long > rpc.MaxPatternSanctions && !added.IsShortBan(c.time):
		return protocol.Errorf(protocol.SanctionsFull, "there are %d mutes and long bans for patterns of rooms, which is the limit: %s; bans of up to %.0f hours have a reserve",
			rpc.MaxPatternSanctions, remedy, rpc.MaxShortBan.Hours())
	case !reserveFull:
		return nil
	case firstEnd == never:
		return protocol.Errorf(protocol.SanctionsFull, "the sanctions for patterns of rooms have reached their limit of %d bytes: %s", maxBytesWithReserve, remedy)
	}

	res.RetryAfterMs = uint64(firstEnd - c.time)
	return protocol.Errorf(protocol.Overloaded, "there are %d sanctions for patterns of rooms, and the reserve for short bans is full: the next one ends in %s; try again then, or lift some",
		total-1, ms(firstEnd-c.time))
}

// sanctionBytes returns an upper bound for the encoded size of a sanction. Replicas must agree about it, so it does not
// depend on the protobuf library.
func sanctionBytes(s *rpc.Sanction) int {
	const otherFields = 44
	return len(s.User) + len(s.Actor) + len(s.Reason) + len(s.Rooms) + otherFields
}

func (c *Control) setSanctions(list []*rpc.Sanction) {
	c.sanctions = &rpc.PatternSanctions{Version: c.sanctions.GetVersion() + 1, Sanctions: list}
	c.putMessage([]byte{keySanction}, c.sanctions)
	c.changed = true
}

// scheduleExpiry schedules expire for the end of a sanction.
func (c *Control) scheduleExpiry(sanction *rpc.Sanction) {
	if sanction.OverMs != 0 {
		// expire runs once the time is past nextExpiry, and the sanction must already be gone at OverMs. Hence the -1.
		c.nextExpiry = min(c.nextExpiry, sanction.OverMs-1)
	}
}

func (c *Control) expireSanctions() {
	ended := func(sanction *rpc.Sanction) bool { return sanction.OverMs != 0 && sanction.OverMs <= c.time }
	if slices.ContainsFunc(c.sanctions.GetSanctions(), ended) {
		c.setSanctions(slices.DeleteFunc(slices.Clone(c.sanctions.Sanctions), ended))
	}
	for _, sanction := range c.sanctions.GetSanctions() {
		c.scheduleExpiry(sanction)
	}
}
