//go:build unix

package transport

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"

	"github.com/barrage-im/barrage/protocol/peer/socket"
)

// rawConn returns the socket below nc, or nil if bytes cannot be written to it directly.
func rawConn(nc net.Conn) syscall.RawConn {
	tcp := socketOf(nc)
	if tcp == nil {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	return raw
}

// rawWrite is one non-blocking write(2). The callback is made once for each connection,
// so that a write allocates nothing.
type rawWrite struct {
	call func(fd uintptr) bool
	b    []byte
	n    int
	err  error
}

// write returns how many bytes the socket accepted, which may be 0.
func (w *rawWrite) write(raw syscall.RawConn, b []byte) (int, error) {
	if w.call == nil {
		w.call = w.once
	}

	w.b = b
	w.n = 0
	w.err = nil
	err := raw.Write(w.call)
	w.b = nil
	if err == nil {
		err = w.err
	}
	return w.n, err
}

// once is the callback of raw.Write. It always returns true, so that raw.Write does not wait for the socket.
func (w *rawWrite) once(fd uintptr) bool {
	for {
		n, err := socket.Write(fd, w.b)
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case errors.Is(err, syscall.EAGAIN): // the socket is full: 0 bytes, and no error
		case err != nil:
			w.err = err
		default:
			w.n = n
		}
		return true
	}
}

// readBuffers keep received bytes until they are parsed. A waiting connection uses none.
var readBuffers = sync.Pool{New: func() any { return new([16 << 10]byte) }}

// rawRead waits for bytes without using a buffer.
type rawRead struct {
	call func(fd uintptr) bool
	wait bool
	buf  *[16 << 10]byte
	n    int
	err  error
}

// read returns the next bytes. Call done when they have been parsed. If there are none,
// it waits or returns errNoBytes.
func (r *rawRead) read(raw syscall.RawConn, wait bool) ([]byte, error) {
	if r.call == nil {
		r.call = r.once
	}

	r.wait = wait
	if err := raw.Read(r.call); err != nil {
		return nil, err
	}
	if r.err != nil {
		return nil, r.err
	}
	return r.buf[:r.n], nil
}

func (r *rawRead) done() {
	if r.buf != nil {
		readBuffers.Put(r.buf)
		r.buf = nil
	}
}

// once is the callback of raw.Read. If it returns false, raw.Read waits for bytes and then calls it again.
func (r *rawRead) once(fd uintptr) bool {
	r.buf = readBuffers.Get().(*[16 << 10]byte)
	r.n, r.err = readSocket(fd, r.buf[:])
	if r.err != nil {
		r.done()
	}
	return !r.wait || !errors.Is(r.err, errNoBytes)
}

// readNow reads into b without waiting.
func readNow(raw syscall.RawConn, b []byte) (n int, err error) {
	if ended := raw.Read(func(fd uintptr) bool {
		n, err = readSocket(fd, b)
		return true
	}); ended != nil {
		return 0, ended
	}
	return n, err
}

// readSocket is one read(2). b is not empty.
func readSocket(fd uintptr, b []byte) (int, error) {
	for {
		switch n, err := socket.Read(fd, b); {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return 0, err
		case n == 0:
			return 0, io.EOF
		default:
			return n, nil
		}
	}
}
