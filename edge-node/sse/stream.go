package sse

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// comment is a line that readers ignore. It keeps proxies from closing the connection.
var comment = []byte(":\n\n")

// A stream converts what its session sends into the text of one response, and into the commands
// that a client would send. It does no I/O.
type stream struct {
	header http.Header // of the response; nil once it has been written
	join   joinRequest
	// chunked lets a client tell the end of the response from a crash. HTTP/1.0 has no chunks.
	chunked bool
	ended   bool // nothing is written any more

	out      []byte              // for the socket
	commands []*wire.ClientFrame // for the session
}

// begun reports whether the HTTP status and header have been written.
func (s *stream) begun() bool { return s.header == nil }

// send queues a command for the session, as if the client had sent it.
func (s *stream) send(f *wire.ClientFrame) { s.commands = append(s.commands, f) }

// deliver writes the events in b, and acts on the frames between them.
func (s *stream) deliver(b []byte) {
	for len(b) > 0 && !s.ended {
		events, frame, rest := transport.CutEvents(b)
		s.write(events)
		if frame != nil {
			s.handle(frame)
		}
		b = rest
	}
}

// A reply is a frame that the session sends to this reader alone. It has a field for each kind that handle acts on.
type reply struct {
	Connected *struct{}
	Joined    *joined
	Reactions json.RawMessage
	Room      json.RawMessage
	Heartbeat *struct{ Seq uint32 }
	Sanction  *wire.Sanction
	Reconnect *struct {
		WaitMax int64 `json:"wait_max_ms"`
	}
	Error, Close *struct {
		Code     protocol.Code
		Message  string
		Retry    int64 `json:"retry_after_ms"`
		Sanction *wire.Sanction
	}
}

// joined is the reply to join and, without its gap and messages, the data of the first event.
type joined struct {
	Room      string            `json:"room"`
	Epoch     string            `json:"epoch"`
	Head      uint64            `json:"head"`
	First     uint64            `json:"first"`
	Members   uint64            `json:"members"`
	Recovered bool              `json:"recovered,omitempty"`
	Survive   string            `json:"survive,omitempty"`
	State     json.RawMessage   `json:"state,omitempty"`
	Role      string            `json:"role,omitempty"`
	Rights    json.RawMessage   `json:"rights,omitempty"`
	Ignored   []string          `json:"ignored,omitempty"` // the unknown parameters of the request's URL
	Gap       json.RawMessage   `json:"gap,omitempty"`
	Messages  []json.RawMessage `json:"messages,omitempty"`
}

// handle acts on one frame of the session.
func (s *stream) handle(b []byte) {
	var f reply
	if err := json.Unmarshal(b, &f); err != nil {
		s.refuse(protocol.Errorf(protocol.CloseInternal, "internal server error; connect again"))
		return
	}

	switch {
	case f.Connected != nil:
		s.send(&wire.ClientFrame{Id: 2, Command: &wire.ClientFrame_Join{Join: s.join.Join}})
	case f.Joined != nil:
		s.begin(f.Joined)
	case f.Reactions != nil:
		s.write(transport.Event{Name: "reactions", Data: f.Reactions}.Append(nil))
	case f.Room != nil:
		s.write(transport.Event{Name: "room", Data: f.Room}.Append(nil))
	case f.Heartbeat != nil:
		s.write(comment)
		s.send(&wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: &wire.HeartbeatAck{Seq: f.Heartbeat.Seq}}})
	case f.Sanction != nil && f.Sanction.GetAction() == protocol.Ban: // the session has left the room
		s.refuse(&protocol.Error{Code: cmp.Or(protocol.Code(f.Sanction.GetCode()), protocol.Banned), Message: cmp.Or(f.Sanction.GetReason(), "you were removed from this room"), Sanction: f.Sanction})
	case f.Reconnect != nil: // the stream ends, and the client comes back with its last id
		s.end(f.Reconnect.WaitMax)
	case f.Error != nil:
		s.refuse(&protocol.Error{Code: f.Error.Code, Message: f.Error.Message, RetryAfter: f.Error.Retry, Sanction: f.Error.Sanction})
	case f.Close != nil:
		s.refuse(&protocol.Error{Code: f.Close.Code, Message: f.Close.Message, RetryAfter: f.Close.Retry})
	}
}

// begin writes the reply to join as the first events.
func (s *stream) begin(j *joined) {
	gap := j.Gap
	messages := make([]transport.Event, len(j.Messages))
	for i, raw := range j.Messages {
		var m struct{ Seq, Retracts uint64 }
		_ = json.Unmarshal(raw, &m) // it is part of a frame that has been parsed
		messages[i] = transport.MessageEvent(j.Epoch, m.Seq, m.Retracts, raw)
	}

	// The gap and the messages get their own events.
	j.Messages = nil
	j.Gap = nil
	j.Ignored = s.join.ignored

	// Find the seq after which the client must resume if it gets nothing more.
	var skipped struct{ Last uint64 }
	_ = json.Unmarshal(gap, &skipped) // 0 without a gap, or with a new epoch
	position := j.Head
	switch {
	case skipped.Last > 0: // the messages up to the head are still to come
		position = skipped.Last
	case j.Recovered && s.join.Since != nil:
		position = *s.join.Since
	case len(messages) > 0:
		position = messages[0].Seq - 1
	}

	if gap == nil {
		s.event(transport.Event{Epoch: j.Epoch, Seq: position, Name: "joined"}, j)
	} else { // joined has no id: if the stream breaks before the gap, the client must not resume after it
		s.event(transport.Event{Name: "joined"}, j)
		s.write(transport.GapEvent(position, gap).Append(nil))
	}
	for _, m := range messages {
		s.write(m.Append(nil))
	}

	if s.join.reactions {
		s.send(&wire.ClientFrame{Id: 3, Command: &wire.ClientFrame_WatchReactions{WatchReactions: &wire.WatchReactions{Room: j.Room}}})
	}
}

// refuse ends the stream with an error. A client that may retry gets status 200 and an event with the error, because
// a browser's EventSource does not reconnect after any other status.
func (s *stream) refuse(err *protocol.Error) {
	// The close codes in this range are those after which the same request can succeed, such as a drain or a full edge.
	mayRetry := err.Code.Temporary() || err.Code >= protocol.CloseDraining && err.Code < protocol.CloseTokenExpired
	if !s.begun() && !mayRetry {
		status, body := errorResponse(s.header, err)
		s.writeHeader(status)
		s.write(body)
		s.ended = true
		return
	}

	s.event(transport.Event{Name: "closed"}, protocol.WireError(err))
	s.end(max(err.RetryAfter, 1000))
}

// end ends the stream, and asks the client to reconnect after a random delay of at most maxDelayMS.
func (s *stream) end(maxDelayMS int64) {
	s.write(fmt.Appendf(nil, "retry: %d\n\n", rand.Int64N(max(maxDelayMS, 1))+1))
	s.ended = true
}

// event writes e with content as its data.
func (s *stream) event(e transport.Event, content any) {
	e.Data, _ = json.Marshal(content) // strings and numbers always encode
	s.write(e.Append(nil))
}

func (s *stream) write(text []byte) {
	if s.ended || len(text) == 0 {
		return
	}
	if !s.begun() {
		s.header.Set("Content-Type", "text/event-stream")
		s.header.Set("X-Accel-Buffering", "no") // nginx would collect events otherwise
		s.writeHeader(http.StatusOK)
	}
	if s.chunked {
		s.out = transport.AppendChunk(s.out, text)
		return
	}
	s.out = append(s.out, text...)
}

// writeHeader writes the HTTP status line and header. The connection is not reused after this response.
func (s *stream) writeHeader(status int) {
	version := "1.0"
	if s.chunked {
		version = "1.1"
		s.header.Set("Transfer-Encoding", "chunked")
	}
	s.header.Set("Connection", "close")
	s.header.Set("Date", time.Now().UTC().Format(http.TimeFormat))

	text := bytes.NewBuffer(fmt.Appendf(nil, "HTTP/%s %d %s\r\n", version, status, http.StatusText(status)))
	_ = s.header.Write(text) // a buffer accepts everything
	s.out = append(text.Bytes(), "\r\n"...)
	s.header = nil
}
