package outage

import (
	"bytes"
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

// writeLater writes p after a delay, and after all earlier writes. Its goroutine ends
// when the connection is closed, at the latest.
func (c *conn) writeLater(p []byte, delay time.Duration) {
	c.delaying.Lock()
	defer c.delaying.Unlock()
	if c.slots == nil {
		c.slots = make(chan struct{}, maxDelayed)
	}
	c.slots <- struct{}{}
	c.delayed.Add(1)
	data, previous, done := bytes.Clone(p), c.written, make(chan struct{})
	c.written = done
	time.AfterFunc(delay, func() {
		if previous != nil {
			<-previous
		}
		if _, err := c.Conn.Write(data); err != nil {
			_ = c.Conn.Close() // the next Read or Write fails
		}
		close(done)
		c.delayed.Add(-1)
		<-c.slots
	})
}
