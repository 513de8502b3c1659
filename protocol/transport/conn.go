package transport

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// conn is the server's side of one connection, over every transport. Its read
// side is in read.go.
type conn struct {
	// Set before the first byte is read, never changed.
	owner *connSet
	id    uint64 // unique within owner
	opts  *Options
	nc    net.Conn
	raw   syscall.RawConn // nil if bytes cannot be written directly to the socket (TLS, QUIC)
	info  Info

	// secure is the socket below TLS, if writes to it never block. It is set before the first Send.
	secure *tlsSocket

	in      inbound // owned by the reading goroutine
	parking parking

	closing atomic.Bool // set under mu; the reading goroutine reads it without mu

	// The memory that Held reports, in bytes.
	writing    atomic.Int32 // the size of the write that the background goroutine is doing
	incomplete atomic.Int32 // the total size of the reads that contained a part of the incomplete frame

	mu              sync.Mutex // guards the fields below
	handler         Handler    // nil until accepted; the reading goroutine reads it without mu
	writablePending bool       // OnWritable was due before there was a handler
	closed          bool       // the socket is closed: nothing is written or started
	cause           *protocol.Error
	busy            bool   // a background goroutine is writing; see writers
	pong            []byte // newest pong, to be written after the current write
	lastFrames      []byte // last frames, to be written after that; then the write side closes
	rawWriter       rawWrite
	// writers counts the goroutine that busy refers to. OnClose is called after it has
	// ended.
	writers sync.WaitGroup
}

func (c *conn) Info() Info { return c.info }

func (c *conn) Send(encoded []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed || c.closing.Load():
		return net.ErrClosed
	case c.busy:
		return ErrBusy
	}
	return c.write(encoded)
}

// write writes as much as the socket accepts at once and leaves the rest to a goroutine.
// c.mu is held and c.busy is false.
func (c *conn) write(encoded []byte) error {
	n, err := c.writeNow(encoded)
	if err != nil {
		c.closed = true
		c.abort()
		return err
	}
	if n < len(encoded) || c.secure.backedUp() {
		c.writeLater(encoded[n:])
	}
	return nil
}

// writeNow writes without waiting, and returns how many bytes were accepted.
func (c *conn) writeNow(b []byte) (int, error) {
	switch {
	case c.raw != nil:
		return c.rawWriter.write(c.raw, b)
	case c.secure != nil:
		return c.encrypt(b)
	}
	if d, ok := c.nc.(*duplex); ok {
		return d.writeNow(b), nil
	}
	return 0, nil
}

// writeLater starts the goroutine that writes in the background. c.mu is held.
func (c *conn) writeLater(encoded []byte, next ...[]byte) {
	c.busy = true
	c.writing.Store(int32(len(encoded)))
	for _, b := range next {
		c.writing.Add(int32(len(b)))
	}
	c.writers.Add(1)
	go c.drain(encoded, next)
}

// drain writes the rest of a write and its next parts, and then any waiting pong and last frames.
func (c *conn) drain(encoded []byte, next [][]byte) {
	defer c.writers.Done()

	// ending says that the connection was closing when busy was cleared, so this goroutine must close the write side.
	// A later CloseWith finds busy false and does that itself, possibly with a new goroutine for its last frames.
	ending := false
	for more := true; more; {
		if err := c.writeAll(encoded); err != nil {
			c.mu.Lock()
			// The reader gets any other error itself.
			if errors.Is(err, os.ErrDeadlineExceeded) && c.cause == nil {
				c.cause = protocol.Errorf(protocol.CloseSlow, "nothing could be sent for %s", c.opts.WriteStall)
			}
			c.closed = true
			c.mu.Unlock()
			c.abort()
			return
		}

		c.mu.Lock()
		switch {
		case len(next) > 0:
			encoded = next[0]
			next = next[1:]
		case c.pong != nil:
			encoded = c.pong
			c.pong = nil
		case c.lastFrames != nil:
			encoded = c.lastFrames
			c.lastFrames = nil
		default:
			more = false
			c.busy = false
			ending = c.closing.Load()
			c.writing.Store(0)
			_ = c.nc.SetWriteDeadline(time.Time{}) // otherwise an expired deadline would fail the next Send
		}
		c.mu.Unlock()
	}

	if ending {
		c.endWrites()
		_ = c.writeAll(nil) // flush TLS's closing alert, in case the socket had no space for it
	}
	if c.closing.Load() {
		return
	}

	c.mu.Lock()
	handler := c.handler
	c.writablePending = handler == nil
	c.mu.Unlock()
	if handler != nil {
		handler.OnWritable()
	}
}

// setHandler sets the handler, and calls OnWritable if that was due earlier.
func (c *conn) setHandler(handler Handler) {
	c.mu.Lock()
	c.handler = handler
	missed := c.writablePending
	c.mu.Unlock()
	if missed {
		handler.OnWritable()
	}
}

// writeChunk bounds one write through TLS or QUIC, in bytes. It is the largest TLS record. If such
// a write blocks, it must end within the write stall limit, because it may not say whether it made
// progress.
const writeChunk = 16 << 10

// writeAll writes all bytes. It gives up only if there is no progress.
func (c *conn) writeAll(encoded []byte) error {
	for len(encoded) > 0 || c.secure.backedUp() {
		if d, ok := c.nc.(*duplex); ok && !c.closing.Load() {
			d.awaitSlot(min(len(encoded), writeChunk))
		}

		limit := c.opts.WriteStall
		if c.closing.Load() {
			limit = c.opts.CloseWait
		}
		_ = c.nc.SetWriteDeadline(time.Now().Add(limit))

		var n int
		var err error
		progress := false
		switch {
		case c.raw != nil:
			// The kernel's queue can be far larger than sendQueue, so a slow client may read for a long time before
			// Write accepts another byte. A shrinking queue therefore counts as progress too.
			queuedBefore := notSent(c.raw)
			n, err = c.nc.Write(encoded)
			progress = n > 0 || notSent(c.raw) < queuedBefore
		case c.secure.backedUp():
			progress, err = c.secure.flush()
		case c.secure != nil:
			n, err = c.encrypt(encoded)
			if n == 0 && err == nil {
				progress, err = c.secure.waitForRoom()
			}
		default:
			n, err = c.nc.Write(encoded[:min(len(encoded), writeChunk)])
		}
		encoded = encoded[n:]

		timedOut := errors.Is(err, os.ErrDeadlineExceeded)
		if err == nil || timedOut && progress && !c.closing.Load() {
			continue
		}
		return err
	}
	return nil
}

// sendPong responds to a ping. During another write only the newest pong waits, as RFC 6455,
// section 5.5.3, allows.
func (c *conn) sendPong(payload []byte) {
	pong := append(appendWSHeader(nil, opPong, len(payload)), payload...)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed || c.closing.Load():
	case c.busy:
		c.pong = pong
	default:
		_ = c.write(pong)
	}
}

func (c *conn) CloseWith(encoded []byte, code protocol.Code) {
	c.closeWith(encoded, uint16(code), &protocol.Error{Code: code, Message: "closed by the server"})
}

// closeWith is CloseWith with a separate WebSocket status. cause is nil if the client
// closed the connection.
func (c *conn) closeWith(encoded []byte, status uint16, cause *protocol.Error) {
	if c.info.Format == WSBinary || c.info.Format == WSText {
		reason := ""
		if cause != nil {
			reason = cause.Code.Name()
		}
		// Limiting the capacity makes append copy the bytes, which other connections may share.
		encoded = appendWSClose(encoded[:len(encoded):len(encoded)], status, reason)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.closing.Load() {
		return
	}

	c.closing.Store(true)
	c.cause = cause
	if tcp := tcpOf(c.nc); tcp != nil && c.busy && status == uint16(protocol.CloseOverloaded) {
		_ = tcp.SetLinger(0) // otherwise the kernel would keep the queue after CloseWait
	}

	_ = c.nc.SetReadDeadline(time.Now().Add(c.opts.CloseWait))
	defer c.wake() // a parked connection would not notice the deadline
	if c.busy {
		c.lastFrames = encoded
		// The current write gets only this long to finish.
		_ = c.nc.SetWriteDeadline(time.Now().Add(c.opts.CloseWait))
		return
	}

	if len(encoded) > 0 && c.write(encoded) != nil {
		return
	}
	if c.busy {
		return // drain writes the rest, and then ends the writes
	}

	c.endWrites()
	if c.secure.backedUp() {
		c.writeLater(nil) // flush TLS's closing alert in the background
	}
}

// endWrites closes the write side. The reader closes the socket later, when the peer has
// closed its side or after CloseWait: if it were closed here, the kernel might discard
// bytes that the peer has not read yet.
func (c *conn) endWrites() {
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
		return
	}
	c.abort()
}

// setReadTimeout sets the read deadline; 0 removes it.
func (c *conn) setReadTimeout(after time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing.Load() || c.closed {
		return
	}
	var at time.Time
	if after > 0 {
		at = time.Now().Add(after)
	}
	_ = c.nc.SetReadDeadline(at)
}

// shut closes the socket and waits for the writers. It returns the cause if the server
// ended the connection, and nil if the reader's error is the cause.
func (c *conn) shut() *protocol.Error {
	_ = c.nc.Close()
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.writers.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cause
}
