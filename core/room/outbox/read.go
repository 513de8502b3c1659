package outbox

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Limits of one rpc.RoomEvents. A federation process sends it as one request, or divides it.
const (
	maxEvents     = 100
	maxEventsSize = 256 << 10 // bytes; a single event may be larger
	// readEvents is about how many events one call of Events reads. Its last batch is seldom full, and takes the receiver
	// as long as a full one, so a call reads many batches.
	readEvents = 10 * maxEvents
	// maxScanned bounds the records that one call of Events reads. Most of them may be of no interest to the
	// webhook.
	maxScanned = 1000
)

// Events reads the events that a webhook wants from a queue, beginning with record number after+1. It returns about
// readEvents events, or more if they belong to one record. passed is the number of the last record that was read, even
// if the webhook wants none of its events.
//
// The cursor of a batch that ends within a record is that of the record before. So after an interruption, all
// events of that record are sent again.
//
// Errors: Corrupt; Unavailable (the reader's own error).
func Events(r machine.Reader, shard uint32, w *rpc.Webhook, queue uint32, after uint64, retention Retention) (batches []*rpc.RoomEvents, passed uint64, err *protocol.Error) {
	if w == nil || queue >= rpc.EventQueues {
		return nil, after, nil
	}

	first, lastLossAt, err := readNumbers(r)
	if err != nil {
		return nil, after, err
	}
	e := newEventReader(r, shard, w, queue, after, retention)
	if e.shifts, err = readShifts(r); err != nil {
		return nil, after, err
	}
	var originsErr error
	e.origins, originsErr = readOrigins(r)
	if errors.Is(originsErr, machine.ErrCorrupt) {
		return nil, after, protocol.Errorf(protocol.Corrupt, "the origins of events cannot be read from this replica")
	} else if originsErr != nil {
		return nil, after, protocol.Errorf(protocol.Unavailable, "read events: %v", originsErr)
	}

	// Records that were deleted before the webhook received them are reported as one event.
	if from := first[queue]; after+1 < from {
		e.add(&rpc.RoomEvent{
			Id:   fmt.Sprintf("%d-%d-%d-to-%d", shard, queue, e.shifts.original(e.queue, after+1), e.shifts.original(e.queue, from-1)),
			Type: rpc.EventLost, TimeMs: lastLossAt, Seq: after + 1, Last: from - 1,
			Reason: rpc.LostBehind,
		})
		e.lastRead = from - 1
	}

	records, err := e.scan(e.lastRead)
	e.blocks = newBlockReader(r, records)
	return e.expand(records, err)
}

func newEventReader(r machine.Reader, shard uint32, w *rpc.Webhook, queue uint32, after uint64, retention Retention) *eventReader {
	return &eventReader{
		store:             r,
		shard:             shard,
		queue:             int(queue),
		hook:              newHook(w),
		retention:         retention,
		firstRetainedSeqs: map[string]uint64{},
		lastRead:          after,
		batch:             &rpc.RoomEvents{Cursor: after},
	}
}

// expand turns records into batches of events, and also returns the number of the last record that it has expanded. err
// is the error from reading the records, if any. An error is returned only if no progress was made.
func (e *eventReader) expand(records []record, err *protocol.Error) ([]*rpc.RoomEvents, uint64, *protocol.Error) {
	after := e.lastRead
	for i := 0; i < len(records) && err == nil && e.count < readEvents && e.totalBytes < maxEventsSize; i++ {
		e.found = e.found[:0]
		e.index = 0
		err = e.read(&records[i])
		if err == nil {
			for _, event := range e.found {
				e.add(event)
			}
			e.lastRead++
		}
	}

	if err != nil && e.lastRead == after && e.count == 0 {
		return nil, after, err
	}
	if len(e.batch.Events) > 0 { // the events before an error are complete; the next call returns the error
		e.closeBatch()
	}
	return e.batches, e.lastRead, nil
}

// eventReader expands records to events.
type eventReader struct {
	store   machine.Reader // nil for recent records, which need nothing from it
	shard   uint32
	queue   int
	hook    *hook
	shifts  shifts
	origins origins
	blocks  blockReader

	retention         Retention
	firstRetainedSeqs map[string]uint64 // results of retention.FirstRetainedSeq

	lastRead   uint64           // number of the last record that was read completely
	index      int              // of the next event in its record
	found      []*rpc.RoomEvent // in the record that is being read
	batches    []*rpc.RoomEvents
	batch      *rpc.RoomEvents // the last one, which is not in batches yet
	batchBytes int             // bytes of batch
	count      int             // of all events
	totalBytes int             // of all events
}

// readNumbers returns the number of each queue's oldest record, and when undelivered records were last deleted.
func readNumbers(r machine.Reader) (first [rpc.EventQueues]uint64, lastLossAt int64, _ *protocol.Error) {
	k := []byte{keyspace.Numbers}
	v, ok, err := r.Get(k)
	switch {
	case err != nil:
		return first, 0, protocol.Errorf(protocol.Unavailable, "read events: %v", err)
	case !ok:
		return first, 0, nil
	}

	content, err := machine.OpenValue(k, v)
	if err == nil {
		if first, lastLossAt, _, ok = decodeNumbers(content); ok {
			return first, lastLossAt, nil
		}
	}
	return first, 0, protocol.Errorf(protocol.Corrupt, "the numbers of events cannot be read from this replica")
}

// scan reads the records after a number.
func (e *eventReader) scan(after uint64) (records []record, damage *protocol.Error) {
	err := e.store.Scan(eventKey(e.queue, after+1), []byte{keyspace.Event, byte(e.queue) + 1}, false /* reverse */, func(k, v []byte) bool {
		content, err := machine.OpenValue(k, v)
		rec := record{}
		ok := false
		if err == nil {
			rec, ok = decodeRecord(content)
		}

		after++
		if !ok || binary.BigEndian.Uint64(k[2:]) != after {
			damage = protocol.Errorf(protocol.Corrupt, "event %d of queue %d cannot be read from this replica", after, e.queue)
			return false
		}
		records = append(records, rec)
		return len(records) < maxScanned
	})
	if err != nil {
		return nil, protocol.Errorf(protocol.Unavailable, "read events: %v", err)
	}

	if len(records) > 0 { // the next call returns the error
		damage = nil
	}
	return records, damage
}

// add appends an event to the last batch, or to a new one if that is full.
func (e *eventReader) add(event *rpc.RoomEvent) {
	size := proto.Size(event)
	if n := len(e.batch.Events); n == maxEvents || n > 0 && e.batchBytes+size > maxEventsSize {
		e.closeBatch()
	}
	e.batch.Events = append(e.batch.Events, event)
	e.batchBytes += size
	e.totalBytes += size
	e.count++
}

func (e *eventReader) closeBatch() {
	e.batch.Cursor = e.lastRead
	e.batches = append(e.batches, e.batch)
	e.batch = &rpc.RoomEvents{}
	e.batchBytes = 0
}

// wantsEventsOf reports whether a webhook gets the events of a room. Those of a rollout's canary go only to a webhook
// with a pattern that names canaries. The shard stores them all the same, so this rule needs no level.
func wantsEventsOf(w *rpc.Webhook, room string) bool {
	if !experience.IsCanaryRoom(room) {
		return w.WantsRoom(room)
	}
	return slices.ContainsFunc(w.GetRooms(), func(pattern string) bool {
		return strings.Contains(pattern, "canary") && protocol.MatchPattern(pattern, room)
	})
}

// read collects the wanted events of one record in e.found. Unwanted events advance e.index too, so that an event has
// the same id for every webhook.
func (e *eventReader) read(rec *record) *protocol.Error {
	if rec.region != nil {
		e.readRegion(rec)
		return nil
	}
	if rec.loss != nil {
		e.readLoss(rec)
		return nil
	}
	if rec.decision != nil && rec.decision.event == rpc.EventUserErased {
		e.readErasure(rec)
		return nil
	}

	about, known := AboutRoom(rec.room)
	if known && !wantsEventsOf(e.hook.Webhook, about) {
		return nil
	}

	addEvent := func(kind string, wallMS int64) *rpc.RoomEvent {
		event := &rpc.RoomEvent{Id: e.id(), Type: kind, TimeMs: wallMS, Room: about, Epoch: rec.epoch, Members: rec.members}
		e.keepIfWanted(event)
		return event
	}

	if rec.occupied {
		addEvent(rpc.EventRoomOccupied, rec.wallMS)
	}
	if d := rec.decision; d != nil {
		d.fill(addEvent(d.event, rec.wallMS))
	}
	for i, p := range rec.joined {
		event := addEvent(rpc.EventMemberJoined, rec.wallMS)
		event.User = p.id
		event.Name = p.name
		if rec.profiles != nil {
			event.Profile = []byte(rec.profiles[i])
		}
	}

	if rec.count > 0 {
		if err := e.messages(rec, about); err != nil {
			return err
		}
	}
	for _, c := range rec.sanctions {
		kind := rpc.EventSanctionEnded
		if c.given {
			kind = rpc.EventSanctionGiven
		}
		event := addEvent(kind, rec.wallMS)
		event.Members = 0
		event.User = c.user
		event.Action = c.action
		event.UntilMs = c.until
		event.Actor = c.actor
		event.Reason = c.reason
	}

	for _, p := range rec.left {
		event := addEvent(rpc.EventMemberLeft, p.wallMS)
		event.User = p.id
		event.Name = p.name
	}
	if rec.unknown {
		addEvent(rpc.EventMembersUnknown, rec.wallMS)
	}
	if rec.vacated {
		addEvent(rpc.EventRoomVacated, rec.vacatedAt)
	}
	return e.eraseNames(rec)
}

// keepIfWanted keeps an event of the current record, if the webhook wants its type.
func (e *eventReader) keepIfWanted(event *rpc.RoomEvent) {
	if e.hook.kinds&kindOf(event.Type) != 0 {
		e.found = append(e.found, event)
	}
}

// id returns the id of the next event of a record.
// For example, "1-7-1042-0" is the first event of record 1042 in queue 7 of shard 1.
func (e *eventReader) id() string {
	e.index++
	id := strconv.AppendUint(make([]byte, 0, 64), uint64(e.origins.shardOf(e.shard, e.queue, e.lastRead+1)), 10)
	for _, n := range [...]uint64{uint64(e.queue), e.shifts.original(e.queue, e.lastRead+1), uint64(e.index - 1)} {
		id = strconv.AppendUint(append(id, '-'), n, 10)
	}
	return string(id)
}

// messages finds the events of a block.
func (e *eventReader) messages(rec *record, about string) *protocol.Error {
	if e.hook.kinds&(kindPublished|kindRetracted|kindPurged|kindHeld) == 0 {
		e.index += int(rec.count)
		return nil
	}

	if err := e.blocks.each(rec, func(m *wire.Message, encoded []byte) { e.message(rec, about, m, encoded) }); err != nil {
		return err
	}
	return e.removeExpiredContent(rec)
}

// message finds the event of one message. Messages that only their senders and moderators see were not published.
func (e *eventReader) message(rec *record, about string, m *wire.Message, encoded []byte) {
	event := &rpc.RoomEvent{Id: e.id(), TimeMs: m.TimeMs, Room: about, Epoch: rec.epoch, Seq: m.Seq, User: m.Sender, Name: m.Name}
	switch {
	case protocol.IsFeed(rec.room):
		if event.Room == "" {
			event.Room = heldRoom(m)
		}
		if m.Kind != protocol.KindHeld || !wantsEventsOf(e.hook.Webhook, event.Room) {
			return
		}
		event.Type = rpc.EventMessageHeld
		event.Message = encoded
	case m.Cleared: // it has an event of its own, because receivers take a purge of all users for a deletion
		return
	case m.Purge != "":
		event.Type = rpc.EventMessagePurged
		event.User = m.Purge
		event.Name = ""
		event.Actor = m.Sender
		event.Reason = m.Text
	case m.Retracts != 0:
		event.Type = rpc.EventMessageRetracted
		event.Seq = m.Retracts
		event.Actor = m.Sender
		event.Reason = m.Text
		var shadow bool
		event.User, event.Name, shadow = e.author(rec, m.Retracts)
		if shadow {
			return
		}
	case m.Shadow:
		return
	default:
		event.Type = rpc.EventMessagePublished
		event.Message = encoded
	}
	e.keepIfWanted(event)
}

// author returns the author of a message that was retracted. It returns nothing if the message is no longer
// stored.
func (e *eventReader) author(rec *record, seq uint64) (user, name string, shadow bool) {
	page, err := msglog.History(e.store, msglog.View{Room: rec.room, Epoch: rec.epoch, First: seq, Head: seq}, seq, 1 /* limit */, 0 /* maxBytes */, false /* reverse */)
	if err != nil || page.Count != 1 {
		return "", "", false
	}

	_, encoded, _, ok := protocol.NextRecord(page.Records)
	m := &wire.Message{}
	if !ok || proto.Unmarshal(encoded, m) != nil {
		return "", "", false
	}
	return m.Sender, m.Name, m.Shadow
}

// heldRoom returns the room that a message of a moderation feed is about. It is only needed if the room's name is too
// long to be part of the moderation feed's name.
func heldRoom(m *wire.Message) string {
	var item struct {
		Room string `json:"room"`
	}
	if json.Unmarshal(m.Data, &item) != nil {
		return ""
	}
	return item.Room
}
