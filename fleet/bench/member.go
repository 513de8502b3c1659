package bench

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barrage-im/barrage/fleet/bench/lean"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Field numbers of wire.proto for the hot path, which decodes batches by hand and needs
// only the seq and the text of each message.
const (
	fieldBatch    = 16
	fieldMessages = 15
	fieldSeq      = 1
	fieldText     = 6
)

// A member is one lean connection in one room.
type member struct {
	run    *run
	number int
	room   string
	track  *ledger.Track

	batch []ledger.Delivery // buffer of Consume

	conn *lean.Conn // set by connect, one call at a time

	session atomic.Pointer[session]
}

// A session is one connection of a member, from its join to its end.
type session struct {
	m             *member
	websocket     bool
	resumes       bool
	joined        bool          // Owned by Consume
	joinAnswered  chan struct{} // closed when the join is answered
	head          uint64        // the room's head at the join; the member has caught up when it gets there. Owned by Consume
	live          chan struct{} // closed when the member has caught up
	isLive        bool          // Owned by Consume
	ended         chan struct{} // closed after the last byte
	err           error         // why it ended; set before ended is closed
	closeExpected atomic.Bool   // the connection was closed by this side
}

// connect opens a connection and joins.
func (m *member) connect(ctx context.Context) error {
	opt := &m.run.opt
	target := opt.servers[m.number%len(opt.servers)]
	if opt.Scatter {
		// Members are assigned to the rooms in turn. Consecutive members of one room go to consecutive edges.
		room := m.number % opt.Rooms
		place := m.number / opt.Rooms
		target = opt.servers[(room+place)%len(opt.servers)]
	}
	nc, received, err := m.run.dialer.Open(ctx, target, m.number)
	if err != nil {
		return err
	}

	s := &session{m: m, websocket: isWebSocket(target), joinAnswered: make(chan struct{}), live: make(chan struct{}), ended: make(chan struct{})}
	token, err := m.run.tokens.Issue(fmt.Sprintf("bench-m%d", m.number))
	if err != nil {
		nc.Close()
		return err
	}

	join := &wire.Join{Room: m.room}
	if epoch, seq := m.track.Position(); epoch != "" {
		s.resumes = true
		join.Epoch = epoch
		join.Since = &seq
	}
	hello := s.frames(
		&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: token, Client: "barrage-bench/1"}}},
		&wire.ClientFrame{Id: 2, Command: &wire.ClientFrame_Join{Join: join}},
	)
	if _, err := nc.Write(hello); err != nil {
		nc.Close()
		return err
	}

	m.session.Store(s)
	m.conn, err = m.run.loop.Add(nc, received, s)
	if err != nil {
		return err
	}
	return s.await(ctx, s.joinAnswered)
}

// catchUp waits until the member has everything up to the room's head at its join. In a
// crowd, the newest messages come with the next flush.
func (m *member) catchUp(ctx context.Context) error {
	s := m.session.Load()
	return s.await(ctx, s.live)
}

func (s *session) await(ctx context.Context, event <-chan struct{}) error {
	select {
	case <-event:
		return nil
	case <-s.ended:
		return s.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// disconnect ends the member's connection from this side and waits until it has ended.
func (m *member) disconnect() {
	s := m.session.Load()
	s.closeExpected.Store(true)
	m.conn.Disconnect()
	<-s.ended
}

// frames encodes client frames for this connection's transport and encoding.
func (s *session) frames(frames ...*wire.ClientFrame) (out []byte) {
	enc := s.m.run.opt.encoding
	for _, f := range frames {
		switch frame := protocol.AppendClient(nil, enc, f); {
		case enc == protocol.JSON:
			out = lean.AppendFrame(out, lean.OpText, frame)
		case s.websocket:
			out = lean.AppendFrame(out, lean.OpBinary, frame)
		default:
			out = append(out, frame...)
		}
	}
	return out
}

// Consume implements lean.Handler.
func (s *session) Consume(c *lean.Conn, data []byte) (int, error) {
	s.m.batch = s.m.batch[:0]
	var used int
	var err error
	if s.websocket {
		used, err = lean.Messages(data, c.Write, func(payload []byte) error {
			if s.m.run.opt.encoding == protocol.JSON {
				return s.handleLines(c, payload)
			}
			rest, err := s.handleFrames(c, payload)
			if err == nil && len(rest) > 0 {
				err = errors.New("a WebSocket message ends inside a frame")
			}
			return err
		})
	} else {
		var rest []byte
		rest, err = s.handleFrames(c, data)
		used = len(data) - len(rest)
	}

	if len(s.m.batch) > 0 {
		s.m.track.Deliver(s.m.batch, ledger.Now())
		s.m.run.toMembers.Add(uint64(len(s.m.batch)))
	}
	s.checkLive()
	return used, err
}

// handleFrames handles the whole frames at the front of data.
func (s *session) handleFrames(c *lean.Conn, data []byte) ([]byte, error) {
	for len(data) > 0 {
		frame, rest, err := protocol.NextFrame(data, protocol.MaxServerFrame)
		if err != nil || frame == nil {
			return data, err
		}
		data = rest

		num, typ, n := protowire.ConsumeTag(frame)
		if num == fieldBatch && typ == protowire.BytesType {
			err = s.deliver(frame[n:])
		} else {
			err = s.control(c, frame)
		}
		if err != nil {
			return data, err
		}
	}
	return nil, nil
}

var errBatch = errors.New("a batch is not valid protobuf")

// deliver decodes a batch by hand, because the generator spends most of its time here.
func (s *session) deliver(field []byte) error {
	batch, n := protowire.ConsumeBytes(field)
	if n < 0 {
		return errBatch
	}

	for len(batch) > 0 {
		num, typ, n := protowire.ConsumeTag(batch)
		if n < 0 {
			return errBatch
		}
		batch = batch[n:]

		if num != fieldMessages || typ != protowire.BytesType {
			n = protowire.ConsumeFieldValue(num, typ, batch)
			if n < 0 {
				return errBatch
			}
			batch = batch[n:]
			continue
		}

		message, n := protowire.ConsumeBytes(batch)
		if n < 0 {
			return errBatch
		}
		batch = batch[n:]
		if err := s.decodeMessage(message); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) decodeMessage(m []byte) error {
	var seq uint64
	var text []byte
	for len(m) > 0 {
		num, typ, n := protowire.ConsumeTag(m)
		if n < 0 {
			return errBatch
		}
		m = m[n:]
		n = protowire.ConsumeFieldValue(num, typ, m)
		if n < 0 {
			return errBatch
		}

		switch num {
		case fieldSeq:
			seq, _ = protowire.ConsumeVarint(m)
		case fieldText:
			text, _ = protowire.ConsumeBytes(m)
		default: // other fields are not needed
		}
		m = m[n:]
	}

	s.m.batch = append(s.m.batch, ledger.DeliveryOf(seq, text))
	return nil
}

// control handles all frames except batches.
func (s *session) control(c *lean.Conn, frame []byte) error {
	f, err := protocol.DecodeServer(s.m.run.opt.encoding, frame)
	if err != nil {
		return fmt.Errorf("decode frame: %w", err)
	}

	switch body := f.Body.(type) {
	case *wire.ServerFrame_Error:
		return fmt.Errorf("refused: %s: %s", body.Error.GetName(), body.Error.GetMessage())
	case *wire.ServerFrame_Close:
		return fmt.Errorf("closed by the server: %d %s: %s", body.Close.GetCode(), body.Close.GetName(), body.Close.GetMessage())
	case *wire.ServerFrame_Joined:
		s.onJoined(body.Joined)
	case *wire.ServerFrame_Gap:
		s.m.track.Gap(body.Gap.GetLast())
	case *wire.ServerFrame_Heartbeat:
		return c.Write(s.frames(&wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: &wire.HeartbeatAck{}}}))
	}
	return nil
}

func (s *session) onJoined(j *wire.Joined) {
	if !s.joined {
		defer close(s.joinAnswered)
	}
	s.joined = true
	s.head = j.GetHead()
	if !s.resumes {
		s.m.track.Begin(j.GetEpoch(), j.GetHead())
		return
	}

	if g := j.GetGap(); g != nil || !j.GetRecovered() {
		s.m.track.Gap(g.GetLast())
	}
	for _, m := range j.GetMessages() {
		s.m.batch = append(s.m.batch, ledger.DeliveryOf(m.GetSeq(), []byte(m.GetText())))
	}
}

func (s *session) checkLive() {
	if s.isLive || !s.joined {
		return
	}
	if _, seq := s.m.track.Position(); seq >= s.head {
		s.isLive = true
		close(s.live)
	}
}

// Closed implements lean.Handler.
func (s *session) Closed(err error) {
	s.err = err
	// If the connection ends before the member has caught up, await returns the error instead.
	if !s.closeExpected.Load() && s.isLive {
		s.m.run.lostConnection(err)
	}
	close(s.ended)
}

// leave marks the end of the member's connection as expected, so that it is not counted as
// broken. The caller closes the connection.
func (m *member) leave() {
	s := m.session.Load()
	if s != nil {
		s.closeExpected.Store(true)
	}
}
