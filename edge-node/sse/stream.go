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

// A stream writes what its session sends to one response. Only run uses it.
type stream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	stall   time.Duration
	join    joinRequest
	conn    *conn
	session transport.Handler // nil if the edge refused the session

	begun bool // the response has a status
	ended bool // nothing is written any more
}

// run serves the session until one side ends.
func (s *stream) run(r *http.Request, token string) {
	var end error
	if s.session != nil {
		defer func() { s.session.OnClose(end) }()
		s.send(&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: token, Client: "events"}}})
	}
	beat := time.NewTicker(keepAlive)
	defer beat.Stop()
	for !s.ended {
		select {
		case <-s.conn.wake:
		case <-beat.C:
			if s.begun {
				s.write(comment)
			}
		case <-r.Context().Done():
			return
		}
		frames, last, code := s.conn.waiting()
		for _, b := range [][]byte{frames, last} {
			if end = s.deliver(b); end != nil {
				return
			}
		}
		if end = s.flush(); end != nil {
			return
		}
		if code != 0 {
			end = &protocol.Error{Code: code}
			return
		}
		if frames != nil {
			s.conn.written()
			s.session.OnWritable()
		}
	}
}

// send passes a command to the session.
func (s *stream) send(f *wire.ClientFrame) {
	s.session.OnFrame(bytes.TrimSpace(protocol.AppendClient(nil, protocol.JSON, f)))
}

// deliver writes the events in b, and acts on the frames between them.
func (s *stream) deliver(b []byte) error {
	for len(b) > 0 {
		events, frame, rest := transport.CutEvents(b)
		s.write(events)
		if frame != nil {
			if err := s.handle(frame); err != nil {
				return err
			}
		}
		b = rest
	}
	return nil
}

// A reply has those frames for a single reader that need an action.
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
	Ignored   []string          `json:"ignored,omitempty"` // see parameters
	Gap       json.RawMessage   `json:"gap,omitempty"`
	Messages  []json.RawMessage `json:"messages,omitempty"`
}

// handle acts on one frame of the session.
func (s *stream) handle(b []byte) error {
	var f reply
	if err := json.Unmarshal(b, &f); err != nil {
		return fmt.Errorf("read a frame of the session: %w", err)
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
		if err := s.flush(); err != nil {
			return err
		}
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
	return nil
}

// begin writes the reply to join as the first events.
func (s *stream) begin(j *joined) {
	gap, messages := j.Gap, make([]transport.Event, len(j.Messages))
	for i, raw := range j.Messages {
		var m struct{ Seq, Retracts uint64 }
		_ = json.Unmarshal(raw, &m) // it is part of a frame that has been parsed
		messages[i] = transport.MessageEvent(j.Epoch, m.Seq, m.Retracts, raw)
	}
	j.Messages, j.Gap, j.Ignored = nil, nil, s.join.ignored
	position := j.Head
	switch {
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

// refuse ends the stream for a reason. A client that may try again gets a stream that says
// when, because a browser's EventSource never repeats a request with another status.
func (s *stream) refuse(err *protocol.Error) {
	again := err.Code.Temporary() || err.Code >= protocol.CloseDraining && err.Code < protocol.CloseTokenExpired
	if !s.begun && !again {
		s.begun, s.ended = true, true
		refuseRequest(s.w, err)
		return
	}
	s.event(transport.Event{Name: "closed"}, protocol.WireError(err))
	s.end(max(err.RetryAfter, 1000))
}

// end asks the client to reconnect within a time, in milliseconds.
func (s *stream) end(within int64) {
	s.write(fmt.Appendf(nil, "retry: %d\n\n", rand.Int64N(max(within, 1))+1))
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
	if !s.begun {
		s.begun = true
		h := s.w.Header()
		h.Set("Content-Type", "text/event-stream")
		h.Set("X-Accel-Buffering", "no") // nginx would collect events otherwise
	}
	_ = s.control.SetWriteDeadline(time.Now().Add(s.stall)) // every connection of this server has deadlines
	_, _ = s.w.Write(text)                                  // flush reports an error
}

func (s *stream) flush() error {
	if !s.begun {
		return nil
	}
	return s.control.Flush()
}
