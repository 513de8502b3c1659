//go:build !linux

package lean

import "net"

// poller is not supported on this system: every connection is read in the portable way.
type poller struct{}

func (p *poller) open() error                       { return nil }
func (p *poller) add(*Conn, net.Conn) (bool, error) { return false, nil }
func (p *poller) run(*Loop)                         {}
func (p *poller) stop()                             {}
