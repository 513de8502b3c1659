//go:build !linux

package crowd

import "net"

// newDialer returns a plain dialer. The loads are measured only on Linux.
func newDialer(bool) *net.Dialer { return &net.Dialer{} }
