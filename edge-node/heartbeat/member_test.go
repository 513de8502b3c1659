package heartbeat_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
)

const known280 = 280 * time.Second

// counted returns the part of an observation that goes into the counts of a class.
func counted(o heartbeat.Observation) heartbeat.Observation {
	o.Lived = 0
	return o
}

func TestMemberFollowsClass(t *testing.T) {
	w := newWalk(t, heartbeat.Estimate{Interval: known280}, false)
	for _, interval := range []time.Duration{900 * time.Second, 5 * time.Hour, time.Second, known280} {
		w.e.Interval = interval
		w.tracker.Plan(w.r, w.e, w.now, 1)
		want := min(max(interval, w.r.Floor), w.r.Cap)
		w.is("the class says "+interval.String(), want*98/100, want)
		if kept := w.tracker.Saved(w.r, w.now).Proven; kept != want {
			t.Errorf("the client keeps %v, want %v", kept, want)
		}
	}
	w.dies()
	w.e.Interval = 1200 * time.Second
	w.tracker.Plan(w.r, w.e, w.now, 1)
	w.is("it died a moment ago", w.r.Floor, known280/4)
}

// A client behind a second NAT at home stops using the class's estimate.
func TestOutlierLeavesClass(t *testing.T) {
	const home = 100 * time.Second
	w := newWalk(t, heartbeat.Estimate{Interval: known280}, false)
	deaths := 0
	for range 60 {
		if w.tracker.Interval() >= home {
			w.dies()
			deaths++
			continue
		}
		if o := w.lives(); deaths > 1 && counted(o) != (heartbeat.Observation{}) {
			t.Fatalf("it counts for its class: %+v", o)
		}
	}
	w.is("at home", home*85/100, home)
	if deaths > 5 {
		t.Errorf("%d deaths", deaths)
	}
}

// A prober starts its search at the class's estimate.
func TestProberStartsAtClassInterval(t *testing.T) {
	w := newWalk(t, heartbeat.Estimate{Interval: known280}, true)
	w.is("first", known280*98/100, known280)
	w.lives()
	w.is("then", known280+time.Second, known280*12/10)

	w = newWalk(t, heartbeat.Estimate{Interval: known280}, false)
	w.e.Probe = true // the class needs a prober
	w.tracker.Plan(w.r, w.e, w.now, 1)
	if !w.tracker.Prober() {
		t.Error("a member that is asked to probe does not")
	}
	w.e.Probe = false
	w.lives()
	w.is("it was asked to probe", known280+time.Second, known280*12/10)
}

// What a class learns from lost connections and from acks.
func TestMemberObservations(t *testing.T) {
	confirmations, lost, nothing := heartbeat.Observation{Kept: true}, heartbeat.Observation{Lost: true}, heartbeat.Observation{}
	w := newWalk(t, heartbeat.Estimate{Interval: known280}, false)
	w.tracker.Sent(time.Minute)
	if o := w.tracker.Acked(w.r, 0, w.now); o != (heartbeat.Observation{Lived: time.Minute}) {
		t.Errorf("an answer after a short silence says %+v", o)
	}
	if o := w.lives(); counted(o) != confirmations {
		t.Errorf("an answer after the whole silence says %+v", o)
	}
	if o := w.tracker.Acked(w.r, 0, w.now); o != nothing {
		t.Errorf("the same answer again says %+v", o)
	}
	longer := w.tracker
	if _, o := longer.Failed(w.r, heartbeat.Failure{Silence: known280 * 2, Ping: heartbeat.Silent}, w.now); o != nothing {
		t.Errorf("a death after more than the class says is %+v", o)
	}
	if o := w.dies(); o != lost {
		t.Errorf("a death where the class says that all is well is %+v", o)
	}
	w.dies()
	if o := w.dies(); o != nothing {
		t.Errorf("a death of one that has left its class is %+v", o)
	}
	w = newWalk(t, heartbeat.Estimate{}, false)
	if o := w.dies(); o != nothing {
		t.Errorf("a death at the floor, where nothing is known, is %+v", o)
	}
	w = newWalk(t, heartbeat.Estimate{}, true)
	w.until(known280)
	if o := w.lives(); counted(o) != confirmations {
		t.Errorf("an answer of a prober that has found its bracket says %+v", o)
	}
	if o := w.tracker.Rebound(w.r, 100*time.Second, w.now); o != lost {
		t.Errorf("another port after a silence that was safe says %+v", o)
	}
}

// A beat that was missed proves nothing, even if the connection survives.
func TestMissedBeatProvesNothing(t *testing.T) {
	for name, fails := range map[string]func(w *walk){
		"the client asks": func(w *walk) {
			w.tracker.Failed(w.r, heartbeat.Failure{Silence: 100 * time.Second, Ping: heartbeat.Acked}, w.now)
		},
		"the port is other": func(w *walk) { w.tracker.Rebound(w.r, 100*time.Second, w.now) },
	} {
		w := newWalk(t, heartbeat.Estimate{}, true)
		w.tracker.Sent(100 * time.Second)
		fails(w)
		w.tracker.Plan(w.r, w.e, w.now, 1)
		w.is(name, w.r.Floor, 99*time.Second)
	}
}

// A retest also applies in the foreground, and while longer silences are tested on another connection.
func TestRetestAppliesWithoutProbing(t *testing.T) {
	for mode, known := range map[heartbeat.Mode]time.Duration{heartbeat.Foreground: 2 * time.Minute, heartbeat.SideFlow: 1200 * time.Second} {
		w := newWalk(t, heartbeat.Estimate{Interval: known}, false)
		w.tracker.SetMode(mode)
		w.dies()
		w.is("after a death", known/4*94/100, known/4)
	}
}

func TestBeatIsRetriedOnce(t *testing.T) {
	w := newWalk(t, heartbeat.Estimate{}, false)
	for range 2 {
		w.tracker.Sent(time.Minute)
		if !w.tracker.Unacked() || w.tracker.Unacked() {
			t.Error("it is not repeated just once")
		}
	}
}

// After an alarm all members restart at the floor and learn again. Heartbeats that were in
// flight no longer count.
func TestAlarmInvalidatesMeasurements(t *testing.T) {
	w := newWalk(t, heartbeat.Estimate{}, true)
	w.until(known280)
	w.now = w.now.Add(time.Minute)
	w.tracker.Sent(w.tracker.Interval())
	w.e = heartbeat.Estimate{Since: uint32(w.now.Unix()), Alarm: true}
	w.tracker.Plan(w.r, w.e, w.now, 1)
	if w.tracker.Prober() {
		t.Error("it still probes")
	}
	w.is("at the alarm", w.r.Floor*98/100, w.r.Floor)
	w.e.Alarm, w.e.Probe = false, true
	w.tracker.Acked(w.r, 0, w.now)
	w.now = w.now.Add(time.Minute)
	w.tracker.Plan(w.r, w.e, w.now, 1)
	for w.e.Probe = false; w.now.Unix() < int64(w.e.Since)+3*3600; {
		if w.tracker.Interval() >= known280 {
			w.dies()
		} else {
			w.lives()
		}
	}
	w.is("three hours later", known280*85/100, known280)

	kept := heartbeat.Saved{Proven: known280, State: 1 << 7} // long ago
	back := heartbeat.Begin(w.r, w.e, kept, false, w.now)
	if got := back.Plan(w.r, w.e, w.now, 1); got > w.r.Floor {
		t.Errorf("who was away since before it begins with %v", got)
	}
}
