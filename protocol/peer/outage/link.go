package outage

import (
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A linkFault partitions or delays the connections to the core nodes of one other region. Each
// process applies it to the connections that it has dialled, because only there the
// other end is known.
type linkFault struct {
	addresses map[string]bool // of those nodes
	delay     time.Duration   // 0: the link is partitioned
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

// restoreLink ends the fault of a link. Connections that have lost data are closed.
func (s *Switch) restoreLink(f *linkFault) {
	var partitioned []*conn
	s.mu.Lock()
	for c := range s.conns {
		if f.delay == 0 && f.addresses[c.to] {
			c.severed.Store(true)
			partitioned = append(partitioned, c)
			delete(s.conns, c)
		}
	}
	s.link.Store(nil)
	s.mu.Unlock()
	close(f.over)
	for _, c := range partitioned {
		_ = c.Conn.Close() // the peer sees the end even if Close fails
	}
}
