package outbox

import "github.com/barrage-im/barrage/protocol/rpc"

// regionChange is the part of a record that is about a region. Such records have no room, so all of them are in the
// same queue, in order.
type regionChange struct {
	name                    string // empty: control has compacted changes before this shard could copy them
	state, previous, reason string
}

// noteRegions stores a record for each change of a region whose number is above lastStored.
func (o *Outbox) noteRegions(changes []*rpc.RegionChange, lastStored uint64) {
	note := func(wallMS int64, c *regionChange) {
		o.add(QueueOf(""), &record{time: o.tx.Time, wallMS: wallMS, bytes: 2 * recordOverhead, region: c}, nil)
	}

	for _, c := range changes {
		if c.Number <= lastStored {
			continue
		}
		if c.Number > lastStored+1 {
			// Changes are missing. Readers report an empty one as a loss.
			note(c.TimeMs, &regionChange{})
		}
		note(c.TimeMs, &regionChange{c.Region, c.State, c.Previous, c.Reason})
		lastStored = c.Number
	}
}

// readRegion finds the event of a record that is about a region. The webhook's patterns of rooms do not apply.
func (e *eventReader) readRegion(rec *record) {
	if !e.hook.WantsEvent(rpc.EventRegionChanged) {
		return
	}

	change := rec.region
	event := &rpc.RoomEvent{
		Id:       e.id(),
		Type:     rpc.EventRegionChanged,
		TimeMs:   rec.wallMS,
		Region:   change.name,
		State:    change.state,
		Previous: change.previous,
		Reason:   change.reason,
	}
	if change.name == "" {
		event.Type = rpc.EventLost
		event.Seq = e.lastRead + 1
		event.Last = e.lastRead + 1
		event.Reason = rpc.LostBehind
	}
	e.keepIfWanted(event)
}
