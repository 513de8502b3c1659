package transport

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// A carrier is a QUIC connection or a WebTransport session with one stream in each
// direction. One bidirectional stream would not do: the other side sees a stream only
// when data arrives on it, and an edge must be able to tell a client why it is refused
// before the client has sent anything.
type carrier interface {
	open() (sender, error)
	accept() (receiver, error) // waits for the other side's stream, until the carrier ends
	// shut ends the carrier at once.
	shut()
	// ended returns a channel that is closed when the carrier has ended.
	ended() <-chan struct{}
	LocalAddr() net.Addr
	RemoteAddr() net.Addr
}

type sender interface {
	io.WriteCloser
	SetWriteDeadline(time.Time) error
}

type receiver interface {
	io.Reader
	SetReadDeadline(time.Time) error
}

// duplex turns a carrier into a net.Conn.
type duplex struct {
	carrier
	out   sender
	grace time.Duration // how long Close lets the other side read what was written

	pacer Pacer       // nil: writes never wait for a scheduler slot; set before the first write
	asked atomic.Bool // bytes were read since the last write, so the next one is probably a reply

	queued int // bytes that writeNow has queued since the last Write; owned by the writer

	arrived chan struct{} // closed when the other side's stream has arrived, or cannot arrive any more

	mu      sync.Mutex // guards the fields below
	in      receiver   // the other side's stream; nil until it arrives
	failed  error      // why the stream cannot arrive
	readBy  time.Time
	changed chan struct{} // closed when readBy changes before the stream arrives
}

// newDuplex opens this side's stream and waits for the other side's in the background.
func newDuplex(c carrier, grace time.Duration) (*duplex, error) {
	out, err := c.open()
	if err != nil {
		c.shut()
		return nil, err
	}

	d := &duplex{carrier: c, out: out, grace: grace, arrived: make(chan struct{}), changed: make(chan struct{})}
	go func() {
		defer close(d.arrived)
		in, err := c.accept()
		d.mu.Lock()
		defer d.mu.Unlock()
		if err != nil {
			d.failed = err
			return
		}
		d.in = in
		_ = in.SetReadDeadline(d.readBy)
	}()
	return d, nil
}

func (d *duplex) Read(b []byte) (int, error) {
	in, err := d.incoming()
	if err != nil {
		return 0, eofIfClosed(err)
	}
	n, err := in.Read(b)
	d.asked.Store(true)
	return n, eofIfClosed(err)
}

// incoming waits for the other side's stream, until the read deadline.
func (d *duplex) incoming() (receiver, error) {
	for {
		d.mu.Lock()
		in := d.in
		failed := d.failed
		deadline := d.readBy
		changed := d.changed
		d.mu.Unlock()

		if in != nil || failed != nil {
			return in, failed
		}
		if err := d.await(deadline, changed); err != nil {
			return nil, err
		}
	}
}

// await returns when the stream may have arrived or the deadline has changed.
func (d *duplex) await(deadline time.Time, changed <-chan struct{}) error {
	var timeout <-chan time.Time
	if !deadline.IsZero() {
		timer := time.NewTimer(time.Until(deadline))
		defer timer.Stop()
		timeout = timer.C
	}

	select {
	case <-d.arrived:
	case <-changed:
	case <-timeout:
		return os.ErrDeadlineExceeded
	}
	return nil
}

// Write returns when all but about one packet has been sent, including what writeNow has queued.
func (d *duplex) Write(b []byte) (int, error) {
	d.queued = 0
	d.asked.Store(false)
	return d.out.Write(b)
}

// Estimates of the CPU time for sending bytes, and for handling their acknowledgement.
const (
	quicWriteCost = 60 * time.Microsecond
	quicByteCost  = 10 * time.Nanosecond
)

func costOfQUICWrite(size int) time.Duration { return quicWriteCost + quicByteCost*time.Duration(size) }

// isPaced reports whether the next write concerns the Pacer. A reply does not: its request has had a scheduler slot.
func (d *duplex) isPaced() bool { return d.pacer != nil && !d.asked.Load() }

// needsSlot reports whether the next write must wait for the Pacer.
func (d *duplex) needsSlot() bool { return d.isPaced() && d.pacer.Behind() }

// awaitSlot waits until size bytes may be written.
func (d *duplex) awaitSlot(size int) {
	if d.needsSlot() {
		d.pacer.AwaitWrite(costOfQUICWrite(size))
	}
}

// maxQueued bounds the bytes that writeNow queues between two calls of Write. quic-go would queue as
// much as the client's flow control allows, and does not say how much of it has been sent.
const maxQueued = 16 << 10

// writeNow queues all of b or nothing, without waiting, and returns the number of bytes queued. WebTransport streams
// do not support this, so for them it returns 0. It also returns 0 on an error, which the following Write reports.
func (d *duplex) writeNow(b []byte) int {
	// Whether or not b is queued here, another goroutine does the work.
	if pacer, counts := d.pacer.(CountingPacer); counts && d.isPaced() {
		pacer.NoteWrite(costOfQUICWrite(len(b)))
	}

	out, ok := d.out.(interface{ TryWriteAll([]byte) error })
	if !ok || d.queued+len(b) > maxQueued || d.needsSlot() || out.TryWriteAll(b) != nil {
		return 0
	}
	d.asked.Store(false)
	d.queued += len(b)
	return len(b)
}

func (d *duplex) SetReadDeadline(t time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readBy = t
	if d.in != nil {
		return d.in.SetReadDeadline(t)
	}
	close(d.changed)
	d.changed = make(chan struct{})
	return nil
}

func (d *duplex) SetWriteDeadline(t time.Time) error { return d.out.SetWriteDeadline(t) }

func (d *duplex) SetDeadline(t time.Time) error {
	return errors.Join(d.SetReadDeadline(t), d.SetWriteDeadline(t))
}

// CloseWrite ends this side's stream.
func (d *duplex) CloseWrite() error { return d.out.Close() }

// Close ends the connection. Bytes that the other side has not received would be lost, so
// that side first gets a grace period to end the connection itself. Servers do that once
// they have read everything.
func (d *duplex) Close() error {
	if d.grace > 0 {
		_ = d.out.Close()
		timer := time.NewTimer(d.grace)
		defer timer.Stop()
		select {
		case <-d.ended():
		case <-timer.C:
		}
	}

	d.shut()
	<-d.arrived
	return nil
}
