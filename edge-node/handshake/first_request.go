package handshake

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/semaphore"
)

// MaxUnused bounds the connections that wait for their first request, about 6 MB with TLS. Further ones
// go to the server at once, so a flood of silent connections ends with its ReadHeaderTimeout.
const MaxUnused = 256

// AwaitRequest returns a listener to put above TLS, if any, for an HTTP/1 server with a ReadHeaderTimeout and an
// IdleTimeout. Its Accept returns a connection when the first request begins, which may take IdleTimeout.
// Request.TLS is not set. Closing ln stops new connections, but waiting ones are still served.
//
// By itself, net/http waits only ReadHeaderTimeout for the first request. But connection pools open spare
// connections during a burst, and expect them to last as long as other idle ones.
func AwaitRequest(ln net.Listener, server *http.Server) net.Listener {
	l := &requestListener{handshakeTimeout: server.ReadHeaderTimeout, idleTimeout: server.IdleTimeout, unused: semaphore.NewWeighted(MaxUnused)}
	l.deferredListener = newDeferredListener(ln, l.acceptAll)
	return l
}

type requestListener struct {
	*deferredListener
	handshakeTimeout, idleTimeout time.Duration
	unused                        *semaphore.Weighted
}

func (l *requestListener) acceptAll(ctx context.Context) {
	for ctx.Err() == nil {
		nc, err := l.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			l.offer(accepted{err: err}) // the server pauses before its next Accept
			continue
		}

		l.running.Go(func() {
			if conn, ok := l.awaitRequest(ctx, nc); !ok || !l.offer(accepted{conn: conn}) {
				_ = nc.Close()
			}
		})
	}
}

// awaitRequest returns the connection for the server, or false if no request has begun.
func (l *requestListener) awaitRequest(ctx context.Context, nc net.Conn) (net.Conn, bool) {
	if !l.unused.TryAcquire(1) {
		return nc, true
	}
	defer l.unused.Release(1)
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	defer stop()

	if secure, ok := nc.(*tls.Conn); ok {
		_ = nc.SetDeadline(time.Now().Add(l.handshakeTimeout))
		if secure.HandshakeContext(ctx) != nil {
			return nc, true // the server gets the same error, and explains it to a client that sent plain HTTP
		}
	}

	_ = nc.SetDeadline(time.Now().Add(l.idleTimeout))
	peeked := make([]byte, 1)
	_, err := io.ReadFull(nc, peeked)
	_ = nc.SetDeadline(time.Time{})
	return &peekedConn{Conn: nc, peeked: peeked}, err == nil
}

// A peekedConn first returns the bytes that have already been read from its connection.
type peekedConn struct {
	net.Conn
	peeked []byte
}

func (c *peekedConn) Read(p []byte) (int, error) {
	if len(c.peeked) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.peeked)
	c.peeked = c.peeked[n:]
	return n, nil
}

// CloseWrite lets net/http end a response while the client is still sending.
func (c *peekedConn) CloseWrite() error {
	if conn, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return conn.CloseWrite()
	}
	return errors.ErrUnsupported
}
