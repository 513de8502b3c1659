//go:build !unix

package transport

import (
	"errors"
	"net"
	"syscall"
)

// On other systems every connection is read into its own buffer and written by a
// goroutine.

func rawConn(net.Conn) syscall.RawConn { return nil }

type rawWrite struct{}

func (*rawWrite) write(syscall.RawConn, []byte) (int, error) { return 0, errors.ErrUnsupported }

func readNow(syscall.RawConn, []byte) (int, error) { return 0, errors.ErrUnsupported }

type rawRead struct{}

func (*rawRead) read(syscall.RawConn, bool) ([]byte, error) { return nil, errors.ErrUnsupported }
func (*rawRead) done()                                      {}
