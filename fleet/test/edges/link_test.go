package edges_test

import (
	"bytes"
	"context"
	"net"
	"sync/atomic"
	"time"
)

// far is the round trip from an edge in a distant region to core.
const far = 150 * time.Millisecond

// A link is an edge's way to core. It counts what the edge receives, and delays it by a whole round trip.
type link struct {
	roundTrip time.Duration
	received  atomic.Int64
}

type parcel struct {
	data []byte
	due  time.Time
}

type linkConn struct {
	net.Conn
	parcels chan parcel
	rest    []byte // of the current parcel
}

func (l *link) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	c := &linkConn{Conn: conn, parcels: make(chan parcel, 1024)}
	go func() {
		defer close(c.parcels)
		for buffer := make([]byte, 32<<10); ; {
			n, err := conn.Read(buffer)
			if err != nil {
				return
			}
			l.received.Add(int64(n))
			c.parcels <- parcel{bytes.Clone(buffer[:n]), time.Now().Add(l.roundTrip)}
		}
	}()
	return c, nil
}

func (c *linkConn) Read(to []byte) (int, error) {
	if len(c.rest) == 0 {
		p, open := <-c.parcels
		if !open {
			return 0, net.ErrClosed
		}
		time.Sleep(time.Until(p.due))
		c.rest = p.data
	}
	n := copy(to, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

// idleBytes bounds what an idle edge receives in a second: heartbeats, and the results of leases.
const idleBytes = 150

// cost returns the bytes that arrive during f, less those that an idle edge may receive meanwhile.
func (l *link) cost(f func()) (all, beyondIdle int) {
	before, began := l.received.Load(), time.Now()
	f()
	all = int(l.received.Load() - before)
	return all, all - int(idleBytes*time.Since(began).Seconds())
}
