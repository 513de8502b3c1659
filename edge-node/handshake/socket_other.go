//go:build !linux

package handshake

import "net"

// On other systems a connection takes its turn as soon as it is accepted.

func awaitRecord(net.Conn) bool { return true }
func peerClosed(net.Conn) bool  { return false }
