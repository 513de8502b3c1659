package outbox

import (
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/presence"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Room is the outbox's state for one room. The zero value is ready to use.
type Room struct {
	version uint64 // the version of the webhook table for which wanted was computed
	wanted  kinds  // the types of this room's events that at least one webhook wants

	peak shrink.Peak        // of away
	away map[string]absence // departures that are not reported yet, by user; see departures.go
}

// A Change is what a log entry has done to a room.
type Change struct {
	Log       *msglog.Log   // after its block was closed
	Block     *msglog.Block // that block; nil: none
	Members   uint64
	Roster    *presence.Changes // nil: none
	Moderated bool              // whether its sanctions or its slow mode have changed
	Due       bool              // whether its timer has fired
}

// AddRoom stores the events of a change that webhooks want.
func (o *Outbox) AddRoom(r *Room, c Change) {
	l := c.Log
	if r.version != o.version {
		r.version = o.version
		r.wanted = o.kindsOf(l.Name())
	}
	if r.wanted == 0 && !r.Pending() {
		return
	}

	rec := record{room: l.Name(), epoch: l.Epoch(), members: c.Members}
	count, size, retracts := l.Appended()
	wantsMessages := r.wanted&(kindPublished|kindHeld) != 0
	wantsRetractions := r.wanted&(kindRetracted|kindPurged) != 0
	if count > 0 && (wantsMessages || wantsRetractions && retracts) {
		rec.first = l.Head() + 1 - uint64(count)
		rec.count = count
		rec.bytes = int(size)
		rec.messages = c.Block.Records
	}

	d := departures{Room: r, tx: o.tx, path: l.Path()}
	if c.Roster != nil {
		d.addMembers(c.Roster, &rec)
	}
	if c.Due && r.Pending() {
		d.report(&rec)
	}
	if c.Moderated {
		o.takeSanctions(r.wanted, &rec)
	}

	o.addEvents(&rec, l)
	if retracts {
		// The cached records may have the retracted text.
		o.queues[QueueOf(rec.room)].recent.keep(0)
	}
}

// EndEntry stores the remaining events of an entry, after all calls of AddRoom, and returns the entry's effects.
func (o *Outbox) EndEntry() Effects {
	o.addOrphanedSanctions()
	for i := range o.decisions {
		o.addEvents(&o.decisions[i], nil)
	}

	effects := o.effects
	o.decisions = nil
	o.effects = Effects{}
	return effects
}

// AddSanction records a sanction that was given or has ended. actor and reason say who did it and why.
func (o *Outbox) AddSanction(room string, sanction *rpc.Sanction, given bool, actor, reason string) {
	if o.Active() && sanction.Action != rpc.ActionOut {
		o.sanctionChanges = append(o.sanctionChanges, sanctionChange{
			room:   room,
			given:  given,
			user:   sanction.User,
			action: sanction.Action,
			until:  sanction.UntilMs,
			actor:  actor,
			reason: reason,
		})
	}
}

// addOrphanedSanctions stores the changed sanctions of rooms that do not exist.
func (o *Outbox) addOrphanedSanctions() {
	for i := range o.sanctionChanges {
		if name := o.sanctionChanges[i].room; name != "" {
			rec := record{room: name}
			o.takeSanctions(o.kindsOf(name), &rec)
			o.addEvents(&rec, nil)
		}
	}
	clear(o.sanctionChanges)
	o.sanctionChanges = o.sanctionChanges[:0]
}

func (o *Outbox) addEvents(rec *record, l *msglog.Log) {
	if !rec.empty() {
		rec.time = o.tx.Time
		rec.wallMS = o.tx.WallTimeMS()
		rec.bytes += recordOverhead * (1 + len(rec.joined) + len(rec.left) + len(rec.sanctions))
		o.add(QueueOf(rec.room), rec, l)
	}
}

// takeSanctions moves the entry's wanted changes of sanctions in a room to that room's record.
func (o *Outbox) takeSanctions(wanted kinds, rec *record) {
	for i := range o.sanctionChanges {
		c := &o.sanctionChanges[i]
		if c.room != rec.room {
			continue
		}
		if c.given && wanted&kindGiven != 0 || !c.given && wanted&kindEnded != 0 {
			rec.sanctions = append(rec.sanctions, *c)
		}
		c.room = "" // marks the change as taken
	}
}
