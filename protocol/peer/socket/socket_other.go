//go:build !linux || race || 386

package socket

import "net"

// Direct returns c unchanged on systems without the raw calls, and under the race detector.
// The detector needs Go's own system calls to see that a write to a socket happens before
// the read of those bytes.
func Direct(c net.Conn) net.Conn { return c }
