package monitor_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestProbeGetsOneHeartbeatAfterItsSilence(t *testing.T) {
	for _, silence := range []time.Duration{8 * time.Second, 7 * time.Minute} {
		t.Run(silence.String(), func(t *testing.T) { testProbe(t, silence) })
	}
}

func testProbe(t *testing.T, silence time.Duration) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		z := sleep(t, s, "ann", &wire.HeartbeatHello{TrialMs: monitor.MS(silence)}, patient)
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

// With probes, the connection that carries messages is never silent for longer than the
// proven silence.
func TestProbesSpareTheConnection(t *testing.T) {
	skipIfShort(t, "simulates hours")
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		const natTimeout = 5 * time.Minute
		z := sleep(t, s, "ann", &wire.HeartbeatHello{Background: true, Trials: true}, natTimeout)
		probes := 0
		for range 40 {
			z.live(t, 6*time.Minute)
			if silence := monitor.FromMS(z.policy.GetTrialMs()); silence > 0 {
				probes++
				z.say(&wire.ClientFrame{Id: 7, Command: &wire.ClientFrame_HeartbeatTrial{HeartbeatTrial: &wire.HeartbeatTrial{
					SilenceMs: monitor.MS(silence), Outlived: silence < natTimeout,
				}}})
				z.look(t)
			}
		}
		if z.pings > 0 || z.c.closed() != 0 || z.interval < natTimeout*8/10 || z.interval > natTimeout || probes > 12 {
			t.Errorf("after %d probes the interval is %v; the client sent %d pings, and was closed with %v", probes, z.interval, z.pings, z.c.closed())
		}
		z.h.OnClose(nil)
	})
}
