//go:build !race

package transport

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// TestIdleQUICConnectionIsBounded checks the memory of an idle QUIC connection against
// a limit: about thirty times that of a TCP connection. Operators need to know this number.
// The race detector needs extra memory, so this test is built without it.
func TestIdleQUICConnectionIsBounded(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, limit := range idleLimits {
		t.Run(name, func(t *testing.T) {
			came := make(frameSignal, idleClients)
			r := newRig(t, name, Options{HandshakeTimeout: time.Minute}, func(Conn) Handler { return came })
			if per := idleUse(t, r.url, came, limit); per > limit || per < 10<<10 {
				t.Errorf("an idle connection takes %d bytes; want 10,240 to %d", per, limit)
			}
		})
	}
}
