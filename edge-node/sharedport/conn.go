package sharedport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/barrage-im/barrage/protocol/transport"
)

// A conn has the limits that apply before a handler runs, which net/http has only for a whole server: the size of
// headers, and the idle time.
//
// Its fields belong to the goroutine that serves it. net/http also reads on a second goroutine, but only while
// awaitingRequest is false.
type conn struct {
	net.Conn
	port *Port

	identified    bool // it no longer counts in Port.unidentified
	authenticated bool // it has carried an API request with a valid token
	service       bool // that token was a back end's

	awaitingRequest bool      // no handler runs, so all bytes count as headers
	idleSince       time.Time // when awaitingRequest was set
	lateRequest     bool      // the request began after the server's own deadline
	headerBytes     int
	largeHeader     *semaphore.Weighted // the pool in which the request has a place; nil: none
}

func connOf(nc net.Conn) *conn {
	if secure, ok := nc.(tlsConn); ok {
		return secure.conn
	}
	return nc.(*conn)
}

// enter is the server's ConnState hook.
func (c *conn) enter(state http.ConnState) {
	switch state {
	case http.StateNew:
		c.port.unidentified.Add(1)
		c.awaitRequest()
	case http.StateActive:
		c.awaitingRequest = false
		if c.lateRequest {
			_ = c.SetReadDeadline(time.Now().Add(c.port.api.ReadTimeout))
		}
	case http.StateIdle:
		c.identify()
		c.releaseLargeHeader()
		c.awaitRequest()
	case http.StateHijacked, http.StateClosed:
		c.identify()
		c.releaseLargeHeader()
	}
}

func (c *conn) awaitRequest() {
	c.awaitingRequest = true
	c.idleSince = time.Now()
	c.lateRequest = false
	c.headerBytes = 0
}

func (c *conn) identify() {
	if !c.identified {
		c.identified = true
		c.port.unidentified.Add(-1)
	}
}

func (c *conn) Read(b []byte) (int, error) {
	if !c.awaitingRequest {
		return c.Conn.Read(b)
	}

	if room := transport.MaxHeader - c.headerBytes; room > 0 {
		b = b[:min(len(b), room)]
	} else if err := c.acquireLargeHeader(); err != nil {
		return 0, err
	}

	n, err := c.Conn.Read(b)
	if c.headerBytes == 0 && n == 0 && errors.Is(err, os.ErrDeadlineExceeded) {
		n, err = c.readLate(b)
	}
	c.headerBytes += n
	return n, err
}

// readLate continues to wait for a request after the clients' timeout, if the connection may be in a back end's pool.
// That includes one without a request so far, because pools open spare connections during a burst.
func (c *conn) readLate(b []byte) (int, error) {
	if !c.authenticated {
		if !c.port.backEnds.has(c.RemoteAddr()) || !c.port.unused.TryAcquire(1) {
			return 0, os.ErrDeadlineExceeded
		}
		defer c.port.unused.Release(1)
		c.identify()
	}

	_ = c.SetReadDeadline(c.idleSince.Add(c.port.api.IdleTimeout))
	n, err := c.Conn.Read(b)
	if err == nil {
		c.lateRequest = true
		_ = c.SetReadDeadline(time.Now().Add(c.port.api.ReadHeaderTimeout))
	}
	return n, err
}

// acquireLargeHeader waits until the request may exceed the clients' header limit.
func (c *conn) acquireLargeHeader() error {
	if c.service || c.largeHeader != nil {
		return nil
	}

	pool := c.port.largeOfOthers
	if c.port.backEnds.has(c.RemoteAddr()) {
		pool = c.port.largeOfBackEnd
	}

	ctx, cancel := context.WithTimeout(context.Background(), c.port.api.ReadHeaderTimeout)
	defer cancel()
	if pool.Acquire(ctx, 1) != nil {
		return os.ErrDeadlineExceeded
	}
	c.largeHeader = pool
	return nil
}

func (c *conn) releaseLargeHeader() {
	if c.largeHeader != nil {
		c.largeHeader.Release(1)
		c.largeHeader = nil
	}
}

// CloseWrite lets net/http end a response while the client is still sending.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// NetConn lets package transport set options of the socket.
func (c *conn) NetConn() net.Conn { return c.Conn }

// Hijacked implements transport.HTTPConn.
func (c *conn) Hijacked() net.Conn { return c.Conn }

// A tlsConn is a conn above TLS.
type tlsConn struct {
	*conn
	secure *tls.Conn
}

// ConnectionState does the handshake, which net/http does only for a bare *tls.Conn. It calls this method once, on the
// connection's goroutine, before it reads. After a failure, that read returns the error.
func (c tlsConn) ConnectionState() tls.ConnectionState {
	_ = c.SetDeadline(time.Now().Add(c.port.server.ReadHeaderTimeout))
	err := c.secure.HandshakeContext(context.Background())
	if notTLS, ok := errors.AsType[tls.RecordHeaderError](err); ok && notTLS.Conn != nil {
		_, _ = io.WriteString(notTLS.Conn, "HTTP/1.0 400 Bad Request\r\n\r\nthis port needs HTTPS\n")
	}
	_ = c.SetDeadline(time.Time{})
	return c.secure.ConnectionState()
}
