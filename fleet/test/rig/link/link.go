// Package link gives tests and benchmarks TCP connections with a long round trip, and
// counts their traffic.
package link

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/delay"
)

// A Link is the network between a client and its servers. Its goroutines end with its connections.
type Link struct {
	delay    delay.Link
	received atomic.Int64
	sent     atomic.Int64
}

// New returns a link that delays what the client receives by a whole round trip.
func New(roundTrip time.Duration) *Link { return &Link{delay: delay.Link{Receive: roundTrip}} }

// Dial opens a TCP connection over the link.
func (l *Link) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return l.delay.Wrap(&countingConn{conn, l}), nil
}

// Forward connects the clients of a listener to a server over the link. It returns when ctx has
// ended, and the listener and all connections are closed.
func (l *Link) Forward(ctx context.Context, listener net.Listener, server string) {
	var relays sync.WaitGroup
	defer relays.Wait()
	context.AfterFunc(ctx, func() { listener.Close() })

	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		upstream, err := l.Dial(ctx, server)
		if err != nil {
			client.Close() // the client sees that the server is down
			continue
		}

		closeBoth := func() {
			client.Close()
			upstream.Close()
		}
		stop := context.AfterFunc(ctx, closeBoth)
		relay := func(dst, src net.Conn) {
			_, _ = io.Copy(dst, src) // either side sees an error as the end of its connection
			stop()
			closeBoth()
		}
		relays.Go(func() { relay(client, upstream) })
		relays.Go(func() { relay(upstream, client) })
	}
}

// Sent returns the number of bytes to the servers.
func (l *Link) Sent() int64 { return l.sent.Load() }

// Received returns the number of bytes from the servers, including those that are still delayed.
func (l *Link) Received() int64 { return l.received.Load() }

type countingConn struct {
	net.Conn
	link *Link
}

func (c *countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.link.received.Add(int64(n))
	return n, err
}

func (c *countingConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.link.sent.Add(int64(n))
	return n, err
}
