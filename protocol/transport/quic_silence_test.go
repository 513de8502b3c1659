package transport

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Path MTU discovery must be off on both sides. It sends packets when the connection
// should be silent, and the heartbeat measures how long a network keeps a silent
// connection.
func TestPathMTUDiscoveryIsOff(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, name := range []string{"quic", "wt"} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, name, Options{}, nil)
			n := newNAT(t, r)
			c, s := r.connect(t)
			for i := range uint64(20) { // discovery would start after some round trips
				roundTrip(t, c, s, i+1)
				time.Sleep(20 * time.Millisecond)
			}
			n.mu.Lock()
			defer n.mu.Unlock()
			if n.largest < 1200 || n.largest > 1280 {
				t.Errorf("the largest datagram has %d bytes, want the 1200 to 1280 that a connection begins with", n.largest)
			}
		})
	}
}
