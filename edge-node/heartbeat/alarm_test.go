package heartbeat_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// Connections that are lost hours apart do not have a common cause.
func TestDeathsAreCountedForMinutes(t *testing.T) {
	classes := known(here)
	for user := range uint64(10) {
		if classes.Observe(here, user, lost, start.Add(time.Duration(user)*time.Hour)) {
			t.Fatalf("death %d, an hour after the one before, is an alarm", user+1)
		}
	}
	classes = known(here)
	alarm := false
	for user := range uint64(4) { // on both sides of the end of a span
		alarm = alarm || classes.Observe(here, user, lost, start.Truncate(5*time.Minute).Add(5*time.Minute+time.Duration(int64(user)-3)*time.Second))
	}
	if !alarm {
		t.Error("four deaths in three seconds are none")
	}
}

// Losses that caused an alarm do not count towards the next one. A member that joins afterwards
// starts to probe at once.
func TestAlarmResetsClass(t *testing.T) {
	classes := known(here)
	at := start.Add(time.Hour)
	if _, prober := classes.Join(here, true, at, 0); !prober {
		t.Fatal("nobody probes")
	}
	alarm := false
	for user := range uint64(9) {
		alarm = classes.Observe(here, user, lost, at) || alarm
	}
	if _, prober := classes.Join(here, true, at, 0); !alarm || prober {
		t.Errorf("an alarm: %v; and somebody is to probe in it: %v", alarm, prober)
	}
	at = at.Add(6 * time.Minute)
	if !classes.Estimate(here, true, at).Probe {
		t.Error("nobody is to find out what applies now")
	}
	classes.Observe(here, 50, bracket, at)
	if e := classes.Estimate(here, true, at); e.Interval == 0 {
		t.Fatalf("nothing is learnt: %+v", e)
	}
	if classes.Observe(here, 60, lost, at) {
		t.Error("the first death after it is an alarm")
	}
}

// If all connections are lost, the fault is in the edge's own network, so nothing is learnt for some minutes.
func TestTroubleOfTheEdgeTeachesNothing(t *testing.T) {
	third := idle.Class{Network: "AS3"}
	classes := known(here, faraway, third)
	for user := range uint64(5) {
		for _, c := range []idle.Class{here, faraway, third} {
			classes.Observe(c, user, lost, start)
		}
	}
	before := classes.List(1, start)[0].Alive
	for _, test := range []struct {
		after time.Duration
		more  float64
	}{{time.Minute, 0}, {6 * time.Minute, 1}} {
		at := start.Add(test.after)
		classes.Observe(here, uint64(100+test.after), bracket, at)
		if got := classes.List(1, at)[0].Alive - before; got != test.more {
			t.Errorf("%v later the class has %v observations more, want %v", test.after, got, test.more)
		}
	}
}

// Each user counts equally often, whether there are many users or few.
func TestManyUsersAreHeardOnceEach(t *testing.T) {
	classes := heartbeat.NewClasses(0)
	for user := range uint64(20) {
		classes.Observe(here, user, bracket, start.Add(time.Duration(user)*time.Second))
	}
	at := start.Add(time.Minute)
	for user := uint64(5); user < 20; user++ {
		classes.Observe(here, user, bracket, at)
	}
	if s := classes.List(1, at)[0]; s.Alive != 20 {
		t.Errorf("20 users are counted %v times", s.Alive)
	}
	classes.Observe(here, 19, bracket, at.Add(time.Hour))
	if s := classes.List(1, at)[0]; s.Alive < 20.2 {
		t.Error("after an hour a user has nothing more to say")
	}
}

func TestEstimatesFade(t *testing.T) {
	classes := known(here)
	if e := classes.Estimate(here, true, start.Add(24*time.Hour)); e.Interval == 0 {
		t.Error("after a day nothing is known")
	}
	if e := classes.Estimate(here, true, start.Add(20*24*time.Hour)); e.Interval != 0 {
		t.Errorf("after 20 days it still says %v", e.Interval)
	}
}

// One observation is no more than a hint: the estimate is a little lower.
func TestSingleSampleEstimateIsConservative(t *testing.T) {
	one, many := heartbeat.NewClasses(0), known(here)
	one.Observe(here, 1, bracket, start)
	a, b := one.Estimate(here, true, start).Interval, many.Estimate(here, true, start).Interval
	if a > b*96/100 || a < b*90/100 {
		t.Errorf("one says %v, five say %v", a, b)
	}
}

// Members receive an alarm from another edge even if nothing was known about their class.
func TestAlarmOfUnknownClassIsNew(t *testing.T) {
	classes := heartbeat.NewClasses(0)
	classes.Join(here, true, start, 0.5)
	before := classes.Estimate(here, true, start)
	news := []heartbeat.Entry{{Class: here, Counts: idle.Counts{Epoch: uint32(start.Unix())}}}
	if !classes.Put(news, start) || classes.Put(news, start) {
		t.Error("the alarm is to be told once")
	}
	if heartbeat.NewClasses(0).Put(news, start) {
		t.Error("where the class has no members it alarms somebody")
	}
	if after := classes.Estimate(here, true, start); after.Version == before.Version || !after.Alarm {
		t.Errorf("it said %+v and says %+v", before, after)
	}
}

// A silence that began before an alarm proves nothing: the network may have applied its old
// timeout.
func TestAlarmDiscardsEarlierSilence(t *testing.T) {
	rules := heartbeat.RulesFor(idle.TCP, false, 0, 0)
	l := heartbeat.Begin(rules, heartbeat.Estimate{Interval: 20 * time.Minute}, heartbeat.Saved{}, false, start)
	at := start.Add(10 * time.Minute)
	if !l.Counts(10*time.Minute, at) {
		t.Error("the first silence does not count")
	}
	l.Plan(rules, heartbeat.Estimate{Since: uint32(at.Unix()), Alarm: true}, at, 0.5)
	for after, counts := range map[time.Duration]bool{0: false, time.Minute: false, 11 * time.Minute: true} {
		if l.Counts(10*time.Minute, at.Add(after)) != counts {
			t.Errorf("%v after the alarm ten minutes of silence count: %v", after, !counts)
		}
	}
}

func TestClassesOfManyMembersComeFirst(t *testing.T) {
	classes := known(here, faraway)
	for range 3 {
		classes.Join(faraway, true, start, 0.5)
	}
	classes.Join(here, true, start, 0.5)
	if l := classes.List(1, start); len(l) != 1 || l[0].Class != faraway || l[0].Members != 3 {
		t.Errorf("first comes %+v", l)
	}
}

// A class is kept for a week after its last member, however long ago the first one came.
func TestEmptyClassExpiresAfterOneWeek(t *testing.T) {
	classes := known(here)
	classes.Join(here, true, start, 0.5)
	left := start.Add(30 * 24 * time.Hour)
	classes.Leave(here, left)
	classes.Take(1, left.Add(heartbeat.MaxAge-time.Hour))
	if len(classes.List(1, left)) != 1 {
		t.Error("it is forgotten sooner")
	}
	classes.Take(1, left.Add(heartbeat.MaxAge+time.Hour))
	if len(classes.List(1, left)) != 0 {
		t.Error("it is kept for ever")
	}
}
