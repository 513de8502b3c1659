package monitor_test

import (
	"cmp"
	"io"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestPhoneReportsAreChecked(t *testing.T) {
	for name, test := range map[string]struct {
		how, network             string
		ends                     time.Duration   // seconds until the edge sees the connection end; 0: it stays open
		returns                  []time.Duration // seconds until the client is back
		elsewhere, visible, want bool            // want: the edge learns a limit
	}{
		"locked":                        {how: "closed", ends: 1, returns: []time.Duration{70, 45, 30}},
		"locked for the same time":      {how: "closed", ends: 1, returns: []time.Duration{45, 45}},
		"suspended after half a minute": {how: "closed", ends: 30, returns: []time.Duration{70, 70}},
		"pings on waking":               {how: "reset", ends: 1, returns: []time.Duration{120}},
		"locked, other edge":            {how: "closed", ends: 1, returns: []time.Duration{70, 45, 30}, elsewhere: true},
		"locked for long, other edge":   {how: "closed", ends: 1, returns: []time.Duration{300, 400}, elsewhere: true},
		"pings on waking, other edge":   {how: "reset", ends: 1, returns: []time.Duration{120}, elsewhere: true, visible: true},
		"switches networks":             {how: "silent", returns: []time.Duration{105}, network: "cellular"},
		"NAT":                           {how: "silent", returns: []time.Duration{105}, want: true},
		"proxy":                         {how: "closed", ends: 60, returns: []time.Duration{60, 60}, want: true},
		"proxy, other edge":             {how: "closed", ends: 60, returns: []time.Duration{60, 60}, elsewhere: true, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, defaults(), func(t *testing.T, s *edge) {
				z := sleep(t, s, "ann", background, patient)
				report := func(lost *wire.HeartbeatLoss) {
					if test.elsewhere {
						z.resume = "of another edge"
					}
					z.c = &conn{}
					z.h = s.Accept(z.c)
					z.say(&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{
						Token: "ann", Network: cmp.Or(test.network, "wifi"), Resume: z.resume,
						Heartbeat: &wire.HeartbeatHello{Background: !test.visible, Memory: z.policy.GetMemory(), Lost: lost},
					}}})
					z.look(t)
				}
				for _, after := range test.returns {
					old := z.h
					time.Sleep(test.ends * time.Second)
					if test.ends > 0 {
						old.OnClose(io.EOF)
					}
					time.Sleep((after - test.ends) * time.Second)
					report(&wire.HeartbeatLoss{How: test.how, IntervalMs: monitor.MS(min(after*time.Second, z.interval)), Server: z.policy.GetServer()})
					if test.ends == 0 {
						old.OnClose(nil)
					}
				}
				// A search that is not disturbed still tests its first silence.
				learnt := z.interval < 100*time.Second && z.policy.GetMemory().GetDeadMs() != 0
				if learnt != test.want {
					t.Errorf("learnt a limit: %v; the policy is %v", learnt, z.policy)
				}
				z.h.OnClose(nil)
			})
		})
	}
}

func TestDepartedProberIsReplaced(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		join := func(user string, probes bool) *sleeper {
			z := sleep(t, s, user, background, patient)
			if (z.interval > s.cfg.adaptive.Floor) != probes {
				t.Errorf("%s has an interval of %v; should probe: %v", user, z.interval, probes)
			}
			return z
		}
		ann := join("ann", true)
		join("ben", false).h.OnClose(nil)
		join("cy", false).h.OnClose(nil)
		ann.h.OnClose(nil)
		dee := join("dee", true)
		dee.say(&wire.ClientFrame{Id: 2, Command: &wire.ClientFrame_HeartbeatMode{HeartbeatMode: &wire.HeartbeatMode{}}})
		join("eve", true).h.OnClose(nil)
		dee.h.OnClose(nil)
	})
}

func TestClassLearnsFromPausesBetweenMessages(t *testing.T) {
	for timeout, learns := range map[time.Duration]bool{patient: true, 30 * time.Second: false} {
		bubble(t, defaults(), func(t *testing.T, s *edge) {
			ann := sleep(t, s, "ann", background, timeout)
			ann.join()
			for range 6 {
				ann.live(t, 40*time.Second)
				s.core.publish()
			}
			ben := sleep(t, s, "ben", &wire.HeartbeatHello{}, timeout)
			if (ben.interval > 30*time.Second) != learns || ben.interval > 40*time.Second {
				t.Errorf("with a timeout of %v, the next client's interval is %v", timeout, ben.interval)
			}
			ann.h.OnClose(nil)
			ben.h.OnClose(nil)
		})
	}
}

// A phone that leaves a network soon after a frame reports no loss, and its old connection stays open.
func TestMoveWithoutReportIsNoticed(t *testing.T) {
	bubble(t, defaults(), func(t *testing.T, s *edge) {
		ann := sleep(t, s, "ann", background, patient)
		ann.live(t, 310*time.Second)
		old, memory := ann.h, ann.policy.GetMemory()
		ann.c = &conn{}
		ann.h = s.Accept(ann.c)
		ann.say(&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{
			Token: "ann", Network: "cellular", Resume: ann.resume, Heartbeat: &wire.HeartbeatHello{Background: true, Memory: memory},
		}}})
		ann.look(t)
		if got := ann.policy.GetMemory(); got.GetProvenMs() >= memory.GetProvenMs() {
			t.Errorf("the memory of the new network is %v, and that of the old one was %v", got, memory)
		}
		ben := sleep(t, s, "ben", background, patient)
		if ben.interval <= s.cfg.adaptive.Floor {
			t.Errorf("the old network has no new prober: the interval is %v", ben.interval)
		}
		old.OnClose(nil)
		ann.h.OnClose(nil)
		ben.h.OnClose(nil)
	})
}
