//go:build !linux

package handshake

import (
	"net"
	"time"
)

// On other systems a connection takes its scheduler slot as soon as it is accepted.

func awaitRecord(net.Conn) bool       { return true }
func peerClosed(net.Conn) bool        { return false }
func helloAge(net.Conn) time.Duration { return 0 }
func peek(net.Conn, []byte) []byte    { return nil }
