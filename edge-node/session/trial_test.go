package session

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestATrialGetsOneHeartbeatAfterItsSilence(t *testing.T) {
	for _, silence := range []time.Duration{8 * time.Second, 7 * time.Minute} {
		t.Run(silence.String(), func(t *testing.T) { testTrial(t, silence) })
	}
}

func testTrial(t *testing.T, silence time.Duration) {
	bubble(t, Default(), func(t *testing.T, s *Server) {
		z := sleep(t, s, "ann", &wire.HeartbeatHello{TrialMs: ms(silence)}, patient)
		z.deaf = true
		began, beats := time.Now(), 0
		var first time.Duration
		for z.c.closed() == 0 && time.Since(began) < time.Hour {
			time.Sleep(100 * time.Millisecond)
			if n := z.c.heartbeats(t); n > 0 {
				beats += n
				first = time.Since(began)
			}
		}
		if beats != 1 || first < silence || first > silence+time.Second || z.c.closed() != protocol.CloseHeartbeat {
			t.Errorf("%d heartbeats, the first after %v; closed with %v", beats, first, z.c.closed())
		}
		z.h.OnClose(nil)
	})
}

// With trials, the connection that carries messages is never silent for longer than the
// proven silence.
func TestTrialsSpareTheConnection(t *testing.T) {
	skipIfShort(t, "simulates hours")
	bubble(t, Default(), func(t *testing.T, s *Server) {
		const forgets = 5 * time.Minute
		z := sleep(t, s, "ann", &wire.HeartbeatHello{Background: true, Trials: true}, forgets)
		trials := 0
		for range 40 {
			z.live(t, 6*time.Minute)
			if silence := fromMS(z.policy.GetTrialMs()); silence > 0 {
				trials++
				z.say(&wire.ClientFrame{Id: 7, Command: &wire.ClientFrame_HeartbeatTrial{HeartbeatTrial: &wire.HeartbeatTrial{
					SilenceMs: ms(silence), Outlived: silence < forgets,
				}}})
				z.look(t)
			}
		}
		if z.pings > 0 || z.c.closed() != 0 || z.interval < forgets*8/10 || z.interval > forgets || trials > 12 {
			t.Errorf("after %d trials the interval is %v; the client sent %d pings, and was closed with %v", trials, z.interval, z.pings, z.c.closed())
		}
		z.h.OnClose(nil)
	})
}
