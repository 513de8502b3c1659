package transport

import (
	"cmp"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// inbound is the read side of a connection. It stores the part of an incomplete frame
// that was received, and nothing between frames.
type inbound struct {
	parser        parser
	raw           rawRead
	filledBuffer  bool // the last read filled its buffer
	drains        drainCounter
	frames        uint64        // number of frames passed to the handler
	deadlineFrame uint64        // number of the frame that the read deadline is for, from 1; 0: no deadline
	delay         time.Duration // how long to wait before the next frame, set by the handler
}

// A parser extracts frames from the bytes of a connection. It stores at most the bytes
// received of an incomplete frame.
type parser interface {
	// parse reads the frames in b, which is valid during the call only and may be modified by it. It
	// returns errPeerClosed, errStopped or a *fault. It is not called again after an
	// error.
	parse(c *conn, b []byte) error
	// partial reports whether the last frame is incomplete.
	partial() bool
}

// fault is a violation of the framing rules by the client.
type fault struct {
	cause  *protocol.Error
	status uint16 // WebSocket close code; 0 means the code of cause
}

func (f *fault) Error() string { return f.cause.Error() }

// statusFromCode, as the status of a fault, makes its protocol code the WebSocket close code too.
const statusFromCode = 0

func newFault(code protocol.Code, status uint16, message string) *fault {
	return &fault{cause: &protocol.Error{Code: code, Message: message}, status: status}
}

var (
	errPeerClosed = errors.New("transport: the client closed")
	errStopped    = errors.New("transport: closing")
	// errFirstFrameRead ends the goroutine that has read the first frame. Verifying a token
	// needs a deep stack, which the garbage collector would only halve once per cycle. A
	// new goroutine, which may wait for hours, starts with a small stack.
	errFirstFrameRead = errors.New("transport: the first frame was read")
)

func (c *conn) Hold(d time.Duration) { c.in.delay = d }

// deliver passes one frame to the handler.
func (c *conn) deliver(frame []byte) error {
	if c.closing.Load() {
		return errStopped
	}
	c.in.frames++
	c.handler.OnFrame(frame)
	if c.in.delay > 0 {
		time.Sleep(min(c.in.delay, MaxHold))
		c.in.delay = 0
	}
	return nil
}

// read passes frames to the handler. It returns why this goroutine stops reading.
func (c *conn) read() error {
	for {
		first := c.in.frames == 0
		var err error
		wait := c.beginRead()
		if c.raw != nil {
			err = c.readRaw(wait)
		} else {
			err = c.readLayered(wait)
		}

		if errors.Is(err, errNoBytes) && c.parking.parks() {
			err = c.park()
		}
		if err != nil {
			return err
		}

		// A connection that cannot be parked keeps its goroutine, so it moves to one with a small stack.
		if first && c.in.frames > 0 && !c.parking.parks() {
			return errFirstFrameRead
		}
	}
}

// readRaw reads once from the socket.
func (c *conn) readRaw(wait bool) error {
	b, err := c.in.raw.read(c.raw, wait)
	c.in.drains.read(c.raw, len(b), cap(b))
	if err != nil {
		return err
	}
	defer c.in.raw.done()

	if c.in.frames == 0 {
		if p, ok := c.nc.(Proxied); ok {
			p.Inspect(b)
		}
	}
	return c.consume(b)
}

// layeredBuffer is small, because TLS and QUIC have buffers themselves.
type layeredBuffer [1 << 10]byte

var layeredBuffers = sync.Pool{New: func() any { return new(layeredBuffer) }}

// idleBuffer is the size of the buffer with which a connection that cannot be parked
// waits for its next frame, in bytes. Heartbeats fit.
const idleBuffer = 64

// readLayered reads once through TLS or QUIC.
func (c *conn) readLayered(wait bool) error {
	// A read that may wait for long gets a tiny buffer. If the last read filled its buffer, more bytes are probably there.
	var buf []byte
	if wait && !c.in.filledBuffer {
		buf = make([]byte, idleBuffer)
	} else {
		pooled := layeredBuffers.Get().(*layeredBuffer)
		defer layeredBuffers.Put(pooled)
		buf = pooled[:]
	}

	if !wait {
		below := belowTLS(c.nc)
		below.noWait = true
		defer func() { below.noWait = false }()
	}

	n, err := c.nc.Read(buf)
	c.in.filledBuffer = n == len(buf)
	c.in.drains.read(nil, n, len(buf))
	if n > 0 {
		if err := c.consume(buf[:n]); err != nil {
			return err
		}
		if errors.Is(err, errNoBytes) {
			return nil // these bytes may have set a deadline, so it is too early to park
		}
	}
	return err
}

// consume parses the bytes read and updates the read deadline. The deadline for the first
// frame runs from the start of the connection, and for every other frame from its first
// byte.
func (c *conn) consume(b []byte) error {
	if c.closing.Load() {
		return nil
	}
	err := c.in.parser.parse(c, b)
	if err != nil {
		return err
	}

	partial := c.in.parser.partial()
	nextFrame := c.in.frames + 1
	// Keep count of the memory for Held.
	switch {
	case !partial:
		c.incomplete.Store(0)
	case c.in.deadlineFrame == nextFrame: // b continues the frame that was already being waited for
		c.incomplete.Add(int32(len(b)))
	default:
		c.incomplete.Store(int32(len(b)))
	}

	switch {
	case c.in.frames == 0: // the deadline is HandshakeTimeout
	case partial && c.in.deadlineFrame != nextFrame:
		c.setReadTimeout(c.opts.FrameTimeout)
		c.in.deadlineFrame = nextFrame
	case !partial && c.in.deadlineFrame != 0:
		c.setReadTimeout(0)
		c.in.deadlineFrame = 0
	}
	return nil
}

// finish ends a connection after read returned err. It returns the error for the handler.
func (c *conn) finish(err error) error {
	var f *fault
	switch {
	case errors.Is(err, errPeerClosed):
		c.closeWith(nil, statusNormal, nil)
		err = nil
	case errors.As(err, &f):
		c.fail(f)
	case errors.Is(err, os.ErrDeadlineExceeded) && !c.closing.Load():
		c.fail(c.timeoutFault())
	}

	if c.closing.Load() && !errors.Is(err, io.EOF) { // otherwise the client has closed its side already
		c.linger()
	}
	if cause := c.shut(); cause != nil {
		return cause
	}
	return err
}

// fail closes the connection because of a fault.
func (c *conn) fail(f *fault) {
	status := cmp.Or(f.status, uint16(f.cause.Code))
	c.closeWith(c.opts.Close(c.info.Format, f.cause), status, f.cause)
}

// timeoutFault returns the fault for the deadline that has passed.
func (c *conn) timeoutFault() *fault {
	if c.in.frames == 0 {
		return newFault(protocol.CloseHandshakeTimeout, statusFromCode, "the first frame did not arrive in time; send connect immediately")
	}
	return newFault(protocol.CloseMalformed, statusFromCode, "the rest of a frame did not arrive in time")
}

// linger discards what the client still sends, until the client closes its side too.
// closeWith has set the deadline.
func (c *conn) linger() {
	var scratch [512]byte
	for {
		if _, err := c.nc.Read(scratch[:]); err != nil {
			return
		}
	}
}
