package edgenode

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
)

// eventsPath is the path of a room as Server-Sent Events (HTML standard, section 9.2): for
// overlays, walls and scripts that only read, and need no SDK.
const eventsPath = "/v1/rooms/{room}/events"

const (
	// eventsBeat is the longest time between two writes. Proxies close connections that
	// are silent for 30 s.
	eventsBeat = 15 * time.Second
	// eventsRecent is the number of earlier messages that a reader gets by default.
	eventsRecent = 50
)

// serveEvents makes each request a session that joins one room. The session treats the stream
// as a connection with JSON frames, so that permissions, limits, moderation and resuming are
// those of any other client.
func serveEvents(o transport.Options, accept transport.Accept) http.Handler {
	allowed := o.OriginCheck()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Cache-Control", "no-store")
		h.Set("X-Content-Type-Options", "nosniff")
		if origin := r.Header.Get("Origin"); origin != "" {
			h.Set("Vary", "Origin")
			if allowed(r) {
				h.Set("Access-Control-Allow-Origin", origin)
			}
		}
		if !allowed(r) {
			o.Refused("origin")
			refuseEvents(w, protocol.Errorf(protocol.Forbidden, "this origin may not connect; the operator can add it to the allowed origins"))
			return
		}
		join, err := eventsJoin(r)
		if err != nil {
			o.Refused("handshake")
			refuseEvents(w, err)
			return
		}
		s := &eventStream{
			w: w, control: http.NewResponseController(w), stall: o.WriteStall, join: join, conn: newEventConn(r),
		}
		// The server's limit for reading a request would end the stream after 15 s.
		if r.Method == http.MethodHead || s.control.SetReadDeadline(time.Time{}) != nil {
			h.Set("Content-Type", "text/event-stream")
			return
		}
		s.session = accept(s.conn)
		s.run(r, eventsToken(r))
	})
}

// eventsToken returns the token of a request. A browser's EventSource cannot send headers,
// so the token may be in the URL.
func eventsToken(r *http.Request) string {
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "bearer") {
		return strings.TrimSpace(token)
	}
	return r.URL.Query().Get("token")
}

type joinRequest struct {
	Room   string  `json:"room"`
	Epoch  string  `json:"epoch,omitempty"`
	Since  *uint64 `json:"since,omitempty"`
	Recent uint64  `json:"recent,omitempty"`

	Samples     bool   `json:"samples,omitempty"`
	DeliverRate uint64 `json:"deliver_rate,omitempty"`

	reactions bool // the reader wants their totals too
}

// eventsJoin reads where the stream begins: after the last event that a client has received, or
// with recent messages.
func eventsJoin(r *http.Request) (joinRequest, *protocol.Error) {
	q := r.URL.Query()
	join := joinRequest{Room: r.PathValue("room"), Recent: eventsRecent}
	if text := q.Get("recent"); text != "" {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil || n > protocol.MaxRecent {
			return join, protocol.Errorf(protocol.BadArgument, "recent: use a number up to %d", protocol.MaxRecent)
		}
		join.Recent = n
	}
	var err error
	if join.reactions, err = strconv.ParseBool(cmp.Or(q.Get("reactions"), "false")); err != nil {
		return join, protocol.Errorf(protocol.BadArgument, "reactions: use true or false")
	}
	if join.Samples, err = strconv.ParseBool(cmp.Or(q.Get("samples"), "false")); err != nil {
		return join, protocol.Errorf(protocol.BadArgument, "samples: use true or false")
	}
	if join.DeliverRate, err = strconv.ParseUint(cmp.Or(q.Get("deliver_rate"), "0"), 10, 32); err != nil {
		return join, protocol.Errorf(protocol.BadArgument, "deliver_rate: use one of %v", protocol.DeliverRates())
	}
	last := cmp.Or(r.Header.Get("Last-Event-ID"), q.Get("after"))
	if last == "" {
		return join, nil
	}
	epoch, seq, _ := strings.Cut(last, ".")
	since, err := strconv.ParseUint(seq, 10, 64)
	if err != nil || epoch == "" {
		return join, protocol.Errorf(protocol.BadArgument, "after: use the id of an event, such as 2s.41")
	}
	join.Epoch, join.Since, join.Recent = epoch, &since, 0
	return join, nil
}

// refuseEvents answers a request that never becomes a stream. A browser's EventSource does
// not try again.
func refuseEvents(w http.ResponseWriter, err *protocol.Error) {
	status, hint := http.StatusBadRequest, "correct the URL: /v1/rooms/ROOM/events takes recent, after and token"
	switch err.Code { //nolint:exhaustive // the others are about the request
	case protocol.CloseUnauthenticated, protocol.CloseTokenExpired:
		status, hint = http.StatusUnauthorized, "get a new token for a client, and send it as ?token= or as Authorization: Bearer TOKEN"
		w.Header().Set("WWW-Authenticate", `Bearer realm="barrage"`)
	case protocol.Forbidden, protocol.Banned:
		status, hint = http.StatusForbidden, "a reader needs an allowed origin, a token that may join this room, and a user who is not banned"
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]any{"code": err.Code, "name": err.Code.Name(), "message": err.Message, "hint": hint}) // the client may have disconnected
}

// An eventStream writes what its session sends to one response. Only run uses it.
type eventStream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	stall   time.Duration
	join    joinRequest
	conn    *eventConn
	session transport.Handler // nil if the edge refused the session

	begun bool // the response has a status
	ended bool // nothing is written any more
}

// run serves the session until one side ends.
func (s *eventStream) run(r *http.Request, token string) {
	var end error
	if s.session != nil {
		defer func() { s.session.OnClose(end) }()
		s.sendCommand("connect", 1, map[string]string{"token": token, "client": "events"})
	}
	beat := time.NewTicker(eventsBeat)
	defer beat.Stop()
	for !s.ended {
		select {
		case <-s.conn.wake:
		case <-beat.C:
			if s.begun {
				s.print(":\n\n")
			}
		case <-r.Context().Done():
			return
		}
		image, last, code := s.conn.waiting()
		for _, image := range [][]byte{image, last} {
			if end = transport.TextFrames(image, s.frame); end != nil {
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
		if image != nil {
			s.conn.written()
			s.session.OnWritable()
		}
	}
}

// sendCommand sends a command of the client to the session.
func (s *eventStream) sendCommand(command string, id uint64, content any) {
	frame := map[string]any{command: content}
	if id != 0 {
		frame["id"] = id
	}
	b, err := json.Marshal(frame)
	if err == nil { // the contents are plain values
		s.session.OnFrame(b)
	}
}

// A serverFrame has the frames that matter to a reader.
type serverFrame struct {
	Connected *struct{}
	Joined    *struct {
		Room      string            `json:"room"`
		Epoch     string            `json:"epoch"`
		Head      uint64            `json:"head"`
		First     uint64            `json:"first"`
		Members   uint64            `json:"members"`
		Recovered bool              `json:"recovered,omitempty"`
		Gap       json.RawMessage   `json:"gap,omitempty"`
		Messages  []json.RawMessage `json:"messages,omitempty"`
	}
	Batch *struct {
		Epoch           string
		Merged, Dropped uint64
		Messages        []json.RawMessage
	}
	Gap, Presence, Room json.RawMessage
	Reactions           json.RawMessage
	Heartbeat           *struct {
		Seq uint64 `json:"seq"`
	}
	Sanction *struct {
		Action, Reason string
		Code           protocol.Code
	}
	Reconnect *struct {
		WaitMax int64 `json:"wait_max_ms"`
	}
	Error, Close *struct {
		Code    protocol.Code
		Message string
		Retry   int64 `json:"retry_after_ms"`
	}
}

// frame writes one frame of the session as events.
func (s *eventStream) frame(b []byte) error {
	var f serverFrame
	if err := json.Unmarshal(b, &f); err != nil {
		return fmt.Errorf("read a frame of the session: %w", err)
	}
	switch {
	case f.Connected != nil:
		s.sendCommand("join", 2, s.join)
	case f.Joined != nil:
		j := f.Joined
		messages, gap := j.Messages, j.Gap
		j.Messages, j.Gap = nil, nil
		position := j.Head
		switch {
		case j.Recovered && s.join.Since != nil:
			position = *s.join.Since
		case len(messages) > 0:
			position = numbered(messages[0]).Seq - 1
		}
		if gap == nil {
			s.event(j.Epoch, position, "joined", j)
		} else { // joined has no id: if the stream breaks before the gap, the client must not resume after it
			s.event("", 0, "joined", j)
			s.gap(j.Epoch, position, gap)
		}
		s.messages(j.Epoch, messages)
		s.join.Epoch = j.Epoch
		if s.join.reactions {
			s.sendCommand("watch_reactions", 3, map[string]string{"room": j.Room})
		}
	case f.Reactions != nil:
		s.event("", 0, "reactions", f.Reactions)
	case f.Batch != nil:
		if b := f.Batch; b.Merged+b.Dropped > 0 {
			s.event("", 0, "sample", map[string]uint64{"merged": b.Merged, "dropped": b.Dropped})
		}
		s.messages(f.Batch.Epoch, f.Batch.Messages)
	case f.Gap != nil:
		s.gap(s.join.Epoch, 0, f.Gap)
	case f.Presence != nil:
		s.event("", 0, "presence", f.Presence)
	case f.Room != nil:
		s.event("", 0, "room", f.Room)
	case f.Heartbeat != nil:
		s.print(":\n\n")
		if err := s.flush(); err != nil {
			return err
		}
		s.sendCommand("heartbeat_ack", 0, f.Heartbeat)
	case f.Sanction != nil && f.Sanction.Action == protocol.Ban: // the session has left the room
		s.refuse(&protocol.Error{Code: cmp.Or(f.Sanction.Code, protocol.Banned), Message: f.Sanction.Reason})
	case f.Reconnect != nil: // the stream ends, and the client comes back with its last id
		s.end(f.Reconnect.WaitMax)
	case f.Error != nil:
		s.refuse(&protocol.Error{Code: f.Error.Code, Message: f.Error.Message, RetryAfter: f.Error.Retry})
	case f.Close != nil:
		s.refuse(&protocol.Error{Code: f.Close.Code, Message: f.Close.Message, RetryAfter: f.Close.Retry})
	}
	return nil
}

// numbered reads the fields of a message that an event needs.
func numbered(message json.RawMessage) (m struct{ Seq, Retracts uint64 }) {
	_ = json.Unmarshal(message, &m) // the session has written it
	return m
}

func (s *eventStream) messages(epoch string, messages []json.RawMessage) {
	for _, raw := range messages {
		m, name := numbered(raw), ""
		if m.Retracts != 0 {
			name = "retract"
		}
		s.event(epoch, m.Seq, name, raw)
	}
}

// gap reports messages that this reader will not get. at is the position if the gap has no
// end.
func (s *eventStream) gap(epoch string, at uint64, raw json.RawMessage) {
	var g struct {
		Last  uint64
		Epoch string
	}
	_ = json.Unmarshal(raw, &g) // the session has written it
	s.join.Epoch = cmp.Or(g.Epoch, epoch)
	s.event(s.join.Epoch, max(g.Last, at), "gap", raw)
}

// refuse ends the stream for a reason. A client that may try again gets a stream that says
// when, because a browser's EventSource never repeats a request with another status.
func (s *eventStream) refuse(err *protocol.Error) {
	again := err.Code.Temporary() || err.Code >= protocol.CloseDraining && err.Code < protocol.CloseTokenExpired
	if !s.begun && !again {
		s.begun, s.ended = true, true
		refuseEvents(s.w, err)
		return
	}
	s.event("", 0, "closed", map[string]any{"code": err.Code, "name": err.Code.Name(), "message": err.Message})
	s.end(max(err.RetryAfter, 1000))
}

// end asks the client to reconnect within a time, in milliseconds.
func (s *eventStream) end(within int64) {
	s.print(fmt.Sprintf("retry: %d\n\n", rand.Int64N(max(within, 1))+1))
	s.ended = true
}

// event writes one event. Without a name it is a message; without an epoch, the client's
// position stays as it is.
func (s *eventStream) event(epoch string, seq uint64, name string, content any) {
	data, err := json.Marshal(content)
	if err != nil {
		return // the contents are plain values, or JSON of the session
	}
	var b strings.Builder
	if epoch != "" {
		fmt.Fprintf(&b, "id: %s.%d\n", epoch, seq)
	}
	if name != "" {
		fmt.Fprintf(&b, "event: %s\n", name)
	}
	s.print(b.String() + "data: " + string(data) + "\n\n")
}

func (s *eventStream) print(text string) {
	if s.ended {
		return
	}
	if !s.begun {
		s.begun = true
		h := s.w.Header()
		h.Set("Content-Type", "text/event-stream")
		h.Set("X-Accel-Buffering", "no") // nginx would collect events otherwise
	}
	_ = s.control.SetWriteDeadline(time.Now().Add(s.stall)) // every connection of this server has deadlines
	_, _ = io.WriteString(s.w, text)                        // flush reports an error
}

func (s *eventStream) flush() error {
	if !s.begun {
		return nil
	}
	return s.control.Flush()
}

// newEventConn is the connection that a session sees.
func newEventConn(r *http.Request) *eventConn {
	info := transport.Info{Transport: "events", Format: transport.WSText, Origin: r.Header.Get("Origin"), Since: time.Now()}
	if address, err := net.ResolveTCPAddr("tcp", r.RemoteAddr); err == nil { // it is an IP address, not a name
		info.Remote = address
	}
	return &eventConn{info: info, wake: make(chan struct{}, 1)}
}
