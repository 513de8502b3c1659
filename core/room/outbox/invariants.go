package outbox

import (
	"fmt"
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/presence"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// CheckInvariants is for tests. It compares the references with the logs of all rooms, and with a store. count returns
// the number of stored keys of a kind.
func (o *Outbox) CheckInvariants(store machine.Reader, count func(kind byte) int, logs iter.Seq[*msglog.Log]) error {
	if len(o.sanctionChanges) > 0 {
		return fmt.Errorf("%d changes of sanctions are left", len(o.sanctionChanges))
	}
	if !o.enabled {
		if n := count(keyspace.Event) + count(keyspace.Numbers) + count(keyspace.Cursors) + count(keyspace.Webhooks) + count(keyspace.Away); n > 0 {
			return fmt.Errorf("%d records for webhooks, but there were never any", n)
		}
		return nil
	}

	bytes := 0
	refCount := 0
	refsByLog := map[*msglog.Log]int{}
	for q := range o.queues {
		queue := &o.queues[q]
		if err := o.checkRecent(store, uint32(q)); err != nil {
			return err
		}

		for i := range queue.refs.Len() {
			ref := queue.refs.At(i)
			bytes += ref.bytes
			refCount++
			if _, ok, _ := store.Get(eventKey(q, queue.first+uint64(i))); !ok {
				return fmt.Errorf("reference %d of queue %d is not stored", queue.first+uint64(i), q)
			}
			if ref.log != nil {
				refsByLog[ref.log]++
				if _, from := ref.log.Pins(); ref.last < from {
					return fmt.Errorf("room %s has not kept the messages up to %d", ref.name, ref.last)
				}
			}
		}

		for _, h := range o.hooks {
			if h.cursors[q] < o.delivered[q] || h.cursors[q] >= queue.next() || h.dirty {
				return fmt.Errorf("webhook %s has received %d of queue %d", h.Name, h.cursors[q], q)
			}
		}
	}

	if int64(bytes) != o.bytes || refCount != count(keyspace.Event) || len(o.hooks) != count(keyspace.Cursors) {
		return fmt.Errorf("%d references with %d bytes, counted %d; %d and %d cursors are stored", refCount, bytes, o.bytes, count(keyspace.Event), count(keyspace.Cursors))
	}
	if o.erasures.Len() != count(keyspace.Erasure) {
		return fmt.Errorf("%d erasures, %d are stored", o.erasures.Len(), count(keyspace.Erasure))
	}

	for l := range logs {
		if pins, _ := l.Pins(); pins != refsByLog[l] {
			return fmt.Errorf("room %s has %d references, counted %d", l.Name(), refsByLog[l], pins)
		}
		delete(refsByLog, l)
	}
	if len(refsByLog) > 0 {
		return fmt.Errorf("%d dropped rooms have references", len(refsByLog))
	}
	return nil
}

// CheckInvariants is for tests. It compares the departures with the roster, and returns their number.
func (r *Room) CheckInvariants(roster *presence.Roster) (int, error) {
	for user := range r.away {
		if roster.Has(user) || user == everybody && roster.Members() > 0 {
			return 0, fmt.Errorf("%q is present, and away", user)
		}
	}
	return len(r.away), nil
}

// checkRecent compares the events of a queue's recent records with those in the store.
func (o *Outbox) checkRecent(store machine.Reader, queue uint32) error {
	q := &o.queues[queue]
	if q.recent.records.Len() == 0 {
		return nil
	}

	after := q.next() - uint64(q.recent.records.Len()) - 1
	for _, h := range o.hooks {
		got, _, _ := o.Tail(queue, after).Events(h.Webhook, Retention{})
		want, _, err := Events(store, o.tx.Shard, h.Webhook, queue, after, Retention{})
		if err != nil {
			return err
		}
		if !slices.EqualFunc(got, want, func(a, b *rpc.RoomEvents) bool { return proto.Equal(a, b) }) {
			return fmt.Errorf("queue %d has %v in memory, and %v in the store", queue, got, want)
		}
	}
	return nil
}
