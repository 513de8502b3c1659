package transport

import "sync"

// Limits of the kernel's queues for one client, in bytes. By default each grows to megabytes.
const (
	// sendQueue bounds the bytes that the kernel has accepted and not sent yet. A whole TLS record
	// fits. Bytes in flight do not count, so a distant client still fills its congestion window.
	sendQueue = 20 << 10
	// receiveQueue lets a client send about 1 MB/s with a round trip of 100 ms. Linux doubles it
	// for its own overhead.
	receiveQueue = 128 << 10
)

// A Holder is a Conn that knows how much memory it retains beyond that of an idle connection.
type Holder interface {
	// Held returns the bytes of the socket's queues, an unfinished write and an incomplete frame.
	Held() int
}

// Held implements Holder.
func (c *conn) Held() int {
	return queueMemory(c.socket()) + int(c.writing.Load()) + int(c.incomplete.Load())
}

// A Meter measures the sockets of all listeners that have it in their Options. Any goroutine may use it.
type Meter struct {
	mu   sync.Mutex
	sets []*connSet
}

func (m *Meter) add(s *connSet) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sets = append(m.sets, s)
}

// Measure returns the number of TCP sockets and, on Linux, the memory of their queues in bytes. It
// makes a system call for at most sample sockets of each listener, and extrapolates from them.
func (m *Meter) Measure(sample int) (sockets, queued int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.sets {
		conns, total := s.sample(sample)
		if len(conns) == 0 || conns[0].socket() == nil { // a listener's connections are all alike, and QUIC has no TCP sockets
			continue
		}
		var sum int64
		for _, c := range conns {
			sum += int64(queueMemory(c.socket()))
		}
		sockets += int64(total)
		queued += sum * int64(total) / int64(len(conns))
	}
	return sockets, queued
}

// sample returns at most n random connections, and the number of all.
func (s *connSet) sample(n int) (conns []*conn, total int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	conns = make([]*conn, 0, min(n, len(s.conns)))
	for _, c := range s.conns {
		if len(conns) == n {
			break
		}
		conns = append(conns, c)
	}
	return conns, len(s.conns)
}
