package overload

import (
	"errors"
	"io"
	"os"
	"syscall"

	"github.com/barrage-im/barrage/protocol/peer/socket"
)

// newWakeup returns the ends of a pipe for single bytes. They are sockets, because package socket reads and writes
// those without waking the runtime's monitor thread.
func newWakeup() (io.ReadCloser, io.WriteCloser, error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	return newWakeupEnd(fds[0]), newWakeupEnd(fds[1]), nil
}

type wakeupEnd struct {
	io.Closer
	raw syscall.RawConn
}

func newWakeupEnd(fd int) wakeupEnd {
	file := os.NewFile(uintptr(fd), "wakeup")
	raw, _ := file.SyscallConn() // fails only for a nil file
	return wakeupEnd{file, raw}
}

func (e wakeupEnd) Read(p []byte) (n int, err error) {
	closed := e.raw.Read(func(fd uintptr) bool {
		n, err = socket.Read(fd, p)
		return !errors.Is(err, syscall.EAGAIN)
	})
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, errors.Join(closed, err)
}

// Write never waits, because the socket contains at most one byte.
func (e wakeupEnd) Write(p []byte) (n int, err error) {
	closed := e.raw.Control(func(fd uintptr) { n, err = socket.Write(fd, p) })
	return n, errors.Join(closed, err)
}
