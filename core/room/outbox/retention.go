package outbox

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Retention keeps a replay from revealing messages that have left their room's history: their events are sent without
// content. With the zero value, all events keep their content.
//
// For example, a webhook has acknowledged the records up to 50, and an operator moves its cursor back to 20. The
// records 21 to 50 are then replays, and lose the content of expired messages. From 51 on, the webhook gets every
// event in full, because it has not received them before.
type Retention struct {
	// HighestAcknowledged is the number of the newest record that the webhook has ever acknowledged. Later records are
	// not replays, so they keep their content.
	HighestAcknowledged uint64
	// FirstRetainedSeq returns the oldest seq in a room's history.
	FirstRetainedSeq func(room string) (uint64, *protocol.Error)
}

// HighestAcknowledged returns the number of the newest record of a queue that a webhook has ever acknowledged. It is
// ahead of the webhook's cursor while a replay runs.
func (o *Outbox) HighestAcknowledged(webhook string, queue uint32) uint64 {
	hook := o.hook(webhook)
	if hook == nil || queue >= rpc.EventQueues {
		return 0
	}
	return max(hook.cursors[queue], hook.acknowledged[queue])
}

// removeExpiredContent removes the content of expired messages from the events of a record, if that is a replay.
func (e *eventReader) removeExpiredContent(rec *record) *protocol.Error {
	isReplay := e.lastRead < e.retention.HighestAcknowledged
	if !isReplay || len(e.found) == 0 {
		return nil
	}

	firstSeq, known := e.firstRetainedSeqs[rec.room]
	if !known {
		var err *protocol.Error
		firstSeq, err = e.retention.FirstRetainedSeq(rec.room)
		if err != nil {
			return err
		}
		e.firstRetainedSeqs[rec.room] = firstSeq
	}

	for _, event := range e.found {
		isExpired := event.Seq != 0 && event.Seq < firstSeq
		if !isExpired {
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
