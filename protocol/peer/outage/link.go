package outage

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxDelayed bounds the delayed writes of one connection. A TLS record has at most
// 16 KiB, so they are 4 MiB at most. Beyond that the sender waits, as on a real line.
const maxDelayed = 256

// A linkFault cuts or delays the connections to the core nodes of one other region. Each
// process applies it to the connections that it has dialled, because only there the
// other end is known.
type linkFault struct {
	addresses map[string]bool // of those nodes
	delay     time.Duration   // 0: the link is cut
	over      chan struct{}   // closed at its end
}

// newLinkFault returns what a drill does to the connections from a region, or nil if it
// does nothing.
func newLinkFault(state *rpc.ControlState, region string) *linkFault {
	d := state.GetDrill()
	far, ok := rpc.DrillFarEnd(d, region)
	if !ok {
		return nil
	}
	f := &linkFault{addresses: map[string]bool{}, delay: ms(int64(d.GetDelayMs())), over: make(chan struct{})}
	for _, n := range state.GetNodes() {
		if n.GetRegion() == far && !n.GetRemoved() {
			f.addresses[n.GetAddress()] = true
		}
	}
	return f
}

// faultOf returns the current fault of the link to an address, or nil.
func (s *Switch) faultOf(address string) *linkFault {
	if f := s.link.Load(); f != nil && f.addresses[address] {
		return f
	}
	return nil
}

// mendLink ends the fault of a link. Connections that have lost data are closed.
func (s *Switch) mendLink(f *linkFault) {
	var cut []*conn
	s.mu.Lock()
	for c := range s.conns {
		if f.delay == 0 && f.addresses[c.to] {
			c.severed.Store(true)
			cut = append(cut, c)
			delete(s.conns, c)
		}
	}
	s.link.Store(nil)
	s.mu.Unlock()
	close(f.over)
	for _, c := range cut {
		_ = c.Conn.Close() // the peer sees the end even if Close fails
	}
}

// A delayLine writes to a connection later, in order. Its goroutine starts with the first
// write and ends with stop.
type delayLine struct {
	pending atomic.Int32 // writes that have not ended
	writer  sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	stopped bool
	queue   chan delayedWrite // nil before the first write
	done    chan struct{}     // closed by stop; nil before the first write
}

type delayedWrite struct {
	data []byte
	due  time.Time
}

// write sends p to a connection after a delay, and after all earlier writes.
func (l *delayLine) write(to net.Conn, p []byte, delay time.Duration) (int, error) {
	l.mu.Lock()
	if l.stopped {
		l.mu.Unlock()
		return 0, net.ErrClosed
	}
	if l.queue == nil {
		l.queue, l.done = make(chan delayedWrite, maxDelayed), make(chan struct{})
		l.writer.Go(func() { l.run(to) })
	}
	l.mu.Unlock()
	l.pending.Add(1)
	select {
	case l.queue <- delayedWrite{bytes.Clone(p), time.Now().Add(delay)}:
		return len(p), nil
	case <-l.done:
		return 0, net.ErrClosed
	}
}

func (l *delayLine) run(to net.Conn) {
	for {
		var w delayedWrite
		select {
		case w = <-l.queue:
		case <-l.done:
			return
		}
		select {
		case <-time.After(time.Until(w.due)):
		case <-l.done:
			return
		}
		if _, err := to.Write(w.data); err != nil {
			select {
			case <-l.done: // Close decides whether the peer sees the end
				return
			default:
				_ = to.Close() // the next Read or Write fails
			}
		}
		l.pending.Add(-1)
	}
}

// stop discards the writes that are not due, and waits for the goroutine. It calls
// interrupt, which must end a Write that is blocked, and returns its error.
func (l *delayLine) stop(interrupt func() error) error {
	l.mu.Lock()
	if !l.stopped && l.done != nil {
		close(l.done)
	}
	l.stopped = true
	l.mu.Unlock()
	defer l.writer.Wait()
	return interrupt()
}
