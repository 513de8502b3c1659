package heartbeat_test

import (
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
)

// disconnect reconnects with the saved state after a disconnect.
func (w *walk) disconnect(silence time.Duration) heartbeat.Observation {
	w.now = w.now.Add(silence)
	w.tracker = heartbeat.Begin(w.r, w.e, w.tracker.Saved(w.r, w.now), false, w.now)
	_, o := w.tracker.Failed(w.r, heartbeat.Failure{Silence: silence}, w.now)
	w.tracker.Plan(w.r, w.e, w.now, 1)
	return o
}

func TestDisconnectIsConfirmedByRepetition(t *testing.T) {
	for name, test := range map[string]struct {
		disconnects     []time.Duration // in seconds; 0: a heartbeat arrives
		interval, limit time.Duration
	}{
		"a restart":               {[]time.Duration{60}, 1188, 0},
		"two restarts":            {[]time.Duration{300, 60}, 1188, 0},
		"restarts on two days":    {[]time.Duration{60, 0, 60}, 1188, 0},
		"a limit":                 {[]time.Duration{60, 60}, 55, 60},
		"a restart, then a limit": {[]time.Duration{300, 60, 60}, 55, 60},
		"a limit that varies":     {[]time.Duration{70, 80, 60}, 55, 60},
		"below the floor":         {[]time.Duration{10, 10, 10}, 1188, 0},
	} {
		w := newWalk(t, follows, false)
		var o heartbeat.Observation
		for _, s := range test.disconnects {
			if s == 0 {
				w.lives()
				continue
			}
			o = w.disconnect(s * time.Second)
			if o.Lost {
				t.Errorf("%s counts towards an alarm", name)
			}
		}
		w.is(name, test.interval*time.Second, (test.interval+1)*time.Second)
		if o.Limit != test.limit*time.Second {
			t.Errorf("%s: the class hears of a limit of %v", name, o.Limit)
		}
	}
}

// The saved state has no space for both a disconnect and the upper bound of the search.
func TestRestartDoesNotReopenSearch(t *testing.T) {
	w := newWalk(t, heartbeat.Estimate{}, true)
	w.until(known280)
	w.disconnect(time.Minute)
	w.disconnect(time.Second)
	for range 20 {
		w.is("after a restart", known280*85/100, known280-time.Second)
		w.lives()
	}
}

func TestKnownLimitIsTestedWithOneConnection(t *testing.T) {
	const limit = time.Minute
	w := newWalk(t, heartbeat.Estimate{}, true)
	var disconnects []time.Duration
	for w.now.Sub(start) < 50*time.Hour {
		if w.tracker.Interval() < limit {
			w.lives()
			continue
		}
		w.disconnect(limit)
		disconnects = append(disconnects, w.now.Sub(start).Round(time.Hour)/time.Hour)
	}
	if len(disconnects) != 5 || !slices.Equal(disconnects[:2], []time.Duration{0, 0}) {
		t.Errorf("disconnected in the hours %d, want twice at first, and then once for each of three tests", disconnects)
	}
}

// One user behind a proxy of their own lowers the class's interval only until another member
// survives a longer silence, and only once an hour.
func TestCeilingAppliesUntilDisproved(t *testing.T) {
	classes := known(here)
	usual := classes.Estimate(here, false, start).Interval
	for i, step := range []struct {
		user    uint64
		o       heartbeat.Observation
		lowered bool
	}{
		{1, heartbeat.Observation{Limit: time.Minute}, true},
		{2, heartbeat.Observation{Lived: 55 * time.Second}, true},
		{2, heartbeat.Observation{Lived: 61 * time.Second}, false},
		{1, heartbeat.Observation{Limit: time.Minute}, false},
		{3, heartbeat.Observation{Limit: time.Minute}, true},
	} {
		classes.Observe(here, step.user, step.o, start)
		if got := classes.Estimate(here, false, start).Interval; step.lowered && got >= time.Minute || !step.lowered && got != usual {
			t.Errorf("after step %d the interval is %v", i+1, got)
		}
	}
	if !classes.Estimate(here, true, start).Probe {
		t.Error("nobody is asked to test the new limit")
	}
}
