package room

import (
	"cmp"
	"container/heap"
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of moderation. A command that would exceed one is refused (overloaded).
const (
	// MaxSanctions bounds the sanctions on one room's name. Every edge that has the room keeps them, in about 30 MB.
	MaxSanctions = 100_000
	// maxWholeSanctions is that limit below rpc.LevelManySanctions, where edges may need them all in one message.
	maxWholeSanctions = 4096
	// MaxShardSanctions bounds the sanctions of a shard, to about 300 MB of memory.
	MaxShardSanctions = 1 << 20
	// MaxModerated bounds the room names of a shard that have sanctions or their own slow mode.
	MaxModerated = MaxSettings
	// maxModeratedBefore is that limit below rpc.LevelSettings.
	maxModeratedBefore = 1 << 16
)

// moderation holds the sanctions and the slow mode of a room's name. They exist even while the room itself does not.
// A name without either has no moderation.
type moderation struct {
	name  string
	now   *rpc.ModerationState // replaced, never changed, because readers and edges share it
	due   int64                // when the next sanction ends; never: none ends by itself
	place int                  // index in expiries; -1: none
}

// holds reports whether a sanction applies to a user with a rank. s may be nil.
func holds(s *rpc.Sanction, rank uint32, now int64) bool {
	return rank < s.GetRank() && (s.End() == 0 || now < s.End())
}

// Sanctioned returns the strongest sanction that applies to a user with a rank, or nil. m may be nil.
func Sanctioned[T string | []byte](m *rpc.ModerationState, user T, rank uint32, now int64) *rpc.Sanction {
	if m == nil {
		return nil
	}
	for _, action := range [...]string{protocol.Ban, rpc.ActionOut, protocol.Mute} {
		if s := rpc.FindSanction(m, user, action); holds(s, rank, now) {
			return s
		}
	}
	return nil
}

// maxSanctions returns how many sanctions a room's name may have.
func (s *Shard) maxSanctions() int {
	if s.Level() < rpc.LevelManySanctions {
		return min(s.limits.sanctions, maxWholeSanctions)
	}
	return s.limits.sanctions
}

// Refusal returns the code for a user under a sanction: Muted or Banned, or OK if x is nil.
func Refusal(x *rpc.Sanction) protocol.Code {
	switch {
	case x == nil:
		return protocol.OK
	case x.Action == protocol.Mute:
		return protocol.Muted
	}
	return protocol.Banned // or taken out
}

// slow returns how long a user must wait between two messages, in ms; 0: the policy decides.
func (m *moderation) slow() uint32 { return m.current().SlowModeMs() }

// current returns the shared, read-only value; nil if there is none.
func (m *moderation) current() *rpc.ModerationState {
	if m == nil {
		return nil
	}
	return m.now
}

// moderationOf returns the moderation of a name, and creates it if necessary. It returns nil if the shard already has
// MaxModerated.
func (s *Shard) moderationOf(name string) *moderation {
	limit := s.limits.moderated
	if s.Level() < rpc.LevelSettings {
		limit = min(limit, maxModeratedBefore)
	}
	if m := s.moderated[name]; m != nil || len(s.moderated) >= limit {
		return m
	}
	return s.makeModeration(name)
}

func (s *Shard) makeModeration(name string) *moderation {
	m := &moderation{name: name, now: &rpc.ModerationState{}, due: never, place: -1}
	s.moderated[name] = m
	if r := s.rooms[name]; r != nil {
		r.mod = m
	}
	return m
}

// setModeration replaces the moderation of a name, and reports the change to the room. It removes a moderation that
// has become empty.
func (s *Shard) setModeration(m *moderation, now *rpc.ModerationState) {
	s.sanctions += now.Len() - m.now.Len()
	slow := now.SlowModeMs() != m.slow()
	m.now = now
	s.expiries.set(m)
	r := s.rooms[m.name]
	if now.Len() == 0 && now.SlowModeMs() == 0 {
		s.expiries.remove(m)
		shrink.Delete(&s.moderated, &s.peaks.moderated, m.name)
		if r != nil {
			r.mod = nil
		}
	}
	if r != nil {
		s.touch(r)
		r.entry.moderation = now
		r.entry.policy = r.entry.policy || slow
	}
}

// expire removes the sanctions of a name that have ended.
func (s *Shard) expire(m *moderation) {
	if s.time < m.due {
		return
	}
	now := m.now
	for _, x := range now.Ended(s.time) {
		s.batch.Delete(sanctionKey(m.name, x))
		s.noteSanction(m.name, x, false, "", "")
		now = now.Without(x)
	}
	s.setModeration(m, now)
}

// expireDue removes ended sanctions for all names, at most sweepRooms names per entry.
func (s *Shard) expireDue() {
	for range sweepRooms {
		if len(s.expiries) == 0 || s.expiries[0].due > s.time {
			return
		}
		s.expire(s.expiries[0])
	}
}

// policyOf returns a room's policy with the moderators' slow mode.
func policyOf(p *rpc.Policy, m *moderation) *rpc.Policy {
	if m.slow() == 0 || m.slow() == p.SlowModeMs {
		return p
	}
	p = proto.CloneOf(p)
	p.SlowModeMs = m.slow()
	return p
}

// Moderation returns the moderation of a room's name, whether or not the room exists; nil: none. It is shared and
// never changed.
func (s *Shard) Moderation(name string) *rpc.ModerationState { return s.moderated[name].current() }

// expiries is a heap of the names, by the time when their next sanction ends.
type expiries []*moderation

func (e expiries) Len() int { return len(e) }
func (e expiries) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(e[i].due, e[j].due), cmp.Compare(e[i].name, e[j].name)) < 0
}

func (e expiries) Swap(i, j int) {
	e[i], e[j] = e[j], e[i]
	e[i].place, e[j].place = i, j
}

func (e *expiries) Push(x any) {
	m := x.(*moderation)
	m.place = len(*e)
	*e = append(*e, m)
}

func (e *expiries) Pop() any {
	last := len(*e) - 1
	m := (*e)[last]
	(*e)[last] = nil
	*e = shrink.Slice((*e)[:last])
	m.place = -1
	return m
}

// set moves a name to its position after its sanctions have changed.
func (e *expiries) set(m *moderation) {
	m.due = cmp.Or(m.now.NextEnd(), never)
	switch {
	case m.due == never:
		e.remove(m)
	case m.place < 0:
		heap.Push(e, m)
	default:
		heap.Fix(e, m.place)
	}
}

func (e *expiries) remove(m *moderation) {
	if m.place >= 0 {
		heap.Remove(e, m.place)
	}
}

// sanctionKey has the name after its length, as in a room key, and then the first letter of the action and the user.
func sanctionKey(name string, x *rpc.Sanction) []byte {
	k := append([]byte{keySanction, byte(len(name))}, name...)
	return append(append(k, x.Action[0]), x.User...)
}

func (s *Shard) storeSanction(name string, x *rpc.Sanction) {
	v := binary.AppendUvarint(uvarint(uint64(x.UntilMs)), uint64(x.Rank))
	v = appendText(appendText(v, x.Actor), x.Reason)
	if x.OverMs != 0 { // always 0 at level 1
		v = binary.AppendUvarint(v, uint64(x.OverMs))
	}
	s.put(sanctionKey(name, x), v)
}

func slowKey(name string) []byte { return append([]byte{keySlow}, name...) }

// loadModeration is moderationOf without the limit, because stored moderations must be loaded.
func (s *Shard) loadModeration(name string) *moderation {
	if m := s.moderated[name]; m != nil {
		return m
	}
	return s.makeModeration(name)
}

func (s *Shard) loadSanction(k, v []byte) bool {
	if len(k) < 1 || len(k) < 1+int(k[0])+2 {
		return false
	}
	name, action, user := string(k[1:1+k[0]]), k[1+k[0]], string(k[2+k[0]:])
	f := fields{b: v}
	x := &rpc.Sanction{User: user, UntilMs: int64(f.uvarint()), Rank: uint32(f.uvarint()), Actor: f.text(), Reason: f.text()}
	x.OverMs = int64(f.optional())
	switch action {
	case protocol.Mute[0]:
		x.Action = protocol.Mute
	case protocol.Ban[0]:
		x.Action = protocol.Ban
	case rpc.ActionOut[0]:
		x.Action = rpc.ActionOut
	default:
		return false
	}
	m := s.loadModeration(name)
	if rpc.FindSanction(m.now, x.User, x.Action) != nil || f.bad {
		return false
	}
	m.now = m.now.With(x)
	s.sanctions++
	return true
}

func (s *Shard) loadSlow(k, v []byte) bool {
	f := fields{b: v}
	m := s.loadModeration(string(k))
	m.now = m.now.WithSlowMode(uint32(f.uvarint()))
	return !f.bad && m.slow() != 0
}
