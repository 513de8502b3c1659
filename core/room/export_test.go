package room

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/core/room/review"
	"github.com/barrage-im/barrage/core/room/txn"
)

// tune calls set now, and after every Load.
func (s *Shard) tune(set func()) {
	earlier := s.afterReset
	s.afterReset = func() {
		earlier()
		set()
	}
	set()
}

// SetLimits sets the limits for tests.
func (s *Shard) SetLimits(rooms, edges, suspended, keys int) {
	s.tune(func() {
		s.rooms.limit, s.logs.KeyLimit = rooms, keys
		s.lanes.LaneLimit, s.lanes.SuspendLimit, s.reactions.EdgeLimit = edges, suspended, edges
	})
}

// SetModerationLimits sets the limits of moderation; 0 does not change a limit.
func (s *Shard) SetModerationLimits(sanctions, all, names, records int) {
	s.tune(func() {
		t := s.sanctions
		t.RoomLimit, t.ShardLimit, t.NameLimit = cmp.Or(sanctions, t.RoomLimit), cmp.Or(all, t.ShardLimit), cmp.Or(names, t.NameLimit)
		s.audit.Limit = cmp.Or(records, s.audit.Limit)
	})
}

// SetEventLimit sets the limit of the events that wait for webhooks, in bytes.
func (s *Shard) SetEventLimit(bytes int) { s.tune(func() { s.outbox.ByteLimit = int64(bytes) }) }

// SetCooldownLimit sets the limit of the users who wait in slow mode.
func (s *Shard) SetCooldownLimit(users int) { s.tune(func() { s.cooldowns.Limit = users }) }

// SetWindowLimit sets the limit of the memory for the key window, in bytes.
func (s *Shard) SetWindowLimit(bytes int) { s.tune(func() { s.logs.WindowLimit = bytes }) }

// SetOutlineLimit sets the limit of the memory for outlines of cold blocks, in bytes.
func (s *Shard) SetOutlineLimit(bytes int) { s.tune(func() { s.logs.OutlineLimit = bytes }) }

// SetSettingsLimit sets the limit of the names with settings.
func (s *Shard) SetSettingsLimit(names int) { s.tune(func() { s.settings.Limit = names }) }

// SetReviewLimits sets the limits of a review queue.
func (s *Shard) SetReviewLimits(waiting, decided uint64) {
	s.tune(func() { s.reviews.WaitingLimit, s.reviews.DecidedLimit = waiting, decided })
}

// ID returns the number of the shard.
func (s *Shard) ID() uint32 { return s.tx.Shard }

// ReviewBytes returns the size of the review items with a text, as it is counted and as it is stored.
func (s *Shard) ReviewBytes() (counted, stored uint64) {
	stored, _ = review.StoredBytes(s.tx.Store)
	return s.reviews.Bytes(), stored
}

// SetHead pretends that an empty room has already had head messages.
func (s *Shard) SetHead(name string, head uint64) {
	content := s.tx.Read(append([]byte{keyspace.Room}, name...))
	f := keyspace.Fields{Rest: content}
	// Epoch, created, active, first, head, first key.
	content = keyspace.Uvarints(f.Uvarint(), f.Uvarint(), f.Uvarint(), f.Uvarint()+head, f.Uvarint()+head, f.Uvarint()+head)
	s.logs.Load(&s.rooms.get(name).log, name, append(content, f.Rest...))
}

// Check verifies the invariants of all components, and that they agree with each other and with the store.
func (s *Shard) Check(store machine.Reader) error {
	if s.tx.Time < 0 || s.tx.Time > txn.MaxTime {
		return fmt.Errorf("time %d", s.tx.Time)
	}
	count := func(kind byte) int { return len(machinetest.Keys(store, kind)) }
	rooms, away, last := 0, 0, ""
	for r := range s.rooms.all {
		name := r.log.Name()
		if name <= last || s.rooms.get(name) != r {
			return fmt.Errorf("room %s is out of order, or was dropped", name)
		}
		departures, err := r.events.CheckInvariants(&r.roster)
		if err := errors.Join(err, s.checkRoom(r, store)); err != nil {
			return fmt.Errorf("room %s: %w", name, err)
		}
		rooms, away, last = rooms+1, away+departures, name
	}
	switch {
	case rooms != s.Len() || rooms != s.rooms.timers.Len() || !s.rooms.timers.Valid():
		return fmt.Errorf("%d rooms, %d names, %d timers; or the timers are out of order", s.Len(), rooms, s.rooms.timers.Len())
	case away != count(keyspace.Away):
		return fmt.Errorf("%d users are away, %d are stored", away, count(keyspace.Away))
	case s.audit.LargestPool() > s.audit.Limit:
		return errors.New("too many audit records")
	}
	return errors.Join(
		s.lanes.CheckInvariants(func(name string, edge uint64) bool {
			r := s.rooms.get(name)
			return r != nil && slices.Contains(slices.Collect(r.roster.Edges()), edge)
		}),
		s.sanctions.CheckInvariants(store, count(keyspace.Sanction)),
		s.cooldowns.CheckInvariants(count(keyspace.Cooldown)),
		s.outbox.CheckInvariants(store, count, s.rooms.allLogs),
		s.logs.CheckInvariants(s.rooms.allLogs),
		s.Verify(store),
	)
}

func (s *Shard) checkRoom(r *room, store machine.Reader) error {
	if r.touched || r.changed != (roomChanges{}) {
		return fmt.Errorf("the entry's state was not reset: %+v", r.changed)
	}
	if r.moderation != s.sanctions.State(r.log.Name()) {
		return errors.New("outdated copy of the sanctions")
	}
	for edge := range r.roster.Edges() {
		if s.lanes.Get(edge) == nil {
			return fmt.Errorf("edge %d has sessions, but no lane", edge)
		}
	}
	if r.policy == nil {
		return errors.Join(r.log.CheckInvariants(store, nil), r.roster.CheckInvariants(math.MaxInt))
	}
	return errors.Join(r.log.CheckInvariants(store, r.policy.Policy), r.roster.CheckInvariants(int(r.policy.RosterLimit)))
}

// HasKind reports whether the table of kinds has a row for a key.
func HasKind(key []byte) bool { return kindOf[key[0]].load != nil }

// QueueOf returns the queue of a room's events.
func QueueOf(room string) uint32 { return uint32(outbox.QueueOf(room)) }
