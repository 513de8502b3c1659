// Package alive notices when the process at the other end of a gRPC connection hangs, or
// its machine is down. gRPC's own keep-alive compares wall-clock times, so it closes healthy
// connections when a machine's clock is set back. This package uses the monotonic clock.
// Like gRPC it sends an HTTP/2 PING, which every peer acknowledges, including older releases
// and proxies.
package alive

import (
	"context"
	"fmt"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// Never switches off gRPC's own keep-alive, which servers use by default: set it as the
// keep-alive time.
const Never = time.Duration(math.MaxInt64)

// Limits say when the connection to a silent peer is closed.
type Limits struct {
	Quiet time.Duration // a PING is sent after this much silence
	Wait  time.Duration // the connection is closed if this much more passes without a response
}

// Credentials returns inner for clients or servers. Its connections are closed when their
// peer is silent for too long.
func Credentials(inner credentials.TransportCredentials, limits Limits) credentials.TransportCredentials {
	return watching{inner, limits}
}

type watching struct {
	credentials.TransportCredentials
	limits Limits
}

func (w watching) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secure, info, err := w.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if err != nil {
		return nil, nil, err
	}
	return watch(secure, w.limits, clientPreface), info, nil
}

func (w watching) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secure, info, err := w.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return nil, nil, err
	}
	return watch(secure, w.limits, 0), info, nil
}

func (w watching) Clone() credentials.TransportCredentials {
	return watching{w.TransportCredentials.Clone(), w.limits}
}

// A conn carries HTTP/2 and sends a PING when its peer has been silent.
type conn struct {
	net.Conn
	limits     Limits
	timer      *time.Timer  // calls checkPeer
	lastReadAt atomic.Int64 // when the last bytes arrived, as steady.Nano
	closed     atomic.Bool
	silent     atomic.Bool // closed because the peer was silent

	pingedAt time.Time // when the last PING was due; owned by checkPeer; zero: the peer has been heard since

	mu          sync.Mutex // held while something is written; guards the fields below
	sent        frames
	pingPending bool // a PING must be sent at the end of the current frame
}

func watch(inner net.Conn, limits Limits, preface int) *conn {
	c := &conn{Conn: inner, limits: limits, sent: frames{remaining: preface}}
	c.lastReadAt.Store(steady.Nano(time.Now()))
	// checkPeer uses c.timer, so the timer must not fire before it has been assigned.
	c.timer = time.AfterFunc(Never, c.checkPeer)
	c.timer.Reset(limits.Quiet)
	return c
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.lastReadAt.Store(steady.Nano(time.Now()))
	}
	if err != nil && c.silent.Load() {
		err = fmt.Errorf("the peer process hangs or is down: no answer for %v", c.limits.Wait)
	}
	return n, err
}

func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	frameBoundary := c.sent.follow(p)
	if !c.pingPending || frameBoundary < 0 {
		return c.Conn.Write(p)
	}

	// Insert the pending PING between two frames of p.
	n, err := c.Conn.Write(p[:frameBoundary])
	if err != nil {
		return n, err
	}
	if err := c.ping(); err != nil {
		return n, err
	}
	more, err := c.Conn.Write(p[frameBoundary:])
	return n + more, err
}

// ping sends a PING. It is called with mu held, between two frames.
func (c *conn) ping() error {
	c.pingPending = false
	_, err := c.Conn.Write(pingFrame[:])
	return err
}

func (c *conn) Close() error {
	c.closed.Store(true)
	c.timer.Stop()
	return c.Conn.Close()
}

// checkPeer runs when the connection has been quiet for the time allowed.
func (c *conn) checkPeer() {
	if c.closed.Load() {
		return
	}

	now := time.Now()
	lastReadAt := steady.Time(c.lastReadAt.Load())
	if !lastReadAt.Before(c.pingedAt) { // a response may arrive within the same clock tick
		c.pingedAt = time.Time{}
		if left := c.limits.Quiet - now.Sub(lastReadAt); left > 0 {
			c.timer.Reset(left)
			return
		}
	}

	switch {
	case c.pingedAt.IsZero():
		c.pingedAt = now
		c.timer.Reset(c.limits.Wait) // before sendPing, which blocks if the peer reads nothing
		c.sendPing()
	case now.Sub(c.pingedAt) > 2*c.limits.Wait:
		// This process itself was suspended or stalled: bytes that arrived meanwhile have
		// not been read yet.
		c.pingedAt = now
		c.timer.Reset(c.limits.Wait)
	default:
		c.silent.Store(true)
		_ = c.Close() // Read and Write return the error
	}
}

func (c *conn) sendPing() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.sent.atBoundary() {
		c.pingPending = true
		return
	}
	_ = c.ping() // Read returns any error
}
