package coretest

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// shadowVerdict is the value of rpc.Publish.verdict for shadow messages, which only the
// sender and moderators can see.
const shadowVerdict = 3

// Moderate applies a moderation command, as if it came from another edge or an operator.
func (c *Core) Moderate(m *rpc.Moderate) *rpc.Result {
	res := &rpc.Result{}
	c.change(func() { c.moderate(m, res) })
	return res
}

// Moderated returns the moderators' commands that were applied, in order.
func (c *Core) Moderated() []*rpc.Moderate {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.moderated)
}

// Put appends a message with the given mark.
func (c *Core) Put(name string, mark protocol.RecordMark, sender, kind, text string, data []byte) (seq uint64) {
	c.change(func() {
		seq = c.room(name).put(mark, protocol.AppendBody(nil, sender, "", kind, text, data))
	})
	return seq
}

func (r *room) put(mark protocol.RecordMark, body []byte) uint64 {
	r.head++
	r.records = append(r.records, protocol.AppendMarkedRecord(nil, r.head, time.Now().UnixMilli(), mark, body))
	return r.head
}

// moderate applies a command. Caller holds mu.
func (c *Core) moderate(m *rpc.Moderate, res *rpc.Result) {
	res.TimeMs = time.Now().UnixMilli()
	res.Duplicate = m.GetAction() == rpc.ActionOut && c.barred(m.GetRoom(), m.GetUser(), 0, protocol.Ban) != protocol.OK
	if c.refuseModerate != nil {
		if res.Code = uint32(c.refuseModerate(m)); res.Code != 0 {
			return
		}
	}
	c.moderated = append(c.moderated, m)
	now := proto.CloneOf(c.moderations[m.GetRoom()])
	if now == nil {
		now = &rpc.Moderation{}
	}
	switch m.GetAction() {
	case protocol.Retract:
		c.retract(m, res)
		return
	case protocol.Purge:
		c.purge(m, res)
		return
	case protocol.Slow:
		now.SlowModeMs = uint32(m.GetDurationMs())
		c.policyVersion++
	case protocol.Mute, protocol.Ban, rpc.ActionOut:
		s := &rpc.Sanction{User: m.GetUser(), Action: m.GetAction(), Rank: m.GetRank(), Actor: m.GetActor(), Reason: m.GetReason()}
		if m.GetDurationMs() > 0 {
			s.UntilMs = res.TimeMs + int64(m.GetDurationMs())
		}
		now.Sanctions = append(without(now.Sanctions, m.GetUser(), m.GetAction()), s)
	case protocol.Unmute, protocol.Unban:
		now.Sanctions = without(now.Sanctions, m.GetUser(), strings.TrimPrefix(m.GetAction(), "un"))
	}
	slices.SortFunc(now.Sanctions, func(a, b *rpc.Sanction) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Action, b.Action))
	})
	c.moderations[m.GetRoom()] = now
	if m.GetPurge() {
		c.purge(m, res)
	}
}

func without(list []*rpc.Sanction, user, action string) []*rpc.Sanction {
	return slices.DeleteFunc(list, func(s *rpc.Sanction) bool { return s.User == user && s.Action == action })
}

func (c *Core) retract(m *rpc.Moderate, res *rpc.Result) {
	r := c.room(m.GetRoom())
	if m.GetSeq() < r.first || m.GetSeq() > r.head {
		res.Code = uint32(protocol.Trimmed)
		return
	}
	res.Seq = r.put(protocol.RecordMark{Retracts: m.GetSeq()}, protocol.AppendBody(nil, m.GetActor(), m.GetName(), "", m.GetReason(), nil))
	at := m.GetSeq() - r.first
	if tombstone, err := protocol.AppendTombstone(nil, r.records[at]); err == nil {
		r.records[at] = tombstone
	}
}

// purge retracts everything that a user has written.
func (c *Core) purge(m *rpc.Moderate, res *rpc.Result) {
	r := c.room(m.GetRoom())
	for i, record := range r.records {
		if string(protocol.RecordSender(record)) == m.GetUser() {
			r.records[i], _ = protocol.AppendPurged(nil, record)
		}
	}
	mark := protocol.RecordMark{Retracts: cmp.Or(m.GetSeq(), r.head+1), Purge: m.GetUser()}
	res.Seq = r.put(mark, protocol.AppendBody(nil, m.GetActor(), m.GetName(), "", m.GetReason(), nil))
}

// Sanction replaces the sanctions for all rooms of a pattern.
func (c *Core) Sanction(list ...*rpc.Sanction) {
	c.editState(func(s *rpc.ControlState) {
		s.Sanctions = &rpc.PatternSanctions{Version: s.GetSanctions().GetVersion() + 1, Sanctions: list}
	})
}

// Level sets the level of the cluster.
func (c *Core) Level(level uint32) {
	c.editState(func(s *rpc.ControlState) { s.Level = level })
}

// barred returns the code of the sanction that stops a user, or OK. Caller holds mu.
func (c *Core) barred(room, user string, rank uint32, actions ...string) protocol.Code {
	for _, s := range c.moderations[room].GetSanctions() {
		over := s.GetUntilMs() != 0 && s.GetUntilMs() <= time.Now().UnixMilli()
		if s.GetUser() != user || rank >= s.GetRank() || over || !slices.Contains(actions, s.GetAction()) {
			continue
		}
		if s.GetAction() == protocol.Ban {
			return protocol.Banned
		}
		return protocol.Muted
	}
	return protocol.OK
}

// policyOf returns a room's effective policy. Caller holds mu.
func (c *Core) policyOf(room string) *rpc.Policy {
	slow := c.moderations[room].GetSlowModeMs()
	if slow == 0 {
		return c.policy
	}
	policy := proto.CloneOf(c.policy)
	policy.SlowModeMs = slow
	return policy
}

// RefuseModerate sets a function that decides about each moderation command before it is
// applied.
func (c *Core) RefuseModerate(f func(*rpc.Moderate) protocol.Code) {
	c.change(func() { c.refuseModerate = f })
}
