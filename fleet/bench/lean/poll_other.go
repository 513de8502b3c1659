//go:build !linux

package lean

import (
	"io"
	"net"
)

// poller is not supported on this system: every connection is read in the portable way.
type poller struct{}

func (p *poller) open() error                        { return nil }
func (p *poller) add(*Conn, io.Closer) (bool, error) { return false, nil }
func (p *poller) run(*Loop)                          {}
func (p *poller) stop()                              {}

// Received returns 0, because only Linux counts the bytes of a connection.
func Received(net.Conn) uint64 { return 0 }

func (stream) received() uint64 { return 0 }
