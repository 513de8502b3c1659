package transport

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/barrage-im/barrage/protocol"
)

// replyMark precedes a frame among Server-Sent Events. Events never contain it, because JSON
// escapes control characters.
const replyMark = 0

// CutEvents splits bytes of the format Events, which mixes two things. What is the same for all readers of a room
// is already encoded as Server-Sent Events, and can be written to a response unchanged. Any other frame, such as a
// reply, is a line of JSON after replyMark, and the caller must handle it for its reader. CutEvents returns the events
// up to the first such frame, that frame (nil if there is none), and the rest.
func CutEvents(b []byte) (events, frame, rest []byte) {
	events, rest, found := bytes.Cut(b, []byte{replyMark})
	if found {
		frame, rest, _ = bytes.Cut(rest, []byte{'\n'})
	}
	return events, frame, rest
}

// An Event is one Server-Sent Event (HTML standard, section 9.2).
type Event struct {
	// Epoch and Seq are the event's id, from which a reader resumes. Without an epoch the
	// reader's position stays as it is.
	Epoch string
	Seq   uint64
	Name  string // empty for a message
	Data  []byte // JSON on one line
}

// Append appends the event's text.
func (e Event) Append(dst []byte) []byte {
	if e.Epoch != "" {
		dst = append(append(dst, "id: "...), e.Epoch...)
		dst = append(strconv.AppendUint(append(dst, '.'), e.Seq, 10), '\n')
	}
	if e.Name != "" {
		dst = append(append(append(dst, "event: "...), e.Name...), '\n')
	}
	text := bytes.NewBuffer(append(dst, "data: "...))
	json.HTMLEscape(text, e.Data)
	return append(text.Bytes(), '\n', '\n')
}

// MessageEvent returns the event for a message in JSON. retracts is the seq of the message that it retracts, or 0.
func MessageEvent(epoch string, seq, retracts uint64, message []byte) Event {
	e := Event{Epoch: epoch, Seq: seq, Data: message}
	if retracts != 0 {
		e.Name = "retract"
	}
	return e
}

// GapEvent returns the event for a gap in JSON. It moves the reader to the end of the gap, or
// to seq if that is later.
func GapEvent(seq uint64, gap []byte) Event {
	var g struct {
		Last  uint64
		Epoch string
	}
	_ = json.Unmarshal(gap, &g) // package protocol has encoded it
	return Event{Epoch: g.Epoch, Seq: max(g.Last, seq), Name: "gap", Data: gap}
}

func encodeBatchEvents(epoch string, merged, dropped uint64, records []byte) ([]byte, error) {
	events := make([]byte, 0, 2*len(records)+64)
	if merged+dropped > 0 {
		events = Event{Name: "sample", Data: fmt.Appendf(nil, `{"dropped":%d,"merged":%d}`, dropped, merged)}.Append(events)
	}
	var message []byte
	var damaged error
	err := protocol.ForEachMarkedRecord(records, func(seq uint64, mark protocol.RecordMark, record []byte) bool {
		message, damaged = protocol.AppendRecordsJSON(message[:0], record)
		events = MessageEvent(epoch, seq, mark.Retracts, message).Append(events)
		return damaged == nil
	})
	if err := cmp.Or(err, damaged); err != nil {
		return nil, err
	}
	return events, nil
}

// appendFrameEvents converts JSON frames to the format Events: see CutEvents. Frames that are not replies have no
// request id, so they begin with their name, as in {"gap":{...}}.
func appendFrameEvents(dst, frames []byte) []byte {
	for frame := range bytes.Lines(frames) {
		name, body, _ := bytes.Cut(bytes.TrimPrefix(frame, []byte(`{"`)), []byte(`":`))
		body = bytes.TrimSuffix(body, []byte("}\n"))
		switch string(name) {
		case "gap":
			dst = GapEvent(0, body).Append(dst)
		case "presence", "room", "reactions":
			dst = Event{Name: string(name), Data: body}.Append(dst)
		default:
			dst = append(append(dst, replyMark), frame...)
		}
	}
	return dst
}
