package rig

import (
	"strings"

	"github.com/barrage-im/barrage/protocol/testkit/ports"
)

// FreeAddress reserves a loopback address until t ends, so a server can be restarted on it.
func FreeAddress(t T) string {
	t.Helper()
	return ports.Reserve(t)
}

// Port returns the port of an address from FreeAddress.
func Port(address string) string { return strings.TrimPrefix(address, "127.0.0.1:") }
