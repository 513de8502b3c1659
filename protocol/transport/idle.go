package transport

import (
	"net"
	"strings"
	"time"
)

// A Path has the methods of Conn and ClientConn for measuring how long the network keeps
// a silent connection.
type Path interface {
	// LetIdle switches off the kernel's keep-alive. Go's default is a probe every 15 s,
	// which would keep every NAT mapping alive and every phone's radio awake.
	LetIdle()
	// Remote returns the current address of the other side, which may change over QUIC.
	Remote() net.Addr
}

const (
	// unackedLimit is how long data from a server may stay unacknowledged before the
	// kernel closes the connection. The kernel's default is a quarter of an hour. The
	// limit must be longer than a client may wait before it asks about a missed heartbeat.
	unackedLimit = 90 * time.Second
	// resendLimit bounds the backoff between two retransmissions, where the kernel supports
	// it. When the network forwards packets again, the waiting data must arrive before
	// the client gives up. By default the backoff grows to two minutes.
	resendLimit = 3 * time.Second
)

// sendsKeepAlives reports whether the program with this User-Agent sends TCP keep-alives. Chromium does
// every 45 s, except on phones; Firefox and the WebSocket of Node.js do at longer intervals. Any other
// desktop browser is assumed to send them: a wrong yes only costs extra heartbeats, but a wrong no costs messages.
func sendsKeepAlives(agent string) bool {
	if !strings.HasPrefix(agent, "Mozilla/") {
		return agent == "node" || agent == "undici"
	}
	return strings.Contains(agent, "Firefox/") || !strings.Contains(agent, "Android") && !strings.Contains(agent, "Mobile")
}

// tcpOf returns the TCP socket below a connection, or nil if there is none.
func tcpOf(nc net.Conn) *net.TCPConn {
	for {
		secure, ok := nc.(interface{ NetConn() net.Conn })
		if !ok {
			return socketOf(nc)
		}
		nc = secure.NetConn()
	}
}

// LetIdle implements Path.
func (c *conn) LetIdle() {
	if tcp := tcpOf(c.nc); tcp != nil {
		_ = tcp.SetKeepAlive(false)
		limitUnacked(tcp) // the connection also works without these limits
	}
}

// Remote implements Path.
func (c *conn) Remote() net.Addr {
	if _, moves := c.nc.(*duplex); moves {
		return c.nc.RemoteAddr()
	}
	return c.info.Remote
}

// LetIdle implements Path.
func (c *ClientConn) LetIdle() {
	if tcp := tcpOf(c.nc); tcp != nil {
		_ = tcp.SetKeepAlive(false)
	}
}
