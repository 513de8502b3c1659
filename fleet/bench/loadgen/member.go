package loadgen

import (
	"context"
	"errors"
	"net/url"

	"github.com/barrage-im/barrage/fleet/bench/lean"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
)

// A Protocol speaks to a server for one member. Its methods are never called concurrently.
type Protocol interface {
	// Hello returns the frames that connect and join. On a later connection, they resume.
	Hello() ([]byte, error)
	// Decode handles a WebSocket message, or on other transports the whole frames at the front of data.
	// It returns the bytes that it has not used. It must not block.
	Decode(s *Session, data []byte) (rest []byte, err error)
}

// A Member is one user of a room, with one lean connection at a time.
type Member struct {
	run      *Run
	number   int
	target   *url.URL
	protocol Protocol
	track    *ledger.Track // nil: it receives no messages

	conn    *lean.Conn // set by connect, one call at a time
	session *Session   // the same
}

// AddMember adds a member, whose deliveries are recorded in track. It does not connect yet.
func (r *Run) AddMember(target *url.URL, track *ledger.Track, protocol Protocol) {
	r.members = append(r.members, &Member{run: r, number: len(r.members), target: target, protocol: protocol, track: track})
}

// ConnectPublisher opens a connection that only sends. A storm does not affect it.
func (r *Run) ConnectPublisher(ctx context.Context, target *url.URL, protocol Protocol) (*lean.Conn, error) {
	m := &Member{run: r, target: target, protocol: protocol}
	err := m.connect(ctx)
	return m.conn, err
}

// connect opens a connection and joins.
func (m *Member) connect(ctx context.Context) error {
	nc, received, err := m.run.opt.Dialer.Open(ctx, m.target, m.number)
	if err != nil {
		return err
	}

	hello, err := m.protocol.Hello()
	if err == nil {
		_, err = nc.Write(hello)
	}
	if err != nil {
		nc.Close()
		return err
	}

	s := &Session{
		member: m, websocket: IsWebSocket(m.target),
		joinAnswered: make(chan struct{}), live: make(chan struct{}), ended: make(chan struct{}),
	}
	m.session = s
	if m.conn, err = m.run.loop.Add(nc, received, s); err != nil {
		return err
	}
	return s.await(ctx, s.joinAnswered)
}

// IsWebSocket reports whether a server's URL is one for WebSocket.
func IsWebSocket(u *url.URL) bool { return u.Scheme == "ws" || u.Scheme == "wss" }

// catchUp waits until the member has everything up to the room's head at its join. In a
// crowd, the newest messages come with the next flush.
func (m *Member) catchUp(ctx context.Context) error { return m.session.await(ctx, m.session.live) }

// disconnect ends the member's connection from this side and waits until it has ended.
func (m *Member) disconnect() {
	m.conn.Disconnect()
	<-m.session.ended
}

// A Session is one connection of a member, from its join to its end.
type Session struct {
	// Batch collects the messages that Protocol.Decode finds. They are recorded together after each read.
	Batch []ledger.Delivery

	member       *Member
	websocket    bool
	joinAnswered chan struct{} // closed when the join is answered
	live         chan struct{} // closed when the member has caught up
	ended        chan struct{} // closed after the last byte
	err          error         // why it ended; set before ended is closed

	// Owned by Consume.
	conn   *lean.Conn
	joined bool
	head   uint64 // the room's head at the join; the member has caught up when it gets there
	isLive bool
}

// Write sends a frame, such as the response to a ping. It is for Protocol.Decode.
func (s *Session) Write(frame []byte) error { return s.conn.Write(frame) }

// Joined is called by Protocol.Decode when the server has confirmed the join. head is the seq of the room's
// newest message, or 0 if the server has no seqs.
func (s *Session) Joined(head uint64) {
	if !s.joined {
		close(s.joinAnswered)
	}
	s.joined = true
	s.head = head
}

// Consume implements lean.Handler.
func (s *Session) Consume(c *lean.Conn, data []byte) (used int, err error) {
	m := s.member
	s.conn = c
	s.Batch = s.Batch[:0]

	if s.websocket {
		used, err = lean.Messages(data, c.Write, s.decodeMessage)
	} else {
		var rest []byte
		rest, err = m.protocol.Decode(s, data)
		used = len(data) - len(rest)
	}

	if len(s.Batch) > 0 && m.track != nil {
		m.track.Deliver(s.Batch, ledger.Now())
		m.run.toMembers.Add(uint64(len(s.Batch)))
	}
	s.checkLive()
	return used, err
}

func (s *Session) decodeMessage(payload []byte) error {
	rest, err := s.member.protocol.Decode(s, payload)
	if err == nil && len(rest) > 0 {
		return errors.New("a WebSocket message ends inside a frame")
	}
	return err
}

func (s *Session) checkLive() {
	if s.isLive || !s.joined {
		return
	}
	if s.head > 0 {
		if _, seq := s.member.track.Position(); seq < s.head {
			return
		}
	}

	s.isLive = true
	close(s.live)
}

// Closed implements lean.Handler.
func (s *Session) Closed(err error) {
	s.err = err
	// If the connection ends before the member has caught up, await returns the error instead.
	if s.isLive && !errors.Is(err, lean.ErrClosed) {
		s.member.run.lostConnection(err)
	}
	close(s.ended)
}

func (s *Session) await(ctx context.Context, event <-chan struct{}) error {
	select {
	case <-event:
		return nil
	case <-s.ended:
		return s.err
	case <-ctx.Done():
		return ctx.Err()
	}
}
