package heartbeat_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// A walk is a tracker whose beats a test acknowledges or not.
type walk struct {
	t       *testing.T
	r       heartbeat.Rules
	e       heartbeat.Estimate
	tracker heartbeat.Tracker
	now     time.Time
}

func newWalk(t *testing.T, e heartbeat.Estimate, prober bool) *walk {
	r := heartbeat.RulesFor(idle.TCP, false, 0, 0)
	w := &walk{t: t, r: r, e: e, tracker: heartbeat.Begin(r, e, heartbeat.Saved{}, prober, start), now: start}
	w.tracker.Plan(r, e, start, 1)
	return w
}

func (w *walk) lives() heartbeat.Observation {
	silence := w.tracker.Interval()
	w.now = w.now.Add(silence)
	w.tracker.Sent(silence)
	w.tracker.Plan(w.r, w.e, w.now, 1)
	return w.tracker.Acked(w.r, 0, w.now)
}

func (w *walk) dies() heartbeat.Observation {
	w.now = w.now.Add(w.tracker.Interval())
	_, o := w.tracker.Failed(w.r, heartbeat.Failure{Silence: w.tracker.Interval(), Ping: heartbeat.Silent}, w.now)
	w.tracker.Plan(w.r, w.e, w.now, 1)
	return o
}

// is checks the next interval.
func (w *walk) is(what string, minimum, maximum time.Duration) {
	w.t.Helper()
	if got := w.tracker.Interval(); got < minimum || got > maximum {
		w.t.Errorf("%s: the interval is %v, want %v to %v", what, got, minimum, maximum)
	}
}

// until acks heartbeats after silences shorter than idleTimeout, until there is an observation for the class.
func (w *walk) until(idleTimeout time.Duration) (o heartbeat.Observation) {
	w.t.Helper()
	for end := w.now.Add(48 * time.Hour); w.now.Before(end); {
		if w.tracker.Interval() >= idleTimeout {
			w.dies()
			continue
		}
		o = w.lives()
		if o.Survived > 0 {
			return o
		}
	}
	w.t.Fatalf("nothing is heard of an interval of %v", w.tracker.Interval())
	return o
}

var follows = heartbeat.Estimate{Interval: 1200 * time.Second}

// After a lost connection the next silences are a quarter of the one before, half of it, and
// the same again. Shorter ones, for example in the foreground, do not count.
func TestRetestEndsStepByStep(t *testing.T) {
	w := newWalk(t, follows, false)
	w.lives()
	w.dies()
	for range 5 {
		w.tracker.Sent(time.Minute)
		w.tracker.Acked(w.r, 0, w.now)
	}
	for _, part := range []time.Duration{4, 2, 1} {
		w.tracker.Plan(w.r, w.e, w.now, 1)
		w.is("during the retest", follows.Interval/part*99/100, follows.Interval/part)
		w.lives()
	}
}

// A second loss means that the network has changed. Silences that were survived between the two
// losses are safe; the others are too long.
func TestSecondLossKeepsSafeInterval(t *testing.T) {
	w := newWalk(t, follows, false)
	w.dies()
	w.lives() // a quarter
	w.dies()  // half
	w.is("between a quarter and half", follows.Interval/4+time.Second, follows.Interval/2-time.Second)
	w = newWalk(t, follows, false)
	w.dies()
	w.dies() // a quarter
	w.is("below a quarter", w.r.Floor, follows.Interval/4-time.Second)
}

// A member that lost its connection at its class's interval, and then survived it, has seen a
// router restart. It does not begin to probe because of that.
func TestMemberStaysAfterRetest(t *testing.T) {
	w := newWalk(t, heartbeat.Estimate{Interval: 280 * time.Second}, false)
	w.dies()
	for range 3 {
		w.lives()
	}
	for range 1000 {
		w.is("after the retest", 260*time.Second, 279*time.Second)
		w.lives()
	}
}

// A bracket is reported to the class when it is closed, confirmed or moved. That a network
// survives the cap is reported equally often.
func TestBracketsAreReportedToClass(t *testing.T) {
	w := newWalk(t, heartbeat.Estimate{}, true)
	first := w.until(280 * time.Second)
	if first.Survived < 250*time.Second || first.Dead < 280*time.Second || first.Dead > 300*time.Second {
		t.Errorf("first it hears of %+v", first)
	}
	closed := w.now
	if o := w.until(280 * time.Second); counted(o) != counted(first) || w.now.Sub(closed) < 6*time.Hour {
		t.Errorf("after %v of %+v", w.now.Sub(closed), o)
	}
	w.now = w.now.Add(24 * time.Hour)
	w.tracker.Plan(w.r, w.e, w.now, 1)
	closed = w.now
	if o := w.until(24 * time.Hour); o.Survived != w.r.Cap || o.Dead != 0 || w.now.Sub(closed) > 3*time.Hour {
		t.Errorf("when it has become patient, after %v of %+v", w.now.Sub(closed), o)
	}
	for range 3 {
		closed = w.now
		if o := w.until(24 * time.Hour); o.Survived != w.r.Cap || w.now.Sub(closed) < 6*time.Hour {
			t.Errorf("that it is still patient after %v, by %+v", w.now.Sub(closed), o)
		}
	}
}
