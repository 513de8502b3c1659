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

// Evict closes the connections that hold the most memory, until that frees about this many bytes.
// It returns their number.
func (s *Server) Evict(bytes int64) (closed int) {
	type holder struct {
		*Session
		bytes int
	}
	var holders []holder
	for _, c := range s.wheel.all() {
		if buffered, open := c.bufferedBytes(); open {
			holders = append(holders, holder{c, buffered})
		}
	}
	slices.SortFunc(holders, func(a, b holder) int { return cmp.Compare(b.bytes, a.bytes) })

	for _, h := range holders {
		spared := h.bytes < lightBytes && closed > len(holders)/lightDivisor
		if bytes <= 0 || spared {
			break
		}

		h.end(errNoMemory())
		closed++

		idle := idleBytes
		if h.udp {
			idle = idleUDPBytes
		}
		bytes -= int64(h.bytes + idle)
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
