package proxy

import (
	"context"
	"net"
	"sync"
)

// maxWaiting bounds the connections that wait for their header: one is closed when so many newer
// ones have arrived. Refusing the newer ones instead would let silent clients lock others out.
const maxWaiting = 16 << 10

// Listen opens a TCP port for clients. With the PROXY protocol, the header of an accepted connection
// has been read, and RemoteAddr is the client's address. ctx bounds only the opening.
func (p *Proxies) Listen(ctx context.Context, address string) (net.Listener, error) {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}

	direct := listener{ln.(*net.TCPListener), p}
	if !p.protocol {
		return direct, nil
	}

	lifetime, cancel := context.WithCancel(context.WithoutCancel(ctx))
	l := &headerListener{listener: direct, ready: make(chan accepted), closed: lifetime.Done(), cancel: cancel}
	l.running.Go(func() { l.run(lifetime) })
	return l, nil
}

// A listener reads no headers. Its connections only warn about them.
type listener struct {
	*net.TCPListener
	proxies *Proxies
}

func (l listener) Accept() (net.Conn, error) {
	tcp, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	return &conn{TCPConn: tcp, proxies: l.proxies}, nil
}

// A headerListener reads each header on a goroutine of its own, so that a slow one delays nobody else.
type headerListener struct {
	listener
	ready   chan accepted
	closed  <-chan struct{}
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// accepted is a result for Accept, which skips the zero value.
type accepted struct {
	conn net.Conn
	err  error
}

func (l *headerListener) Accept() (net.Conn, error) {
	for {
		select {
		case a := <-l.ready:
			if a.conn != nil || a.err != nil {
				return a.conn, a.err
			}
		case <-l.closed:
			return nil, net.ErrClosed
		}
	}
}

// Close also ends the connections that Accept has not returned yet.
func (l *headerListener) Close() error {
	l.cancel()
	defer l.running.Wait()
	return l.listener.Close()
}

func (l *headerListener) run(ctx context.Context) {
	// waiting is a ring with the cancel functions of the newest connections.
	waiting := make([]context.CancelFunc, maxWaiting)
	next := 0

	// Offering an empty result blocks until the server calls Accept. So while the server does not
	// accept, new connections stay in the kernel's queue.
	for l.offer(accepted{}) {
		nc, err := l.listener.Accept()
		c, _ := nc.(*conn)
		if err != nil || !c.expectsHeader() {
			l.offer(accepted{nc, err})
			continue
		}

		if cancelOldest := waiting[next]; cancelOldest != nil {
			cancelOldest()
		}
		wait, cancel := context.WithCancel(ctx)
		waiting[next] = cancel
		next = (next + 1) % maxWaiting

		l.running.Go(func() {
			defer cancel()
			stopClosing := context.AfterFunc(wait, func() { _ = c.Close() })
			usable := c.readHeader()
			stillOpen := stopClosing()
			if stillOpen && usable {
				l.offer(accepted{conn: c})
			} else {
				_ = c.Close()
			}
		})
	}
}

// offer waits for a call of Accept. It returns false if the listener was closed instead.
func (l *headerListener) offer(a accepted) bool {
	select {
	case l.ready <- a:
		return true
	case <-l.closed:
		if a.conn != nil {
			_ = a.conn.Close()
		}
		return false
	}
}
