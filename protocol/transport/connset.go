package transport

import (
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

// Accept is called for each new connection, before its first byte is read. It returns the
// session for the connection, or nil to refuse it; to send a reason, call CloseWith
// first. It runs on the connection's own goroutine, so it may block. Nothing is read
// meanwhile.
type Accept func(Conn) Handler

// connSet owns the goroutines of a listener's connections.
type connSet struct {
	opts     *Options
	portable bool // for tests: park no connection, as on systems without epoll

	mu     sync.Mutex       // guards the fields below
	conns  map[uint64]*conn // by id
	peak   shrink.Peak      // of conns
	lastID uint64
	poller *poller // started by the first connection that can be parked, stopped by wait
	closed bool
	wg     sync.WaitGroup
}

func newConnSet(o Options) *connSet {
	s := &connSet{opts: o.withDefaults(), conns: make(map[uint64]*conn)}
	if o.Meter != nil {
		o.Meter.add(s)
	}
	return s
}

// start runs a connection on a goroutine of its own. ready, if set, prepares the
// connection before frames are exchanged, for example with a TLS handshake.
func (s *connSet) start(nc net.Conn, info Info, accept Accept, ready func(*conn) error) {
	if wrapper, ok := nc.(HTTPConn); ok {
		nc = wrapper.Hijacked()
	}

	c := &conn{owner: s, opts: s.opts, nc: nc, raw: rawConn(nc), info: info}
	limitQueues(c.socket())
	switch info.Format {
	case Stream:
		c.in.parser = new(streamParser)
	case Events:
		c.in.parser = new(discardParser)
	default:
		c.in.parser = new(wsParser)
	}

	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		s.opts.Refused("closed")
		_ = nc.Close()
		return
	}

	s.lastID++
	c.id = s.lastID
	if c.socket() != nil && !s.portable {
		if s.poller == nil {
			s.poller = startPoller(s.wake)
		}
		c.parking.poller = s.poller
	}
	s.conns[c.id] = c
	s.wg.Add(1)
	s.mu.Unlock()

	if p := c.parking.poller; p != nil {
		p.workers.run(func() { s.run(c, accept, ready) })
		return
	}
	go s.run(c, accept, ready)
}

// wake wakes a connection, unless it has ended.
func (s *connSet) wake(id uint64) {
	s.mu.Lock()
	c := s.conns[id]
	s.mu.Unlock()
	if c != nil {
		c.wake()
	}
}

func (s *connSet) run(c *conn, accept Accept, ready func(*conn) error) {
	_ = c.nc.SetReadDeadline(c.info.Since.Add(s.opts.HandshakeTimeout))
	c.in.deadlineFrame = 1 // that deadline is for the first frame
	if ready != nil {
		if err := ready(c); err != nil {
			_ = c.shut()
			s.remove(c)
			return
		}
	}

	c.unblockTLS()
	if handler := accept(c); handler != nil {
		c.setHandler(handler)
		c.serve()
		return
	}

	// The connection was refused. If a reason was sent, give the client time to read it.
	if c.closing.Load() {
		c.linger()
	}
	_ = c.shut() // there is no handler to notify
	s.remove(c)
}

// serve reads until the connection is parked or ends. It passes the cause of the end to
// the handler.
func (c *conn) serve() {
	switch err := c.read(); {
	case errors.Is(err, errParked): // wake calls serve again when there is something to read
	case errors.Is(err, errFirstFrameRead): // continue on a new goroutine, to free the stack that the first frame has grown
		go c.serve()
	default:
		c.handler.OnClose(c.finish(err))
		c.owner.remove(c)
	}
}

// remove removes a connection from the set.
func (s *connSet) remove(c *conn) {
	s.mu.Lock()
	shrink.Delete(&s.conns, &s.peak, c.id)
	s.mu.Unlock()
	s.wg.Done()
}

// wait returns when every connection has ended.
func (s *connSet) wait() {
	s.wg.Wait()

	var unused *poller
	s.mu.Lock()
	if len(s.conns) == 0 {
		unused = s.poller
		s.poller = nil
	}
	s.mu.Unlock()
	if unused != nil {
		unused.stop()
	}
}

// close ends every connection with CloseDraining and waits for them. It takes at most
// Options.CloseWait. Sessions that drain close their connections earlier.
func (s *connSet) close() {
	s.mu.Lock()
	s.closed = true
	conns := slices.Collect(maps.Values(s.conns))
	s.mu.Unlock()

	cause := &protocol.Error{Code: protocol.CloseDraining, Message: "this edge is stopping; connect to another one"}
	for _, c := range conns {
		c.closeWith(s.opts.Close(c.info.Format, cause), uint16(cause.Code), cause)
	}
	s.wait()
}

// backOff returns the wait after a failed accept, which usually means that there are no
// free descriptors. It doubles, up to one second.
func backOff(before time.Duration) time.Duration {
	return min(max(2*before, 5*time.Millisecond), time.Second)
}
