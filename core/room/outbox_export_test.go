package room

import (
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/machinetest"
)

// checkOutbox compares the references and the users who are away with the store.
func (s *Shard) checkOutbox(store machine.Reader) error {
	if len(s.sanctionChanges) > 0 {
		return fmt.Errorf("%d changes of sanctions are left", len(s.sanctionChanges))
	}
	count := func(kind byte) int { return len(machinetest.Keys(store, kind)) }
	o := s.outbox
	if o == nil {
		if n := count(keyEvent) + count(keyNumbers) + count(keyCursors) + count(keyWebhooks) + count(keyAway); n > 0 {
			return fmt.Errorf("%d records for webhooks, but there were never any", n)
		}
		return nil
	}
	bytes, all, refs := 0, 0, map[*room]int{}
	for q := range o.queues {
		queue := &o.queues[q]
		for i := range queue.refs.len() {
			ref := queue.refs.at(i)
			bytes += ref.bytes
			all++
			if _, ok, _ := store.Get(eventKey(q, queue.first+uint64(i))); !ok {
				return fmt.Errorf("reference %d of queue %d is not stored", queue.first+uint64(i), q)
			}
			if ref.room != nil {
				refs[ref.room]++
				if s.rooms[ref.room.name] != ref.room || ref.room.oldest == 0 || ref.room.oldest > ref.room.events.from || ref.last < ref.room.events.from {
					return fmt.Errorf("room %s has not kept the messages up to %d", ref.room.name, ref.last)
				}
			}
		}
		for _, h := range o.hooks {
			if h.cursors[q] < o.passed[q] || h.cursors[q] >= queue.next() || h.dirty {
				return fmt.Errorf("webhook %s has received %d of queue %d", h.Name, h.cursors[q], q)
			}
		}
	}
	if int64(bytes) != o.bytes || all != count(keyEvent) || len(o.hooks) != count(keyCursors) {
		return fmt.Errorf("%d references with %d bytes, counted %d; %d and %d cursors are stored", all, bytes, o.bytes, count(keyEvent), count(keyCursors))
	}
	if o.erasures.len() != count(keyErasure) {
		return fmt.Errorf("%d erasures, %d are stored", o.erasures.len(), count(keyErasure))
	}
	away := 0
	for _, r := range s.rooms {
		if r.events == nil {
			continue
		}
		away += len(r.events.away)
		if r.events.refs != refs[r] {
			return fmt.Errorf("room %s has %d references, counted %d", r.name, refs[r], r.events.refs)
		}
		if _, ok := r.events.away[everybody]; ok && r.members > 0 {
			return fmt.Errorf("room %s has members, and was vacated", r.name)
		}
		for user := range r.events.away {
			if r.users[user] != nil {
				return fmt.Errorf("%s is in room %s, and away", user, r.name)
			}
		}
	}
	if away != count(keyAway) {
		return fmt.Errorf("%d users are away, %d are stored", away, count(keyAway))
	}
	return nil
}
