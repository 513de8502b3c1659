//go:build !race && !386

package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// maxCall bounds the bytes of one system call, because the goroutine cannot be preempted during it.
const maxCall = 1 << 20

// Direct returns a connection that behaves like c, but reads and writes with cheaper, raw system calls.
// Anything but a TCP connection is returned as it is.
func Direct(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	return &conn{tcp, raw}
}

type conn struct {
	*net.TCPConn
	raw syscall.RawConn
}

func (c *conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return c.TCPConn.Read(p)
	}
	var n int
	var errno error
	err := c.raw.Read(func(fd uintptr) bool {
		n, errno = Read(fd, p)
		return !errors.Is(errno, syscall.EAGAIN)
	})
	if err == nil && errno == nil && n == 0 {
		return 0, io.EOF
	}
	return n, c.failure("read", err, errno)
}

func (c *conn) Write(p []byte) (int, error) {
	var written int
	var errno error
	err := c.raw.Write(func(fd uintptr) bool {
		for errno = nil; written < len(p) && errno == nil; {
			var n int
			n, errno = Write(fd, p[written:])
			written += n
		}
		return !errors.Is(errno, syscall.EAGAIN)
	})
	return written, c.failure("write", err, errno)
}

// Read is syscall.Read for a socket that never blocks.
func Read(fd uintptr, p []byte) (int, error) { return call(syscall.SYS_RECVFROM, fd, p, 0) }

// Write is syscall.Write for a socket that never blocks.
func Write(fd uintptr, p []byte) (int, error) {
	return call(syscall.SYS_SENDTO, fd, p, syscall.MSG_NOSIGNAL)
}

// call uses the system calls for sockets. read and write would pass through the layer for files first, which
// takes a twentieth of an edge's time in a busy room.
func call(trap, fd uintptr, p []byte, flags uintptr) (int, error) {
	for {
		n, _, errno := syscall.RawSyscall6(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(min(len(p), maxCall)), flags, 0, 0)
		if errno == 0 {
			return int(n), nil
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}

// failure returns the error that package net would return, or nil. waiting is the error of a deadline or of Close.
func (c *conn) failure(op string, waiting, errno error) error {
	if waiting == nil && errno == nil {
		return nil
	}
	cause := errors.Unwrap(waiting)
	if cause == nil {
		cause = os.NewSyscallError(op, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: cause}
}
