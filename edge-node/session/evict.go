package session

import (
	"cmp"
	"slices"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
)

const (
	// The memory of an idle connection in bytes: idleBytes over TLS, and idleUDPBytes over QUIC.
	idleBytes    = 16 << 10
	idleUDPBytes = 64 << 10
	// A connection that buffers less than lightBytes is probably not the cause of a shortage. Evict spares such
	// connections once it has closed more than 1/lightDivisor of all connections.
	lightBytes   = 8 << 10
	lightDivisor = 20
)

func errNoMemory() *protocol.Error {
	return &protocol.Error{Code: protocol.CloseOverloaded, Message: "this edge is short of memory; connect to another one", RetryAfter: 1000}
}

// Full reports whether the edge cannot accept another client. The reason is meaningful only in that case.
func (s *Server) Full() (overload.Reason, bool) {
	if s.Overload.MemoryPressure() >= overload.High {
		return overload.Memory, true
	}
	return overload.Queue, s.atMaxConnections()
}

func (s *Server) atMaxConnections() bool {
	return s.cfg.MaxConnections > 0 && s.count.Load() >= int64(s.cfg.MaxConnections)
}

// Evict closes the connections that use the most memory, until that frees about this many bytes.
// It returns their number.
func (s *Server) Evict(bytes int64) (closed int) {
	type consumer struct {
		*Session
		bytes int
	}
	var consumers []consumer
	for _, c := range s.wheel.all() {
		if buffered, open := c.bufferedBytes(); open {
			consumers = append(consumers, consumer{c, buffered})
		}
	}
	slices.SortFunc(consumers, func(a, b consumer) int { return cmp.Compare(b.bytes, a.bytes) })

	for _, c := range consumers {
		spared := c.bytes < lightBytes && closed > len(consumers)/lightDivisor
		if bytes <= 0 || spared {
			break
		}

		c.end(errNoMemory())
		closed++

		idle := idleBytes
		if c.udp {
			idle = idleUDPBytes
		}
		bytes -= int64(c.bytes + idle)
	}
	return closed
}

// bufferedBytes returns the session's memory beyond that of an idle one.
func (s *Session) bufferedBytes() (buffered int, open bool) {
	if holder, ok := (*beatOwner)(s).Transport().(transport.Holder); ok {
		buffered = holder.Held()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return buffered + cap(s.out), s.phase < closing
}
