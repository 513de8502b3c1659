package outbox

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Join and leave events contain display names, which an erasure must remove. Applying a log entry never reads stored
// events, so it cannot rewrite them. It stores a rule instead, which tells readers to leave the name out. The rule is
// deleted together with the last event that it may cover.

const (
	// MaxErasures bounds the rules of a shard. Each is kept for about a day at most.
	MaxErasures = 100_000
	// eraseAheadMS extends a rule to the events shortly after the erasure. If the user was banned just before it, the leave
	// event is stored only some seconds later.
	eraseAheadMS = 60_000
)

// erasure is the in-memory part of a stored rule.
type erasure struct {
	until int64 // it covers the events up to this time; the shard's time
	key   string
}

func erasurePrefix(user string) []byte { return keyspace.AppendText([]byte{keyspace.Erasure}, user) }

// EraseName removes a user's display name from the events of the rooms of a pattern.
func (o *Outbox) EraseName(in *rpc.EraseName) protocol.Code {
	if !o.enabled {
		return protocol.OK
	}
	if o.erasures.Len() >= MaxErasures {
		return protocol.Overloaded
	}

	// Any queue may have the name, so set the bits of all queues.
	o.effects.Erased = 1<<rpc.EventQueues - 1
	o.forgetRecent()

	rule := erasure{until: o.tx.Time + eraseAheadMS}
	rule.key = string(append(binary.AppendUvarint(erasurePrefix(in.User), uint64(rule.until)), in.Rooms...))

	// An identical rule has the same time, so it can only be among the newest ones.
	for i := o.erasures.Len() - 1; i >= 0 && o.erasures.At(i).until == rule.until; i-- {
		if *o.erasures.At(i) == rule {
			return protocol.OK
		}
	}

	o.erasures.Push(rule)
	o.tx.Put([]byte(rule.key), nil)
	return protocol.OK
}

// AddErasure records the event user.erased. It is about no single room, and has nothing of the user but the id.
func (o *Outbox) AddErasure(user, pattern, actor string) {
	wanted := slices.ContainsFunc(o.hooks, func(h *hook) bool { return h.kinds&kindErased != 0 && h.WantsSomeRoomOf(pattern) })
	if wanted {
		o.decisions = append(o.decisions, record{decision: &decision{event: rpc.EventUserErased, user: user, actor: actor, detail: pattern}})
	}
}

// readErasure finds the event of a record that AddErasure has made.
func (e *eventReader) readErasure(rec *record) {
	d := rec.decision
	if e.hook.WantsSomeRoomOf(d.detail) {
		e.keepIfWanted(&rpc.RoomEvent{Id: e.id(), Type: d.event, TimeMs: rec.wallMS, User: d.user, Actor: d.actor, Rooms: d.detail})
	}
}

// trimErasures deletes the rules that are older than all events.
func (o *Outbox) trimErasures() {
	if o.erasures.Len() == 0 {
		return
	}

	oldest := o.tx.Time
	for q := range o.queues {
		if refs := &o.queues[q].refs; refs.Len() > 0 {
			oldest = min(oldest, refs.At(0).time)
		}
	}

	for o.erasures.Len() > 0 && o.erasures.At(0).until < oldest {
		o.tx.Batch.Delete([]byte(o.erasures.At(0).key))
		o.erasures.Pop(1)
	}
}

// LoadErasure loads a stored rule.
func (o *Outbox) LoadErasure(k, _ []byte) bool {
	f := keyspace.Fields{Rest: k}
	f.Text() // skips the user
	until := int64(f.Uvarint())
	if f.Bad || !o.enabled {
		return false
	}
	o.erasures.Push(erasure{until, string(keyspace.Erasure) + string(k)})
	return true
}

// EndLoad orders the loaded rules, which the store has by user.
func (o *Outbox) EndLoad() {
	slices.SortFunc(o.erasures.Items(), func(a, b erasure) int { return cmp.Compare(a.until, b.until) })
}

// mayErase reports whether a rule may cover a name in a new record.
func (o *Outbox) mayErase(rec *record) bool {
	n := o.erasures.Len()
	return n > 0 && rec.time <= o.erasures.At(n-1).until && len(rec.joined)+len(rec.left) > 0
}

// eraseNames applies the rules to the events that were found in a record.
func (e *eventReader) eraseNames(rec *record) *protocol.Error {
	// A reader without a store reads cached records. Records that a rule may cover are never cached.
	if e.store == nil {
		return nil
	}
	for _, event := range e.found {
		hasDetails := event.Name != "" || len(event.Profile) > 0
		aboutMember := event.Type == rpc.EventMemberJoined || event.Type == rpc.EventMemberLeft
		if !hasDetails || !aboutMember {
			continue
		}

		prefix := erasurePrefix(event.User)
		err := e.store.Scan(prefix, machine.PrefixEnd(prefix), false /* reverse */, func(k, _ []byte) bool {
			f := keyspace.Fields{Rest: k[len(prefix):]}
			if until := int64(f.Uvarint()); rec.time <= until && protocol.MatchPattern(string(f.Rest), event.Room) {
				event.Name, event.Profile = "", nil
				return false
			}
			return true
		})
		if err != nil {
			return protocol.Errorf(protocol.Unavailable, "read events: %v", err)
		}
	}
	return nil
}

// Purged tells readers if a log that was purged or deleted has messages in stored events.
func (o *Outbox) Purged(l *msglog.Log) {
	if pins, _ := l.Pins(); pins > 0 {
		o.effects.Erased |= 1 << QueueOf(l.Name())
	}
}
