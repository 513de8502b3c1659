package transport

import (
	"math"
	"syscall"
)

// Drains returns a counter that advances when everything has been read that the connection's socket held at
// its previous advance. So the current frame has arrived after the last but one advance, and a handler that
// blocks can bound how long it has waited. The counter wraps around. Only the Handler may call it, inside
// OnFrame.
func Drains(c Conn) uint32 {
	own, ok := c.(*conn)
	switch {
	case !ok:
		return 0
	case own.secure != nil: // crypto/tls returns one record at a time, whatever the socket has
		return own.secure.drains.count
	}
	return own.in.drains.count
}

type drainCounter struct {
	count uint32
	left  int32 // bytes until the next advance
}

// read records a read of n bytes into a buffer of some size. Without a socket to ask, only short reads count.
func (d *drainCounter) read(raw syscall.RawConn, n, size int) {
	d.left -= int32(n)
	switch {
	case n < size || n == 0:
		d.count = d.count + 1
		d.left = 0
	case d.left <= 0:
		d.count = d.count + 1
		d.left = math.MaxInt32
		if queued, ok := notRead(raw); ok {
			d.left = int32(queued)
		}
	}
}
