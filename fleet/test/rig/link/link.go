// Package link gives tests and benchmarks TCP connections with a long round trip, and
// counts their traffic.
package link

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/delay"
)

// A Link is the network between a client and its servers. Its goroutines end with its connections.
type Link struct {
	delay    delay.Link
	received atomic.Int64
}

// New returns a link that delays what the client receives by a whole round trip.
func New(roundTrip time.Duration) *Link { return &Link{delay: delay.Link{Receive: roundTrip}} }

// Dial opens a TCP connection over the link.
func (l *Link) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return l.delay.Wrap(&countingConn{conn, &l.received}), nil
}

// Received returns the number of bytes from the servers, including those that are still delayed.
func (l *Link) Received() int64 { return l.received.Load() }

type countingConn struct {
	net.Conn
	received *atomic.Int64
}

func (c *countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}
