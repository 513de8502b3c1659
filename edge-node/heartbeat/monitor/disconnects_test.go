package monitor_test

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/wire"
)

// comesBack connects again without a report of the loss, as the SDKs of 0.2.0 do after an early disconnect.
func (z *sleeper) comesBack(t *testing.T, resume string, memory *wire.HeartbeatMemory) {
	t.Helper()
	z.c = &conn{}
	z.h = z.edge.Accept(z.c)
	z.say(&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{
		Token: "ann", Network: "wifi", Resume: resume, Heartbeat: &wire.HeartbeatHello{Background: true, Memory: memory},
	}}})
	z.look(t)
}

func TestEdgeDetectsDisconnects(t *testing.T) {
	const limit = 30 * time.Second
	for name, test := range map[string]struct {
		err             error
		away            time.Duration
		detour, reloads bool
		disconnects     int
	}{
		"a proxy":                   {err: io.EOF, disconnects: 2},
		"a proxy before more edges": {err: io.EOF, away: 2 * limit, detour: true, disconnects: 2},
		"a proxy that flaps":        {err: io.EOF, away: time.Second, detour: true},
		"a close frame":             {},
		"a reload":                  {err: io.EOF, reloads: true},
		"a leave":                   {err: io.EOF, away: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, defaults(), func(t *testing.T, s *edge) {
				z := sleep(t, s, "ann", background, patient)
				for range 2 {
					z.live(t, limit)
					z.h.OnClose(test.err)
					time.Sleep(test.away)
					resume, memory := z.resume, z.policy.GetMemory()
					if test.detour {
						resume = "of another edge"
					}
					if test.reloads {
						memory = nil
					}
					z.comesBack(t, resume, memory)
				}
				dead := z.policy.GetMemory().GetDeadMs()
				if n := s.Heartbeats.Losses("cut"); n != test.disconnects || n > 0 && z.interval >= limit || n == 0 && dead != 0 {
					t.Errorf("%d disconnects, want %d; the policy is %v", n, test.disconnects, z.policy)
				}
				z.h.OnClose(nil)
			})
		})
	}
}

// The Go SDK of 0.2.0 reports the silence that it was asked to test, whenever the connection broke.
func TestEdgeDetectsProbeDisconnect(t *testing.T) {
	const limit = 30 * time.Second
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		z := sleep(t, s, "ann", &wire.HeartbeatHello{Background: true, Trials: true}, patient)
		for range 2 {
			trial := z.policy.GetTrialMs()
			probe := sleep(t, s, "ann", &wire.HeartbeatHello{TrialMs: trial}, patient)
			z.live(t, limit)
			probe.h.OnClose(io.EOF)
			z.say(&wire.ClientFrame{Id: 9, Command: &wire.ClientFrame_HeartbeatTrial{HeartbeatTrial: &wire.HeartbeatTrial{SilenceMs: trial}}})
			z.look(t)
		}
		if z.policy.GetTrialMs() != 0 || z.interval < limit*85/100 || z.interval >= limit {
			t.Errorf("after two disconnects the policy is %v", z.policy)
		}
		z.h.OnClose(nil)
	})
}

func TestTimeoutBelowFloorIsReported(t *testing.T) {
	for name, test := range map[string]struct {
		silences []time.Duration // in seconds
		together int             // clients
		warnings int
	}{
		"a proxy":            {[]time.Duration{20, 20, 20, 20, 20, 20, 20}, 1, 1},
		"clients that leave": {[]time.Duration{20, 5, 12, 20, 9, 20, 16, 20, 7, 20}, 1, 0},
		"a proxy's restart":  {[]time.Duration{20}, 8, 0},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, defaults(), func(t *testing.T, s *edge) {
				for _, silence := range test.silences {
					var all []*sleeper
					for range test.together {
						all = append(all, sleep(t, s, "ann", background, patient))
					}
					time.Sleep(silence * time.Second)
					for _, z := range all {
						z.h.OnClose(io.EOF)
					}
				}
				if n := strings.Count(s.log.String(), `lower heartbeat.floor" after=20s`); n != test.warnings {
					t.Errorf("%d warnings, want %d: %s", n, test.warnings, &s.log)
				}
			})
		})
	}
}
