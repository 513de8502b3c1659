package handshake

import (
	"encoding/binary"
	"errors"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// The record layer of TLS (RFC 8446, section 5.1).
const (
	recordHeader    = 5
	recordHandshake = 22
	maxRecord       = 1 << 14
)

// awaitRecord waits until the socket has a whole TLS record, or bytes that TLS will reject. It
// leaves them there. It returns false if the connection ends, or the read deadline passes.
func awaitRecord(nc net.Conn) (arrived bool) {
	raw, err := rawConn(nc)
	if err != nil {
		return true
	}
	_ = raw.Read(func(fd uintptr) bool {
		arrived = hasRecord(int(fd))
		return arrived || hungUp(fd)
	})
	return arrived
}

func hasRecord(fd int) bool {
	var header [recordHeader]byte
	if n, _, _ := unix.Recvfrom(fd, header[:], unix.MSG_PEEK); n < recordHeader {
		return false
	}
	size := int(binary.BigEndian.Uint16(header[3:]))
	if header[0] != recordHandshake || size > maxRecord {
		return true
	}
	queued, err := unix.IoctlGetUint32(fd, unix.SIOCINQ)
	return err != nil || int(queued) >= recordHeader+size
}

// peek returns the start of the bytes that have arrived, in buf. It leaves them in the socket, and does not wait.
func peek(nc net.Conn, buf []byte) []byte {
	n := 0
	if raw, err := rawConn(nc); err == nil {
		_ = raw.Control(func(fd uintptr) { n, _, _ = unix.Recvfrom(int(fd), buf, unix.MSG_PEEK) })
	}
	return buf[:max(n, 0)]
}

// peerClosed reports whether the client has closed the connection, even if bytes are still unread.
func peerClosed(nc net.Conn) (closed bool) {
	if raw, err := rawConn(nc); err == nil {
		_ = raw.Control(func(fd uintptr) { closed = hungUp(fd) })
	}
	return closed
}

func hungUp(fd uintptr) bool {
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		if !errors.Is(err, unix.EINTR) {
			return n > 0
		}
	}
}

// helloAge returns how long ago the client's last bytes arrived, which includes the kernel's backlog.
func helloAge(nc net.Conn) (age time.Duration) {
	if raw, err := rawConn(nc); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
				age = time.Duration(info.Last_data_recv) * time.Millisecond
			}
		})
	}
	return age
}
