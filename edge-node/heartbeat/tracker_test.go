package heartbeat_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

func TestConnectionFindsItsInterval(t *testing.T) {
	for _, idleTimeout := range []time.Duration{28 * time.Second, 31 * time.Second, time.Minute, 280 * time.Second, 900 * time.Second, 2 * time.Hour} {
		t.Run(idleTimeout.String(), func(t *testing.T) {
			c := newClient(idleTimeout)
			c.settle(t)
			for range 50 { // and stays there
				if c.now.Sub(start) < 5*time.Hour && !c.beat() {
					t.Fatalf("it died at %v", c.now.Sub(start))
				}
			}
		})
	}
}

func TestSearchNeedsFewBeats(t *testing.T) {
	for _, test := range []struct {
		idleTimeout time.Duration
		beats       int
	}{{2 * time.Hour, 6}, {280 * time.Second, 8}} {
		c := newClient(test.idleTimeout)
		c.connect()
		n := 1
		for ; !c.beat() || c.tracker.Saved(c.rules, c.now).Proven < min(c.idleTimeout, c.rules.Cap)*9/10; n++ {
		}
		if n > test.beats {
			t.Errorf("%v: %d beats, want %d at most", test.idleTimeout, n, test.beats)
		}
	}
}

func TestFloorAndCapAreKept(t *testing.T) {
	for _, limit := range [][2]time.Duration{{time.Second, 8 * time.Second}, {60 * time.Second, 580 * time.Second}, {2 * time.Minute, 2 * time.Minute}} {
		c := newClient(3 * time.Hour)
		c.rules = heartbeat.RulesFor(idle.TCP, false, limit[0], limit[1])
		c.connect()
		for range 30 {
			if got := c.tracker.Interval(); got < limit[0]*9/10 || got > limit[1] {
				t.Errorf("between %v and %v the interval is %v", limit[0], limit[1], got)
			}
			c.beat()
		}
		c.near(t, limit[1])
	}
}

func TestWatchedConnectionBeatsEachMinute(t *testing.T) {
	for _, mode := range []heartbeat.Mode{heartbeat.Foreground, heartbeat.Presence, heartbeat.Presence | heartbeat.SideFlow} {
		c := newClient(2 * time.Hour)
		c.settle(t)
		c.tracker.SetMode(mode)
		for range 10 {
			c.plan(heartbeat.Estimate{})
			c.near(t, time.Minute)
			c.beat()
		}
		c.tracker.SetMode(0)
		c.plan(heartbeat.Estimate{})
		c.near(t, c.rules.Cap) // nothing was forgotten
	}
}

func TestWebTransportInBrowsersIsNotProbed(t *testing.T) {
	c := newClient(2 * time.Hour)
	c.rules = heartbeat.RulesFor(idle.WebTransport, true, 0, 0)
	c.connect()
	for range 10 {
		c.near(t, heartbeat.DefaultFloor)
		c.beat()
	}
}

func TestOneDeathChangesNothingForLong(t *testing.T) {
	c := newClient(280 * time.Second)
	c.settle(t)
	before := c.saved
	c.idleTimeout = 0 // a router restarts
	c.beat()
	c.idleTimeout = 280 * time.Second
	if c.tracker.Interval() > c.idleTimeout/2 {
		t.Errorf("after a death it risks %v at once", c.tracker.Interval())
	}
	for range 4 {
		c.beat()
	}
	if c.deaths != 1 || c.saved.Proven != before.Proven || c.saved.Dead != before.Dead {
		t.Errorf("%d deaths, and the bracket moved from %v to %v", c.deaths, before, c.saved)
	}
	c.near(t, c.idleTimeout)
}

func TestTrackerFollowsShorterTimeout(t *testing.T) {
	c := newClient(1200 * time.Second)
	c.settle(t)
	c.idleTimeout /= 4
	from := c.now
	for range 20 {
		c.beat()
	}
	if c.deaths < 2 || c.deaths > 7 {
		t.Errorf("%d deaths, want 2 to 7", c.deaths)
	}
	if after := c.now.Sub(from); after > 3*time.Hour {
		t.Errorf("it took %v", after)
	}
	c.near(t, c.idleTimeout)
}

func TestTrackerFollowsLongerTimeout(t *testing.T) {
	c := newClient(280 * time.Second)
	c.settle(t)
	settled := c.now
	c.idleTimeout = 2 * time.Hour
	for c.now.Sub(settled) < 4*time.Hour {
		if c.tracker.Interval() > 300*time.Second {
			t.Fatalf("tested again after %v already", c.now.Sub(settled))
		}
		c.beat()
	}
	for c.now.Sub(settled) < 9*time.Hour {
		c.beat()
	}
	c.near(t, c.rules.Cap)
}

func TestConfirmedBracketIsTestedLessOften(t *testing.T) {
	c := newClient(280 * time.Second)
	c.settle(t)
	var tests []time.Duration
	for settled := c.now; c.now.Sub(settled) < 50*time.Hour; {
		if !c.beat() {
			tests = append(tests, c.now.Sub(settled).Round(time.Hour))
		}
	}
	if len(tests) != 3 || tests[1]-tests[0] < 11*time.Hour || tests[2]-tests[1] < 23*time.Hour {
		t.Errorf("it died after %v, want 6, 18 and 42 h", tests)
	}
}

func TestIntervalsDifferAndStayBelowWhatIsProven(t *testing.T) {
	c := newClient(280 * time.Second)
	c.settle(t)
	seen := map[time.Duration]bool{}
	for range 100 {
		c.plan(heartbeat.Estimate{})
		seen[c.tracker.Interval()] = true
		if c.tracker.Interval() >= c.saved.Proven {
			t.Fatalf("%v is not below %v", c.tracker.Interval(), c.saved.Proven)
		}
	}
	if len(seen) < 90 {
		t.Errorf("%d different intervals of 100", len(seen))
	}
}

func TestClientWaitsForSecondBeat(t *testing.T) {
	r := heartbeat.RulesFor(idle.TCP, false, time.Second, 0)
	for _, interval := range []time.Duration{time.Second, 8 * time.Second, time.Minute, 1500 * time.Second} {
		l := heartbeat.Begin(r, heartbeat.Estimate{}, heartbeat.Saved{Proven: interval}, false, start)
		l.Plan(r, heartbeat.Estimate{}, start, 0)
		if slack := l.Watchdog() - l.Interval(); slack < 2*l.Repeat() || slack > max(interval/3, time.Second) {
			t.Errorf("at %v the client waits %v longer, and the beat is repeated after %v", interval, slack, l.Repeat())
		}
		l.Sent(l.Interval())
		if !l.Unacked() || l.Unacked() {
			t.Error("a beat is not repeated just once")
		}
		before := l.Watchdog()
		l.Acked(r, 7*time.Second, start)
		if l.Watchdog() != before+7*time.Second {
			t.Errorf("beats are 7 s late, and the client waits %v longer", l.Watchdog()-before)
		}
	}
}

func TestPortChangeIsEvidence(t *testing.T) {
	r := heartbeat.RulesFor(idle.QUIC, false, 0, 0)
	l := heartbeat.Begin(r, heartbeat.Estimate{}, heartbeat.Saved{}, true, start)
	l.Rebound(r, 40*time.Second, start)
	for range 10 {
		if got := l.Plan(r, heartbeat.Estimate{}, start, 0.5); got >= 40*time.Second {
			t.Fatalf("after 40 s the port was another one, and the interval is %v", got)
		}
		l.Sent(l.Interval())
		l.Acked(r, 0, start)
	}
}

func TestProbesRunBesideTheConnection(t *testing.T) {
	const idleTimeout = 280 * time.Second
	r := heartbeat.RulesFor(idle.TCP, false, 0, 0)
	l := heartbeat.Begin(r, heartbeat.Estimate{}, heartbeat.Saved{}, true, start)
	if _, ok := l.Probe(r, start); ok {
		t.Error("a client without a side flow is asked for one")
	}
	l.SetMode(heartbeat.SideFlow)
	for range 20 {
		proven := l.Saved(r, start).Proven
		if got := l.Plan(r, heartbeat.Estimate{}, start, 1); got > proven {
			t.Fatalf("the connection itself is risked: %v is longer than %v", got, proven)
		}
		if silence, ok := l.Probe(r, start); ok {
			l.Probed(r, silence, silence < idleTimeout, start)
		}
	}
	if got := l.Plan(r, heartbeat.Estimate{}, start, 1); got < idleTimeout*85/100 || got > idleTimeout {
		t.Errorf("the interval is %v, want nearly %v", got, idleTimeout)
	}
}

func TestTrackerResumesAfterReconnect(t *testing.T) {
	c := newClient(280 * time.Second)
	c.settle(t)
	c.now = c.now.Add(time.Hour)
	c.connect()
	c.near(t, c.idleTimeout)
	for range 10 {
		if !c.beat() {
			t.Error("it searches again")
		}
	}
}

func FuzzSaved(f *testing.F) {
	f.Add(int64(0), int64(0), uint32(0), int64(1), uint8(0))
	f.Add(int64(280*time.Second), int64(300*time.Second), uint32(1<<32-1), int64(time.Hour), uint8(3))
	f.Add(int64(-1), int64(1<<62), uint32(7), int64(-1), uint8(255))
	f.Fuzz(func(t *testing.T, proven, dead int64, state uint32, silence int64, mode uint8) {
		r := heartbeat.RulesFor(idle.TCP, false, 0, 0)
		l := heartbeat.Begin(r, heartbeat.Estimate{}, heartbeat.Saved{Proven: time.Duration(proven), Dead: time.Duration(dead), State: state}, false, start)
		l.SetMode(heartbeat.Mode(mode))
		for i := range 10 {
			if got := l.Plan(r, heartbeat.Estimate{}, start, 0.5); got < r.Floor*9/10 || got > r.Cap {
				t.Fatalf("the interval is %v", got)
			}
			if i%3 == 0 {
				l.Failed(r, heartbeat.Failure{Silence: time.Duration(silence), Ping: heartbeat.Silent}, start)
				continue
			}
			l.Sent(l.Interval())
			l.Acked(r, time.Duration(silence), start)
		}
	})
}
