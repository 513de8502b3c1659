//go:build unix

package proxy

import (
	"cmp"
	"errors"
	"io"
	"net"
	"syscall"
)

const canPeek = true

// peek calls enough with the first bytes of a connection whenever more arrive, until it returns true.
// The bytes stay in the socket.
func peek(tcp *net.TCPConn, enough func([]byte) bool) error {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	b := make([]byte, maxText)
	ended := raw.Read(func(fd uintptr) bool {
		var n int
		for err = syscall.EINTR; errors.Is(err, syscall.EINTR); {
			n, _, err = syscall.Recvfrom(int(fd), b, syscall.MSG_PEEK)
		}
		if err == nil && n == 0 {
			err = io.EOF
		}

		if errors.Is(err, syscall.EAGAIN) {
			return false // wait for bytes
		}
		return err != nil || enough(b[:n])
	})
	return cmp.Or(ended, err)
}
