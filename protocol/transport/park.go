package transport

import (
	"errors"
	"net"
	"sync/atomic"
	"syscall"
)

// parking lets a connection wait for its next frame without a goroutine. Only a
// connection without a read deadline is parked. Deadlines, and the descriptor itself,
// stay with package net.
type parking struct {
	poller *poller // never changed; nil: the connection is never parked
	state  atomic.Int32

	// Owned by the reading goroutine.
	watched bool // the poller reports events of the socket
	refused bool // the kernel could not watch the socket
}

// States of parking. The reader sets the state to reading before it looks at the socket,
// and parks only if the state is still the same. So an event in between is never lost.
const (
	reading int32 = iota
	woken         // there is a reader, and it must look again
	parked        // there is no reader
)

// errParked ends the reader of a parked connection. The next reader may be running
// already, so this one must not touch the connection again.
var errParked = errors.New("transport: parked")

// errNoBytes is the result of a read that would have to wait. crypto/tls continues with
// an incomplete record after it, because it is a temporary net.Error.
var errNoBytes net.Error = syscall.EAGAIN

// parks reports whether the connection can ever be parked.
func (p *parking) parks() bool { return p.poller != nil && !p.refused }

// beginRead precedes every read. It reports whether the read must wait for bytes.
func (c *conn) beginRead() (wait bool) {
	c.parking.state.Store(reading)
	return !c.parking.parks() || c.in.deadlineFrame != 0 || c.closing.Load()
}

// park follows a read that found no bytes. It returns errParked, or nil if the caller
// must read again.
func (c *conn) park() error {
	p := &c.parking
	if !p.watched {
		if p.poller.events.watch(c.socket(), c.id) != nil {
			p.refused = true
			return nil
		}
		p.watched = true
	}
	if p.state.CompareAndSwap(reading, parked) {
		return errParked
	}
	return nil
}

// wake makes a reader look at the connection. Any goroutine may call it at any time.
func (c *conn) wake() {
	if c.parking.state.Swap(woken) == parked {
		c.parking.poller.workers.run(c.serve)
	}
}

// abort closes the socket and wakes the reader, which notifies the handler. The kernel
// reports no event for a descriptor that was closed.
func (c *conn) abort() {
	_ = c.nc.Close()
	c.wake()
}

// socket returns the socket to watch, or nil if reads of the connection always wait.
func (c *conn) socket() syscall.RawConn {
	if below := belowTLS(c.nc); below != nil {
		return below.raw
	}
	return c.raw
}
