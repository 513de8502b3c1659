package proxy

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// headerTimeout bounds the wait for a header. It is as long as a client has for its handshake,
// because some balancers send the header only with the client's first bytes.
const headerTimeout = 10 * time.Second

// A conn is a connection whose remote address is that of the client. It buffers nothing, and
// implements transport.Proxied.
type conn struct {
	*net.TCPConn
	proxies   *Proxies
	client    *net.TCPAddr // nil: the peer is the client
	inspected atomic.Bool
}

func (c *conn) Socket() *net.TCPConn { return c.TCPConn }

func (c *conn) RemoteAddr() net.Addr {
	if c.client != nil {
		return c.client
	}
	return c.TCPConn.RemoteAddr()
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.TCPConn.Read(b)
	c.Inspect(b[:n])
	return n, err
}

// Inspect logs a warning if the client's first bytes are a PROXY header. The server will refuse them as malformed
// input, which would not tell the operator the cause.
func (c *conn) Inspect(b []byte) {
	if len(b) == 0 || c.inspected.Swap(true) || !hasMark(b) {
		return
	}
	c.proxies.warnUnexpected.Do(func() {
		log := c.proxies.log.With("remote", c.TCPConn.RemoteAddr().String(), "listener", c.LocalAddr().String())
		if c.expectsHeader() {
			log.Warn("refused a second PROXY header on one connection; if you have a chain of proxies, let each one accept the header of the one before it")
		} else {
			log.Warn("refused an unexpected PROXY header; if that is your proxy, set proxy.protocol and add its network to proxy.trusted")
		}
	})
}

func (c *conn) expectsHeader() bool {
	peer, _ := c.TCPConn.RemoteAddr().(*net.TCPAddr)
	return c.proxies.protocol && c.proxies.trusted.Contains(peer.AddrPort().Addr())
}

// readHeader removes the header from the socket, and reports whether the connection can be served.
//
// A connection without a header is served too. In Kubernetes, pods often share the balancer's
// network, and their connections to its address go straight to the Service.
func (c *conn) readHeader() bool {
	p := c.proxies
	_ = c.SetReadDeadline(time.Now().Add(headerTimeout))

	var h header
	var err error
	peekErr := peek(c.TCPConn, func(b []byte) bool {
		h, err = parseHeader(b)
		return !errors.Is(err, errIncomplete)
	})
	if peekErr != nil && err == nil { // no byte came, as in a TCP health check
		return false
	}

	if err == nil {
		_, err = io.CopyN(io.Discard, c.TCPConn, int64(h.size))
	}

	switch {
	case errors.Is(err, errNoHeader):
		p.warnMissing.Do(func() {
			p.log.Warn("no PROXY header from a trusted address, which now counts as the client; if that is your proxy, turn on the PROXY protocol there, or clients can forge their address",
				"remote", c.RemoteAddr().String(), "listener", c.LocalAddr().String())
		})
	case err != nil:
		p.warnInvalid.Do(func() {
			p.log.Warn("refused an invalid PROXY header; let the proxy send version 1 or 2", "remote", c.RemoteAddr().String(), "error", err)
		})
		return false
	case h.client.IsValid():
		c.client = net.TCPAddrFromAddrPort(h.client)
	}
	return c.SetReadDeadline(time.Time{}) == nil
}
