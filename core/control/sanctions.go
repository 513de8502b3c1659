package control

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The sanctions of one room belong to the room's shard. Those of a pattern cover rooms of many shards, and rooms that do
// not exist yet. So they are here, and the leaders of the shards copy them into their logs, as they do with policies.

// moderate gives or lifts a sanction for all rooms of a pattern.
func (c *Control) moderate(actor string, m *rpc.Moderate) *protocol.Error {
	if !rpc.IsPattern(m.GetRoom()) {
		return protocol.Errorf(protocol.BadArgument, "%.200q is no pattern of rooms: it has no *", m.GetRoom())
	}
	if err := rpc.CheckModerate(m); err != nil {
		return protocol.Errorf(protocol.BadArgument, "%v", err)
	}

	sanction := &rpc.Sanction{User: m.User, Action: m.Action, Rank: uint32(rpc.Rank_OPERATOR), Actor: m.Actor, Reason: m.Reason, Rooms: m.Room}
	backEnd := m.Rank == uint32(rpc.Rank_BACK_END) && c.Level() >= rpc.LevelModeration
	if backEnd {
		sanction.Rank = m.Rank
	}
	lift := m.Action == protocol.Unmute || m.Action == protocol.Unban
	if lift {
		sanction.Action = m.Action[len("un"):]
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
	case (!found || list[i].Rank != sanction.Rank) && countRank(list, sanction.Rank) >= MaxSanctions:
		return protocol.Errorf(protocol.Overloaded, "there are %d sanctions of patterns, which is the limit: lift some, or let your login service refuse these users a token", MaxSanctions)
	case !found:
		list = slices.Insert(list, i, sanction)
	default:
		list[i] = sanction
	}

	detail := fmt.Sprintf("rooms %s, user %s", m.Room, m.User)
	if !lift && m.DurationMs != 0 {
		// OverMs is the end in the log's time, which decides the expiry. UntilMs is the same moment as a time of day.
		sanction.OverMs = c.time + int64(m.DurationMs)
		sanction.UntilMs = c.wallClock.Of(sanction.OverMs)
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

func countRank(list []*rpc.Sanction, rank uint32) (n int) {
	for _, sanction := range list {
		if sanction.Rank == rank {
			n++
		}
	}
	return n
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
