package transport

import (
	"math"
	"syscall"
)

// Drains returns a counter with which a handler can bound how long a frame has waited in the socket.
//
// Whenever the counter advances, the connection notes how many bytes are waiting in the socket. It advances
// again when these bytes have been read. So if the counter is n, the current frame arrived after it became n-1.
//
// The counter wraps around. Only the Handler may call Drains, inside OnFrame.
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

// read records a read of n bytes into a buffer of the given size. If raw is nil, the number of waiting
// bytes is unknown, and only a read that does not fill the buffer shows that the socket is drained.
func (d *drainCounter) read(raw syscall.RawConn, n, size int) {
	d.left -= int32(n)
	switch {
	case n < size || n == 0: // the socket is empty
		d.count++
		d.left = 0
	case d.left <= 0: // the bytes that were waiting at the last advance have been read
		d.count++
		d.left = math.MaxInt32 // unless the kernel reports the real number
		if queued, ok := notRead(raw); ok {
			d.left = int32(queued)
		}
	}
}
