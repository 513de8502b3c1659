package outbox

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Retention keeps a replay from revealing messages that have left their room's history: their events are sent without
// content. With the zero value, all events keep their content.
type Retention struct {
	// Replayed is the number of the newest record that the webhook has ever acknowledged. Later records are not replays, so
	// they keep their content.
	Replayed uint64
	// First returns the oldest seq in a room's history.
	First func(room string) (uint64, *protocol.Error)
}

// Replayed returns the number up to which a webhook has acknowledged a queue, whatever replays have done to its cursor.
func (o *Outbox) Replayed(webhook string, queue uint32) uint64 {
	h := o.hook(webhook)
	if h == nil || queue >= rpc.EventQueues {
		return 0
	}
	return max(h.cursors[queue], h.acknowledged[queue])
}

// expire removes the content of expired messages from the events that were found in a replayed record.
func (e *eventReader) expire(rec *record) *protocol.Error {
	if e.lastRead >= e.retention.Replayed || len(e.found) == 0 {
		return nil
	}

	first, known := e.firsts[rec.room]
	if !known {
		var err *protocol.Error
		first, err = e.retention.First(rec.room)
		if err != nil {
			return err
		}
		e.firsts[rec.room] = first
	}

	for _, event := range e.found {
		if event.Seq == 0 || event.Seq >= first {
			continue
		}
		event.Name = "" // also that of a retracted message's author
		if event.Message != nil {
			event.Message = expiredMessage(event)
		}
	}
	return nil
}

// expiredMessage returns an event's message with only its seq, time and sender.
func expiredMessage(event *rpc.RoomEvent) []byte {
	body, _ := proto.Marshal(&wire.Message{Sender: event.User}) // it was decoded, so it is valid
	marked := protocol.AppendMarkedRecord(nil, event.Seq, event.TimeMs, protocol.RecordMark{Gone: protocol.GoneExpired}, body)
	_, encoded, _, _ := protocol.NextRecord(marked)
	return encoded
}
