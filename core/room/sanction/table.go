// Package sanction keeps mutes, bans and the slow mode that moderators have set. They belong to a room's name, so they
// exist even while the room does not.
package sanction

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/container"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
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
	MaxModerated = 1 << 20
	// maxModeratedBefore is that limit below rpc.LevelSettings.
	maxModeratedBefore = 1 << 16
)

// An Observer is told about every change of a Table.
type Observer interface {
	// ModerationChanged gets the new state of a name, which may be empty.
	ModerationChanged(room string, state *rpc.ModerationState, slowModeChanged bool)
	// SanctionChanged gets a sanction that was given or has ended. actor is empty if it has expired.
	SanctionChanged(room string, x *rpc.Sanction, given bool, actor, reason string)
}

// A Table contains the sanctions of a shard.
type Table struct {
	RoomLimit  int // MaxSanctions, except in tests
	ShardLimit int // MaxShardSanctions, except in tests
	NameLimit  int // MaxModerated, except in tests

	tx       *txn.Tx
	observer Observer
	byName   map[string]*moderation // only names with a sanction or a slow mode
	peak     shrink.Peak            // of byName
	count    int                    // of the sanctions in byName
	expiries container.Heap[*moderation]
	patterns patterns
}

// moderation contains the sanctions and the slow mode of one name.
type moderation struct {
	container.Handle
	name  string
	state *rpc.ModerationState // replaced, never changed, because readers and edges share it
	due   int64                // when the next sanction ends, or txn.Never
}

// New returns an empty table.
func New(tx *txn.Tx, observer Observer) *Table {
	return &Table{
		RoomLimit: MaxSanctions, ShardLimit: MaxShardSanctions, NameLimit: MaxModerated,
		tx: tx, observer: observer, byName: make(map[string]*moderation),
	}
}

// State returns the sanctions and the slow mode of a name, or nil. The result is shared and never changed.
func (t *Table) State(room string) *rpc.ModerationState { return t.byName[room].current() }

// HasRoom reports whether a matching name has a state.
func (t *Table) HasRoom(match func(string) bool) bool {
	for name := range t.byName {
		if match(name) {
			return true
		}
	}
	return false
}

// sanctionOf returns the sanction that a command gives.
func (t *Table) sanctionOf(m *rpc.Moderate) *rpc.Sanction {
	sanction := &rpc.Sanction{User: m.User, Action: m.Action, Rank: m.Rank, Actor: m.Actor, Reason: m.Reason}
	sanction.Name, sanction.NamedMs = t.nameOf(m)

	if m.DurationMs != 0 {
		// The end is kept by two clocks. UntilMs is the wall-clock time that users see. OverMs is the same moment by the
		// shard's own clock, which decides the expiry. It is left at 0 if the two agree.
		endsAt := t.tx.Time + int64(m.DurationMs)
		sanction.UntilMs = t.tx.Clock.WallTimeMS(endsAt)
		if sanction.UntilMs != endsAt {
			sanction.OverMs = endsAt
		}
	}
	return sanction
}

// Longer returns the sanction that Impose would replace, if that ends later than the new one. Otherwise it returns nil.
func (t *Table) Longer(m *rpc.Moderate) *rpc.Sanction {
	previous := rpc.FindSanction(t.State(m.Room), m.User, m.Action)
	if previous == nil || !previous.Outlasts(t.sanctionOf(m)) {
		return nil
	}
	return previous
}

// Impose mutes or bans a user. It replaces an earlier sanction of the same kind, unless a user with a higher rank
// has made that one.
func (t *Table) Impose(m *rpc.Moderate) (changed bool, _ protocol.Code) {
	sanction := t.sanctionOf(m)
	mod := t.byName[m.Room]
	switch previous := rpc.FindSanction(mod.current(), m.User, m.Action); {
	case previous == nil:
		if t.count >= t.ShardLimit || mod.current().Len() >= t.maxSanctions() {
			return false, protocol.Overloaded
		}
	case rpc.Outranks(previous.Rank, m.Rank):
		return false, protocol.Forbidden
	case proto.Equal(previous, sanction):
		return false, protocol.OK
	case m.Actor == rpc.SpamActor && t.tx.Level >= rpc.LevelSettings: // a spam rule must not shorten an existing mute
		return false, protocol.OK
	}

	mod = t.moderationOf(m.Room)
	if mod == nil {
		return false, protocol.Overloaded
	}
	t.setModeration(mod, mod.state.With(sanction))
	t.storeSanction(m.Room, sanction)
	t.observer.SanctionChanged(m.Room, sanction, true, t.tx.Actor(m), m.Reason)
	return true, protocol.OK
}

// Lift removes a sanction, if there is one.
func (t *Table) Lift(m *rpc.Moderate) (changed bool, _ protocol.Code) {
	action := protocol.Mute
	if m.Action == protocol.Unban {
		action = protocol.Ban
	}

	mod := t.byName[m.Room]
	sanction := rpc.FindSanction(mod.current(), m.User, action)
	if sanction == nil {
		return false, protocol.OK
	}
	if rpc.Outranks(sanction.Rank, m.Rank) {
		return false, protocol.Forbidden
	}

	t.setModeration(mod, mod.state.Without(sanction))
	t.tx.Batch.Delete(sanctionKey(m.Room, sanction))
	t.observer.SanctionChanged(m.Room, sanction, false, t.tx.Actor(m), m.Reason)
	return true, protocol.OK
}

// SetSlowMode stores the slow mode of a name. It returns false if that would exceed MaxModerated names.
func (t *Table) SetSlowMode(name string, ms uint32) bool {
	if t.byName[name].slow() == ms {
		return true
	}
	mod := t.moderationOf(name)
	if mod == nil {
		return false
	}

	t.setModeration(mod, mod.state.WithSlowMode(ms))
	if ms == 0 {
		t.tx.Batch.Delete(slowKey(name))
	} else {
		t.tx.Put(slowKey(name), keyspace.Uvarints(uint64(ms)))
	}
	return true
}

// maxSanctions returns how many sanctions a room's name may have.
func (t *Table) maxSanctions() int {
	if t.tx.Level < rpc.LevelManySanctions {
		return min(t.RoomLimit, maxWholeSanctions)
	}
	return t.RoomLimit
}

// slow returns how long a user must wait between two messages, in ms; 0: the policy decides.
func (m *moderation) slow() uint32 { return m.current().SlowModeMs() }

// current returns the shared, read-only value; nil if there is none.
func (m *moderation) current() *rpc.ModerationState {
	if m == nil {
		return nil
	}
	return m.state
}

// moderationOf returns the moderation of a name, and creates it if necessary. It returns nil if the shard already has
// MaxModerated.
func (t *Table) moderationOf(name string) *moderation {
	limit := t.NameLimit
	if t.tx.Level < rpc.LevelSettings {
		limit = min(limit, maxModeratedBefore)
	}
	if m := t.byName[name]; m != nil || len(t.byName) >= limit {
		return m
	}
	return t.makeModeration(name)
}

func (t *Table) makeModeration(name string) *moderation {
	m := &moderation{name: name, state: &rpc.ModerationState{}, due: txn.Never}
	t.byName[name] = m
	return m
}

// setModeration replaces the moderation of a name, and reports the change to the observer. It removes a moderation that
// has become empty.
func (t *Table) setModeration(m *moderation, state *rpc.ModerationState) {
	t.count += state.Len() - m.state.Len()
	slowModeChanged := state.SlowModeMs() != m.slow()
	m.state = state
	t.schedule(m)
	if state.Len() == 0 && state.SlowModeMs() == 0 {
		shrink.Delete(&t.byName, &t.peak, m.name)
	}
	t.observer.ModerationChanged(m.name, state, slowModeChanged)
}
