package transport

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// A slowPacer is always behind. It reports each write that waits, and lets it go at once.
type slowPacer chan time.Duration

func (slowPacer) Behind() bool                    { return true }
func (p slowPacer) AwaitWrite(cost time.Duration) { p <- cost }

func TestOnlyRepliesSkipThePacer(t *testing.T) {
	for _, name := range []string{"quic", "wt"} {
		t.Run(name, func(t *testing.T) {
			slots := make(slowPacer, 2)
			r := newRig(t, name, Options{Pacer: slots}, nil)
			client, s := r.connect(t)
			sendPing(t, client, 1)
			expectFrame(t, s, 1)

			// The first write is the reply, and the second one stands for a delivery.
			for wantSlots := range 2 {
				await.True(t, "the write is accepted", func() bool { return s.conn.Send(pong(Stream, 1)) == nil })
				if _, err := client.ReadFrame(); err != nil {
					t.Fatal(err)
				}

				if len(slots) != wantSlots {
					t.Errorf("%d writes have waited for a slot, want %d", len(slots), wantSlots)
				}
			}
		})
	}
}
