// Package outage partitions a process from the network for a while, as a loss of power
// would. Drills use it. Open connections stay open but carry nothing, new connections
// wait, and at the end of the outage every connection that was open during it is closed.
// It can also partition or delay only the link to one other region.
package outage

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/delay"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
)

// A Switch is between a process and the network. In its zero value there is no outage.
type Switch struct {
	active  atomic.Bool
	outages atomic.Uint64             // begun so far
	link    atomic.Pointer[linkFault] // nil: all links are sound

	mu          sync.Mutex // guards the fields below
	conns       map[*conn]struct{}
	outageEnded chan struct{} // closed when the outage ends; nil before the first outage
	afterOutage []func()
}

// Active reports whether there is an outage. A nil Switch never has one.
func (s *Switch) Active() bool { return s != nil && s.active.Load() }

// After registers f. It is called at the end of each outage, after the connections have
// been closed.
func (s *Switch) After(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.afterOutage = append(s.afterOutage, f)
}

// beginOutage begins an outage, unless there is one already.
func (s *Switch) beginOutage() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.active.Load() {
		return
	}
	s.outageEnded = make(chan struct{})
	s.outages.Add(1)
	s.active.Store(true)
}

// endOutage ends the outage, if there is one.
func (s *Switch) endOutage() {
	s.mu.Lock()
	if !s.active.Load() {
		s.mu.Unlock()
		return
	}
	s.active.Store(false)
	close(s.outageEnded)

	var partitioned []*conn
	for c := range s.conns {
		if c.partitioned() {
			partitioned = append(partitioned, c)
			delete(s.conns, c)
		}
	}
	after := s.afterOutage
	s.mu.Unlock()

	for _, c := range partitioned {
		_ = c.Conn.Close() // the peer sees the end even if Close fails
	}
	for _, f := range after {
		f()
	}
}

// Spare exempts the accepted connection from an address from all outages that have not begun yet.
func (s *Switch) Spare(remote net.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if c.to == "" && !c.partitioned() && c.RemoteAddr().String() == remote.String() {
			c.spared.Store(true)
		}
	}
}

// Listener returns ln with an outage applied to the connections that it accepts.
func (s *Switch) Listener(ln net.Listener) net.Listener { return &listener{ln, s} }

type listener struct {
	net.Listener
	s *Switch
}

func (l *listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.s.conn(c, ""), nil
}

// Dial returns dial with an outage applied to its connections; nil means TCP.
func (s *Switch) Dial(dial dialer.Dial) dialer.Dial {
	if dial == nil {
		dial = dialer.TCP
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		s.mu.Lock()
		unreachable := s.active.Load()
		reachableAgain := s.outageEnded
		s.mu.Unlock()

		to := dialer.Wanted(ctx, address)
		if f := s.faultOf(to); f != nil && f.delay == 0 {
			unreachable = true
			reachableAgain = f.over
		}
		if unreachable {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-reachableAgain:
			}
		}

		c, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		return s.conn(c, to), nil
	}
}

func (s *Switch) conn(c net.Conn, to string) net.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	wrapped := &conn{Conn: c, s: s, to: to, outagesBefore: s.outages.Load()}
	if s.active.Load() {
		wrapped.outagesBefore-- // so that this outage applies to it too
	}

	if s.conns == nil {
		s.conns = map[*conn]struct{}{}
	}
	s.conns[wrapped] = struct{}{}
	return wrapped
}

// A conn that was open during an outage delivers nothing more. What its peer sends is
// discarded, and the conn is closed when the outage ends.
type conn struct {
	net.Conn
	s             *Switch
	outagesBefore uint64      // number of outages before it was opened
	to            string      // the address that was dialled; "": it was accepted
	severed       atomic.Bool // its link was partitioned while it was open
	spared        atomic.Bool // see Spare
	delayedWrites delay.Line  // queues the writes while the link is delayed
}

func (c *conn) partitioned() bool {
	if c.spared.Load() {
		return false
	}

	f := c.s.faultOf(c.to)
	partitioned := f != nil && f.delay == 0
	return partitioned || c.severed.Load() || c.s.outages.Load() != c.outagesBefore
}

func (c *conn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if err != nil || !c.partitioned() {
			return n, err
		}
	}
}

func (c *conn) Write(p []byte) (int, error) {
	if c.partitioned() {
		return len(p), nil
	}
	if f := c.s.faultOf(c.to); f != nil {
		return c.delayedWrites.Write(c.Conn, p, f.delay)
	}
	if c.delayedWrites.Pending() { // the delay has ended, but p must not overtake the writes that are still queued
		return c.delayedWrites.Write(c.Conn, p, 0)
	}
	return c.Conn.Write(p)
}

// Close discards delayed writes. During an outage it hides the end from the peer, as a
// loss of power would.
func (c *conn) Close() error { return c.delayedWrites.Stop(c.end) }

// end closes the socket, unless it is partitioned right now. In that case endOutage or restoreLink closes it later.
func (c *conn) end() error {
	c.s.mu.Lock()
	if c.partitioned() && (c.s.active.Load() || c.s.faultOf(c.to) != nil) {
		defer c.s.mu.Unlock()
		return c.SetDeadline(time.Unix(1, 0)) // wakes a pending Read or Write
	}
	delete(c.s.conns, c)
	c.s.mu.Unlock()
	return c.Conn.Close()
}
