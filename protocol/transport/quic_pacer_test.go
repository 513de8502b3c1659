package transport

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// A slowPacer is always behind. It reports each write that waits, and lets it go at once.
type slowPacer struct{ noted, slots chan time.Duration }

func (slowPacer) Behind() bool                    { return true }
func (p slowPacer) AwaitWrite(cost time.Duration) { p.slots <- cost }
func (p slowPacer) NoteWrite(cost time.Duration)  { p.noted <- cost }

func TestOnlyRepliesSkipThePacer(t *testing.T) {
	for _, name := range []string{"quic", "wt"} {
		t.Run(name, func(t *testing.T) {
			pacer := slowPacer{noted: make(chan time.Duration, 2), slots: make(chan time.Duration, 2)}
			r := newRig(t, name, Options{Pacer: pacer}, nil)
			client, s := r.connect(t)
			sendPing(t, client, 1)
			expectFrame(t, s, 1)

			// The first write is the reply, and the second one stands for a delivery.
			for deliveries := range 2 {
				await.True(t, "the write is accepted", func() bool { return s.conn.Send(pong(Stream, 1)) == nil })
				if _, err := client.ReadFrame(); err != nil {
					t.Fatal(err)
				}

				if len(pacer.slots) != deliveries {
					t.Errorf("%d writes have waited for a slot, want %d", len(pacer.slots), deliveries)
				}
				if len(pacer.noted) != deliveries {
					t.Errorf("%d writes were noted, want %d", len(pacer.noted), deliveries)
				}
			}
		})
	}
}
