package client

import (
	"errors"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// handshakeTimeout bounds dialling and the response to the connect command.
	handshakeTimeout = 5 * time.Second
	// outBytes is how much may wait to be written, in bytes. Above that, publishes wait
	// in their room queues.
	outBytes = 256 << 10
	// pingAfter is how long the server may be silent with replies outstanding before the client sends a ping.
	// Acknowledgements normally take milliseconds.
	pingAfter = 2 * time.Second
	// hedgeAfter is how long the ping may remain unanswered before the client also tries
	// another edge. It then uses the connection that works first.
	hedgeAfter = time.Second
	// pingTimeout is how long the ping may remain unanswered before the connection is dropped. A phone's radio
	// may need seconds to wake up.
	pingTimeout = 4 * time.Second
)

// A connection is one connection that an edge has accepted. Its reader and writer
// goroutines own reading and writing. Client.mu guards all fields that change.
type connection struct {
	// Set by connect. Only info changes later: Expires when the token is refreshed, and
	// HeartbeatTimeout when the server sends a heartbeat policy.
	conn      Conn
	codec     codec
	endpoint  string
	info      Info
	since     time.Time
	wakeWrite chan struct{}
	done      chan struct{} // closed when the connection is dropped

	ack protocol.Published // owned by the reader

	// The heartbeat part of the connect command and its response. Later changes are not
	// recorded here.
	policy         *wire.HeartbeatPolicy
	sentBackground bool // the connect command said that the application is in the background

	err          error    // why it ended; nil while it is open
	others       []string // other endpoints from the server's response
	lastID       uint64
	responses    map[uint64]response
	inFlight     int          // how many of the awaited responses are for publishes
	out          []byte       // encoded frames to be written
	queued       []queuedCall // the calls in out
	lastReceived time.Time
	waitingSince time.Time     // since when replies have been outstanding
	checkAt      time.Time     // when to check for overdue responses; zero: none were expected at the last check
	pingedAt     time.Time     // when the last ping was sent
	stalledAt    time.Time     // when the stall detector last sent a ping
	hedgeAt      time.Time     // when that ping times out; zero once it has
	epoch        string        // of the last acknowledgement
	survive      string        // likewise
	interval     time.Duration // interval of the server's heartbeats
	heartbeat    heartbeatState
	skew         time.Duration // our clock minus the server's
}

// response says what to do with the reply to a command. One of publish, call and room is
// set.
type response struct {
	publish *publish
	order   uint64 // of publish
	call    *call
	room    *Room // of a join or leave
	since   bool  // the join named a position
	leaving bool  // the command is a leave, not a join
}

// startLocked starts the goroutines of an accepted connection.
func (c *Client) startLocked(l *connection) {
	c.wg.Go(func() { c.read(l) })
	c.wg.Go(func() { c.write(l) })
}

func (c *Client) read(l *connection) {
	for {
		raw, err := l.conn.ReadFrame()
		if err != nil {
			c.drop(l, readError(err))
			return
		}
		if err := c.receive(l, raw); err != nil {
			c.drop(l, err)
			return
		}
		if c.queue.full() {
			c.queue.waitForSpace()
			c.mu.Lock()
			l.lastReceived = time.Now() // the client was not reading, so the server does not count as silent
			c.mu.Unlock()
		}
	}
}

// receive handles one encoded frame from the server.
func (c *Client) receive(l *connection, raw []byte) error {
	if l.codec.enc == protocol.Proto && l.ack.Decode(raw) {
		return c.accepted(l, &l.ack)
	}
	f, err := l.codec.decode(raw)
	if err != nil {
		return err
	}
	return c.handle(l, f, len(raw))
}

// write sends the frames that have been queued since the last write, in one call.
func (c *Client) write(l *connection) {
	var spare []byte
	for {
		select {
		case <-l.wakeWrite:
		case <-l.done:
			return
		}
		for {
			c.mu.Lock()
			frames := l.takeOutLocked(spare)
			c.mu.Unlock()
			if len(frames) == 0 {
				spare = frames
				break
			}
			if err := l.conn.WriteFrames(frames); err != nil {
				c.drop(l, fmt.Errorf("write: %w", err))
				return
			}
			spare = frames
			if cap(spare) > 2*outBytes {
				spare = nil
			}
			c.mu.Lock()
			l.heartbeat.lastSent = time.Now()
			c.sendPublishesLocked()
			c.mu.Unlock()
		}
	}
}

// sendLocked queues a command and records who waits for the reply.
func (c *Client) sendLocked(l *connection, f *wire.ClientFrame, a response) {
	if f.GetHeartbeatAck() == nil {
		l.lastID++
		f.Id = l.lastID
	}
	start := len(l.out)
	l.out = l.codec.append(l.out, f)
	if a.call != nil {
		l.queued = append(l.queued, queuedCall{f.GetId(), start, len(l.out), a.call.ended})
	}
	if f.GetId() != 0 {
		c.expectLocked(l, f.GetId(), a, time.Now())
	}
	l.flush()
}

// expectLocked records who waits for the reply to a command that is being sent.
func (c *Client) expectLocked(l *connection, id uint64, a response, now time.Time) {
	if len(l.responses) == 0 {
		l.waitingSince = now
		if l.checkAt.IsZero() {
			l.checkAt = now.Add(pingAfter)
			c.wake()
		}
	}
	l.responses[id] = a
}

// checkResponsesLocked sends a ping if the server has been silent for a while with replies outstanding.
// Otherwise a dead server would be noticed only when its heartbeat is overdue, which takes most of a minute.
func (c *Client) checkResponsesLocked(l *connection, now time.Time) {
	l.checkAt = time.Time{}
	if len(l.responses) == 0 {
		return
	}
	quiet := l.lastReceived
	if l.waitingSince.After(quiet) {
		quiet = l.waitingSince
	}
	l.checkAt = quiet.Add(pingAfter)
	if l.checkAt.After(now) {
		return
	}
	if l.unresponsive() {
		l.checkAt = now.Add(pingAfter)
		c.hedgeLocked(l, now)
		return
	}
	l.pingedAt, l.checkAt = now, now.Add(hedgeAfter)
	c.sendLocked(l, pingFrame(), response{})
}

// unresponsive reports whether a ping has no response yet.
func (l *connection) unresponsive() bool { return l.pingedAt.After(l.lastReceived) }

// frameBytes is the largest frame that may be sent.
func (l *connection) frameBytes() int {
	if n := l.info.Limits.FrameBytes; n > 0 {
		return min(n, protocol.MaxClientFrame)
	}
	return protocol.MaxClientFrame
}

func (l *connection) flush() {
	select {
	case l.wakeWrite <- struct{}{}:
	default:
	}
}

func (c *Client) drop(l *connection, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropLocked(l, err)
}

// dropLocked ends a connection. Publishes without a response become unsent again; calls
// and joins are repeated on the next connection.
func (c *Client) dropLocked(l *connection, err error) {
	if l.err != nil {
		return
	}
	l.err = err
	c.recordLossLocked(l, err)
	l.endSingleCalls()
	close(l.done)
	c.wg.Go(func() { l.conn.Close() }) // Close may block until a write has finished
	c.lostLocked(l)
	c.wake()
}

var errSilent = errors.New("the server was silent for longer than its heartbeat interval allows")

// silentAt returns when to give up the connection if nothing is received until then. It
// returns zero if no ping was sent and the server announced no heartbeat.
func (l *connection) silentAt() time.Time {
	if l.pingedAfterMiss() {
		return l.pingedAt.Add(l.info.HeartbeatTimeout)
	}
	if l.unresponsive() {
		return l.pingedAt.Add(pingTimeout)
	}
	if l.interval <= 0 || l.heartbeat.watchdog > 0 {
		return time.Time{}
	}
	return l.lastReceived.Add(l.interval + 2*l.info.HeartbeatTimeout)
}

// handle processes one decoded frame from the server.
func (c *Client) handle(l *connection, f *wire.ServerFrame, size int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.err != nil {
		return l.err
	}
	now := time.Now()
	quiet := now.Sub(l.quietSince())
	l.lastReceived = now
	if p := f.GetHeartbeatPolicy(); p != nil {
		c.applyPolicyLocked(l, p)
	}
	if m := f.GetReactions(); m != nil { // a reply or a push
		c.reactionsLocked(l, m, size)
	}
	if f.GetId() != 0 {
		return c.replyLocked(l, f, size)
	}
	switch body := f.GetBody().(type) {
	case *wire.ServerFrame_Batch:
		if c.stall.batch(now, c.cfg.Rand) {
			c.wake()
		}
		return c.batchLocked(l, body.Batch, size)
	case *wire.ServerFrame_Gap:
		c.gapLocked(l, body.Gap)
	case *wire.ServerFrame_Presence:
		c.presenceLocked(l, body.Presence)
	case *wire.ServerFrame_Room:
		c.roomStateLocked(l, body.Room)
	case *wire.ServerFrame_Sanction:
		c.sanctionLocked(l, body.Sanction)
	case *wire.ServerFrame_Denied:
		c.deniedLocked(l, body.Denied)
	case *wire.ServerFrame_Heartbeat:
		c.beatLocked(l, body.Heartbeat, quiet)
	case *wire.ServerFrame_Reconnect:
		c.moveLocked(l, body.Reconnect)
	case *wire.ServerFrame_Close:
		return closedBy(body.Close)
	}
	return nil // a push added in a later protocol version
}

// accepted processes the acknowledgement of one attempt.
func (c *Client) accepted(l *connection, m *protocol.Published) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.err != nil {
		return l.err
	}
	l.lastReceived = time.Now()
	a, ok := l.responses[m.ID]
	if !ok || a.publish == nil {
		return nil // nobody waits for this reply any more
	}
	delete(l.responses, m.ID)
	l.inFlight--
	if string(m.Epoch) != l.epoch {
		l.epoch = string(m.Epoch)
	}
	if string(m.Survive) != l.survive {
		l.survive = string(m.Survive)
	}
	c.acceptedLocked(a, Ack{
		Seq: m.Seq, Epoch: l.epoch, Time: time.UnixMilli(m.TimeMS), Survive: l.survive, Duplicate: m.Duplicate, Key: a.publish.msg.Key,
		Verdict: string(m.Verdict), Text: string(m.Text),
	})
	c.sendPublishesLocked()
	return nil
}

func (c *Client) replyLocked(l *connection, f *wire.ServerFrame, size int) error {
	a, ok := l.responses[f.GetId()]
	if !ok {
		return nil // nobody waits for this reply any more
	}
	delete(l.responses, f.GetId())
	switch {
	case a.publish != nil:
		l.inFlight--
		c.publishedLocked(f, a)
		c.sendPublishesLocked()
	case a.call != nil:
		if e := f.GetError(); e != nil {
			a.call.finish(nil, protocol.FromWire(e))
		} else {
			a.call.finish(f, nil)
		}
		delete(c.calls, a.call)
	case a.room != nil:
		return c.joinedLocked(l, a, f, size)
	}
	return nil
}

// readError returns a closedError if the connection ended with a WebSocket close code
// from the server. CloseMalformed is excluded: it also means that this client could not
// read a frame, after which it should reconnect. A server that finds the client's frames
// malformed sends a close frame first.
func readError(err error) error {
	if closed, ok := errors.AsType[*protocol.Error](err); ok && closed.Code >= 4000 && closed.Code != protocol.CloseMalformed {
		return &closedError{Err: closed}
	}
	return fmt.Errorf("read: %w", err)
}
