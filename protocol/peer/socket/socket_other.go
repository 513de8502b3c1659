//go:build !linux || race || 386

package socket

import "net"

// Direct returns c. The race detector learns from Go's own system calls that a read follows a write.
func Direct(c net.Conn) net.Conn { return c }
