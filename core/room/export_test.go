package room

import (
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// SetLimits sets the limits for tests.
func (s *Shard) SetLimits(rooms, lanes, holds, keys int) {
	s.limits.rooms, s.limits.lanes, s.limits.holds, s.limits.keys = rooms, lanes, holds, keys
}

// SetModerationLimits sets the limits of moderation; 0 does not change a limit.
func (s *Shard) SetModerationLimits(sanctions, all, names, audit int) {
	for limit, to := range map[*int]int{&s.limits.sanctions: sanctions, &s.limits.allSanctions: all, &s.limits.moderated: names, &s.limits.audit: audit} {
		if to != 0 {
			*limit = to
		}
	}
}

// SetEventLimit sets the limit of the events that wait for webhooks, in bytes.
func (s *Shard) SetEventLimit(bytes int) { s.limits.eventBytes = int64(bytes) }

// SetPauseLimit sets the limit of the users who wait in slow mode.
func (s *Shard) SetPauseLimit(users int) { s.limits.pauses = users }

// SetWindowLimit sets the limit of the memory for the key window, in bytes.
func (s *Shard) SetWindowLimit(bytes int) { s.limits.window = bytes }

// SetSettingsLimit sets the limit of the names with settings.
func (s *Shard) SetSettingsLimit(names int) { s.limits.settings = names }

// SetReviewLimits sets the limits of a review queue.
func (s *Shard) SetReviewLimits(waiting, decided uint64) {
	s.limits.waiting, s.limits.decided = waiting, decided
}

// QueueOf returns the queue of a room's events.
func QueueOf(room string) uint32 { return uint32(queueOf(room)) }

// SetHead pretends that a room has already had head messages.
func (s *Shard) SetHead(room string, head uint64) {
	r := s.rooms[room]
	r.head, r.first, r.keys.first = head, head+1, head+1
}

// Check verifies the invariants that are written beside the fields, and that the store matches the memory.
func (s *Shard) Check(r machine.Reader) error {
	if s.time < 0 || s.time > maxTime {
		return fmt.Errorf("time %d", s.time)
	}
	n, last := 0, ""
	s.order.after("", func(r *room) bool {
		if r.name <= last || s.rooms[r.name] != r {
			return false
		}
		last = r.name
		n++
		return true
	})
	if n != len(s.rooms) {
		return fmt.Errorf("names has %d of %d rooms, or is not sorted", n, len(s.rooms))
	}
	if len(s.timers) != len(s.rooms) {
		return fmt.Errorf("%d timers for %d rooms", len(s.timers), len(s.rooms))
	}
	for i, r := range s.timers {
		if r.timer != i || i > 0 && s.timers.Less(i, (i-1)/2) {
			return fmt.Errorf("the timer of room %s has the wrong position", r.name)
		}
	}
	for _, l := range s.lanes {
		if l.edge == 0 || l.next < 2 && l.next != ended || l.until < s.nextLeaseEnd || len(l.held) > s.limits.holds || l.dirty {
			return fmt.Errorf("lane %d: %+v", l.edge, l)
		}
		for r := range l.rooms {
			if r.edges[l.edge] == 0 || s.rooms[r.name] != r {
				return fmt.Errorf("lane %d has room %s, but the room does not have the lane", l.edge, r.name)
			}
		}
	}
	if err := s.checkModeration(r); err != nil {
		return err
	}
	if n := len(machinetest.Keys(r, keyPause)); n != len(s.pauses.byKey) || n != len(s.pauses.byEnd) || n > s.limits.pauses {
		return fmt.Errorf("%d pauses are stored, %d known, %d in the heap", n, len(s.pauses.byKey), len(s.pauses.byEnd))
	}
	if err := s.checkOutbox(r); err != nil {
		return err
	}
	window := 0
	for name, room := range s.rooms {
		if err := s.checkRoom(room, r); err != nil {
			return fmt.Errorf("room %s: %w", name, err)
		}
		window += room.blocks.len()*blockMemory + room.keys.len()*keyMemory
	}
	if window != s.window {
		return fmt.Errorf("the key window has %d bytes, counted %d", s.window, window)
	}
	return s.Verify(r)
}

func (s *Shard) checkRoom(r *room, store machine.Reader) error {
	if r.first < 1 || r.first > r.head+1 || r.keys.first < 1 || r.keys.first > r.head+1 {
		return fmt.Errorf("first %d, keyFirst %d, head %d", r.first, r.keys.first, r.head)
	}
	if r.created > r.active || r.active > s.time {
		return fmt.Errorf("created %d, active %d, time %d", r.created, r.active, s.time)
	}
	if r.sizes.len() != r.keys.len() || uint64(r.keys.len()) != r.head+1-r.keys.first || r.keys.used > r.keys.len() {
		return fmt.Errorf("%d sizes, %d keys, %d slots; first %d, keys.first %d, head %d",
			r.sizes.len(), r.keys.len(), r.keys.used, r.first, r.keys.first, r.head)
	}
	if r.keys.len() > s.limits.keys {
		return fmt.Errorf("%d keys", r.keys.len())
	}
	if r.policy != nil && !r.kept && (r.head+1-r.first > uint64(r.policy.RetainMessages) || r.bytes > r.policy.RetainBytes) {
		return fmt.Errorf("retains %d messages, %d bytes", r.head+1-r.first, r.bytes)
	}
	var members, named uint64
	for edge, n := range r.edges {
		members += uint64(n)
		if l := s.lanes[edge]; l == nil || n == 0 {
			return fmt.Errorf("%d sessions of edge %d", n, edge)
		}
	}
	for id, u := range r.users {
		named += u.sessions()
		for i, on := range u.byEdge {
			if on.sessions == 0 || r.edges[on.edge] == 0 || i > 0 && u.byEdge[i-1].edge >= on.edge {
				return fmt.Errorf("sessions of %s: %v", id, u.byEdge)
			}
		}
	}
	if members != r.members || named != r.named || r.countsOnly && len(r.users) > 0 {
		return fmt.Errorf("members %d, counted %d; named %d, counted %d, counts only %t", r.members, members, r.named, named, r.countsOnly)
	}
	if r.policy != nil && len(r.users) > int(r.policy.RosterLimit) {
		return fmt.Errorf("roster of %d", len(r.users))
	}
	if r.entry.touched || r.entry.block != nil || r.entry.was != nil || r.entry.names != nil || r.entry.retractions != nil {
		return fmt.Errorf("the entry's state was not reset: %+v", r.entry)
	}
	return r.checkStored(store)
}

// checkModeration compares the moderations with their limits and with the store.
func (s *Shard) checkModeration(store machine.Reader) error {
	all, timed := 0, 0
	for name, m := range s.moderated {
		list := m.now.Whole().Sanctions
		if len(list) == 0 && m.slow() == 0 || len(list) != m.now.Len() || len(list) > s.maxSanctions() || m.name != name {
			return fmt.Errorf("moderation of %s: %v", name, m.now)
		}
		due := never
		for _, x := range list {
			if x.UntilMs != 0 {
				due = min(due, x.End())
			}
			if rpc.FindSanction(m.now, x.User, x.Action) != x {
				return fmt.Errorf("moderation of %s is not in order: %v", name, m.now)
			}
			if _, ok, _ := store.Get(sanctionKey(name, x)); !ok {
				return fmt.Errorf("not stored: %v of %s", x, name)
			}
		}
		if due != m.due || (due == never) != (m.place < 0) || m.place >= 0 && s.expiries[m.place] != m {
			return fmt.Errorf("moderation of %s is due at %d, not %d", name, due, m.due)
		}
		if m.place >= 0 {
			timed++
		}
		if r := s.rooms[name]; r != nil && r.mod != m {
			return fmt.Errorf("room %s does not have its moderation", name)
		}
		all += len(list)
	}
	for name, r := range s.rooms {
		if r.mod != s.moderated[name] {
			return fmt.Errorf("room %s has a different moderation", name)
		}
	}
	for i, m := range s.expiries {
		if m.place != i || i > 0 && s.expiries.Less(i, (i-1)/2) {
			return fmt.Errorf("the expiry of %s has the wrong position", m.name)
		}
	}
	stored := len(machinetest.Keys(store, keySanction))
	if all != s.sanctions || all != stored || all > s.limits.allSanctions || timed != len(s.expiries) || len(s.moderated) > s.limits.moderated {
		return fmt.Errorf("%d sanctions, %d counted, %d stored; %d of %d names end", all, s.sanctions, stored, timed, len(s.expiries))
	}
	if s.audit.len() > s.limits.audit {
		return fmt.Errorf("%d audit records", s.audit.len())
	}
	return nil
}

// checkStored compares the stored blocks and tombstones with the memory.
func (r *room) checkStored(store machine.Reader) error {
	var found extent
	hot := 0
	err := scanBlocks(store, r.path, 0, protocol.MaxSeq, false, func(b block) (bool, error) {
		if err := found.measure(b, r.first); err != nil || b.first < r.keys.first {
			return true, err
		}
		_ = b.eachRecord(func(_ uint64, mark protocol.RecordMark, _ []byte) { b.retracts = b.retracts || mark.Retracts != 0 })
		if hot++; hot > r.blocks.len() || b.blockInfo != *r.blocks.at(hot - 1) {
			return false, fmt.Errorf("block %d of the key window is stored as %+v", hot, b.blockInfo)
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	if hot != r.blocks.len() || found != r.extent || !r.extentFits() {
		return fmt.Errorf("%d of %d blocks of the key window are stored; the extent is %+v, want %+v", hot, r.blocks.len(), r.extent, found)
	}
	return store.Scan(tombstoneKey(r.path, 0), tombstoneKey(r.path, r.unretracted), false, func(k, _ []byte) bool {
		panic(fmt.Sprintf("tombstone %q is before %d", k, r.unretracted))
	})
}

// HasSplitRule reports whether a split knows where a kind of key belongs.
func HasSplitRule(kind byte) bool {
	rule := splitRules[kind]
	return rule.name != nil || rule.stays || rule.blanked
}

// ReviewBytes returns the size of the review items with a text, as it is counted and as it is stored.
func (s *Shard) ReviewBytes() (counted, stored uint64) {
	stored, _ = (&Shard{reviews: reviewTotals{bytes: 1}}).reviewBytesIn(s.store)
	return s.reviews.bytes, stored
}

// ID returns the number of the shard.
func (s *Shard) ID() uint32 { return s.id }
