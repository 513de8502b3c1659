package delay

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// readSize is the size of one read in bytes: that of a TLS record, as MaxQueued assumes.
const readSize = 16 << 10

// A Link delays any number of connections. Set its delays before the first use.
type Link struct {
	Send    time.Duration // delay of the data that is written to a wrapped connection
	Receive time.Duration // delay of the data that is read from it

	// Bypass turns the delays off while it is true. It may be changed at any time.
	Bypass atomic.Bool

	relays sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	conns  map[net.Conn]struct{}
	closed bool
}

// Wrap takes over conn and returns it with the link's delays. When one side closes, the
// other still gets the data in flight. A link without delays returns conn itself, and
// does not close it.
func (l *Link) Wrap(conn net.Conn) net.Conn {
	if l.Send == 0 && l.Receive == 0 {
		return conn
	}

	outer, inner := net.Pipe()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		conn.Close()
		inner.Close()
		return pipe{outer, conn}
	}

	if l.conns == nil {
		l.conns = map[net.Conn]struct{}{}
	}
	l.conns[conn] = struct{}{}
	l.conns[inner] = struct{}{}
	l.relays.Go(func() { l.relay(conn, inner, l.Send) })
	l.relays.Go(func() { l.relay(inner, conn, l.Receive) })
	return pipe{outer, conn}
}

// relay copies from src to dst until one of them fails, and then closes both.
func (l *Link) relay(dst, src net.Conn, delay time.Duration) {
	// A failed write closes src, which ends the loop.
	out := &struct {
		io.Writer
		io.Closer
	}{dst, src}

	var line Line
	buffer := make([]byte, readSize)
	for {
		n, err := src.Read(buffer)
		if n > 0 {
			wait := delay
			if l.Bypass.Load() {
				wait = 0
			}
			_, _ = line.Write(out, buffer[:n], wait) // fails only after Stop
		}
		if err != nil {
			break
		}
	}

	line.drain()
	src.Close()
	dst.Close()

	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, src)
}

// Close closes the delayed connections, and waits for their goroutines.
func (l *Link) Close() {
	l.mu.Lock()
	l.closed = true
	for conn := range l.conns {
		conn.Close()
	}
	l.mu.Unlock()
	l.relays.Wait()
}

// A pipe has the addresses of the connection behind it.
type pipe struct {
	net.Conn
	wrapped net.Conn
}

func (p pipe) LocalAddr() net.Addr  { return p.wrapped.LocalAddr() }
func (p pipe) RemoteAddr() net.Addr { return p.wrapped.RemoteAddr() }
