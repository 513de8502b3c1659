package simulate

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestNATBehaviour(t *testing.T) {
	const s = time.Second
	for _, test := range []struct {
		name         string
		nat          NAT
		quic, client bool
		length       time.Duration
		want         silence
	}{
		{"in time", Silent, false, false, 90 * s, silence{90 * s, 90 * s, 0, 1, answered}},
		{"dropped", Silent, false, false, 110 * s, silence{110 * s, 130 * s, 30 * s, 2, expired}},
		{"revived", Reviving, false, false, 110 * s, silence{110 * s, 120 * s, 20 * s, 2, revived}},
		{"on another port", Rebinding, false, false, 110 * s, silence{110 * s, 122 * s, 22 * s, 2, refused}},
		{"reset", Resetting, false, false, 110 * s, silence{110 * s, 122 * s, 22 * s, 2, refused}},
		{"QUIC on another port", Rebinding, true, false, 110 * s, silence{110 * s, 120 * s, 20 * s, 2, revived}},
		{"client in time", Silent, false, true, 90 * s, silence{90 * s, 90 * s, 0, 1, answered}},
		{"client dropped", Silent, false, true, 110 * s, silence{110 * s, 120 * s, 20 * s, 1, expired}},
		{"client revived", Reviving, false, true, 110 * s, silence{110 * s, 110 * s, 10 * s, 1, revived}},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := &network{nat: test.nat, quic: test.quic, timeout: 100 * s}
			got := n.clientBeats(0, test.length)
			if !test.client {
				got = n.serverBeats(0, test.length, 2*s, test.length+10*s)
			}
			if got != test.want {
				t.Errorf("%+v, want %+v", got, test.want)
			}
		})
	}
}

func TestLostBeatsAreRepeated(t *testing.T) {
	n := &network{timeout: 100 * time.Second, loss: 0.5, rand: rand.New(rand.NewPCG(1, 2))}
	seen := map[ending]int{}
	repeated := 0
	for range 1000 {
		s := n.serverBeats(0, 90*time.Second, 2*time.Second, 98*time.Second)
		seen[s.ending]++
		if s.ending == answered && s.beats == 2 {
			repeated++
		}
	}
	if seen[missed] < 200 || seen[missed] > 300 || repeated < 200 || repeated > 300 || seen[expired] > 0 {
		t.Errorf("of 1000 heartbeats, %d were lost twice and %d once; %v", seen[missed], repeated, seen)
	}
}

// If the network's timeout is shorter than Mars' longest interval, Mars keeps losing
// connections: the heartbeats after each reconnect reset its count of failures.
func TestMarsSettlesAtItsCapOnly(t *testing.T) {
	for _, test := range []struct {
		timeout, interval time.Duration
		stable            bool
	}{{2 * time.Hour, 580 * time.Second, true}, {400 * time.Second, 450 * time.Second, false}} {
		m := newMars(&network{timeout: test.timeout})
		for now := time.Duration(0); now < 12*time.Hour; {
			s := m.idle(now)
			now += s.total
			m.finishSilence(now, s)
		}
		if m.stable != test.stable || m.interval != test.interval {
			t.Errorf("%v: %v, stable: %v, want %v", test.timeout, m.interval, m.stable, test.interval)
		}
	}
}

func TestTimeoutsAreText(t *testing.T) {
	d := Defaults()
	for _, want := range []Timeouts{d.TCP, d.QUIC} {
		got, err := ParseTimeouts(want.String())
		if err != nil || got.String() != want.String() {
			t.Errorf("%q is read as %q, %v", want, got, err)
		}
	}
	one, err := ParseTimeouts("100% 5m")
	if err != nil || one.draw(rand.New(rand.NewPCG(1, 2))) != 5*time.Minute {
		t.Errorf("one timeout for all: %v, %v", one, err)
	}
	for _, text := range []string{"", "5m", "100%", "50% 5m", "100% 5m-1m", "-100% 5m, 200% 5m", "100% 0s-1m", "100% 1m-9999h", "NaN% 5m", "100% 5"} {
		if got, err := ParseTimeouts(text); err == nil {
			t.Errorf("%q is read as %q", text, got)
		}
	}
}
