package heartbeat_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

var (
	here          = idle.Class{Network: "AS1"}
	bracket       = heartbeat.Observation{Survived: 280 * time.Second, Dead: 300 * time.Second}
	confirmations = heartbeat.Observation{Kept: true}
	lost          = heartbeat.Observation{Lost: true}
	faraway       = idle.Class{Network: "AS2"}
	somebody      = uint64(1 << 40)
)

// known is a table in which a class has an estimate.
func known(classes ...idle.Class) *heartbeat.Classes {
	t := heartbeat.NewClasses(0)
	for _, c := range classes {
		for user := range uint64(5) {
			t.Observe(c, user, bracket, start)
		}
	}
	return t
}

func near(got, want time.Duration) bool { return got <= want && got >= want*95/100 }

// One of three is more than a quarter, so a prober behind a second NAT sets the estimate at first.
func TestEarlyOutlierIsOutvoted(t *testing.T) {
	for first, want := range map[heartbeat.Observation]int{bracket: 3, {Survived: time.Minute, Dead: 64 * time.Second}: 4} {
		classes, at, probers := heartbeat.NewClasses(0), start, 0
		for user := range uint64(10) {
			at = at.Add(11 * time.Minute)
			if _, prober := classes.Join(here, true, at, 0.5); prober {
				found := bracket
				probers++
				if probers == 1 {
					found = first
				}
				classes.Observe(here, user, found, at)
			}
		}
		if e := classes.Estimate(here, false, at); probers != want || !near(e.Interval, bracket.Survived) {
			t.Errorf("the first prober has survived %v: the estimate is %v after %d probers", first.Survived, e.Interval, probers)
		}
	}
}

func TestMembersBeginWhereOthersAre(t *testing.T) {
	classes := known(here)
	e, _ := classes.Join(here, true, start, 0.5)
	if !near(e.Interval, 280*time.Second) {
		t.Errorf("the estimate is %v, want 280 s", e.Interval)
	}
	r := heartbeat.RulesFor(idle.TCP, false, 0, 0)
	l := heartbeat.Begin(r, e, heartbeat.Saved{}, false, start)
	if got := l.Plan(r, e, start, 0.5); got < 250*time.Second || got > 280*time.Second {
		t.Errorf("its first interval is %v", got)
	}
	if e, _ := classes.Join(faraway, true, start, 0.5); e.Interval != 0 {
		t.Errorf("another class has its estimate: %v", e.Interval)
	}
}

func TestMembersThatOnlyFollowSayNothing(t *testing.T) {
	classes := known(here)
	before := classes.List(1, start)[0]
	for user := range uint64(1000) {
		classes.Observe(here, user, confirmations, start)
	}
	if after := classes.List(1, start)[0]; after != before {
		t.Errorf("the class was %+v and is %+v", before, after)
	}
	// Nor does a follower ever make an observation that counts.
	r := heartbeat.RulesFor(idle.TCP, false, 0, 0)
	e := classes.Estimate(here, true, start)
	l := heartbeat.Begin(r, e, heartbeat.Saved{}, false, start)
	for range 50 {
		l.Plan(r, e, start, 0.5)
		l.Sent(l.Interval())
		if o := l.Acked(r, 0, start); counted(o) != confirmations {
			t.Fatalf("a follower observed %+v", o)
		}
	}
}

func TestFewProbe(t *testing.T) {
	classes := heartbeat.NewClasses(0)
	if _, prober := classes.Join(here, true, start, 0.99); !prober {
		t.Error("nobody is to find out what nobody knows")
	}
	probers := 0
	for i := range 10_000 {
		at := start.Add(time.Duration(i) * time.Second)
		if _, prober := classes.Join(here, true, at, 0.99); prober {
			probers++
		}
		if classes.Estimate(here, true, at).Probe {
			probers++
		}
	}
	if probers < 10 || probers > 17 {
		t.Errorf("%d probers in 10,000 s, want one in ten minutes", probers)
	}
	classes = known(here)
	if _, prober := classes.Join(here, true, start, 0.99); prober {
		t.Error("a member probes though the class knows enough")
	}
	if _, prober := classes.Join(here, true, start, 0.01); !prober {
		t.Error("nobody probes any more when the class knows enough")
	}
}

func TestOneUserCannotOutvoteOthers(t *testing.T) {
	classes := known(here)
	for i := range 500 {
		classes.Observe(here, somebody, heartbeat.Observation{Survived: 30 * time.Second, Dead: 31 * time.Second}, start.Add(time.Duration(i)*time.Second))
		classes.Observe(here, somebody, lost, start.Add(time.Duration(i)*time.Second))
	}
	if e := classes.Estimate(here, true, start.Add(500*time.Second)); !near(e.Interval, 280*time.Second) || e.Since != 0 {
		t.Errorf("one user has moved the class to %+v", e)
	}
}

func TestManyDeathsEndAnEstimate(t *testing.T) {
	classes := known(here, faraway)
	r := heartbeat.RulesFor(idle.TCP, false, 0, 0)
	e := classes.Estimate(here, true, start)
	member := heartbeat.Begin(r, e, heartbeat.Saved{}, false, start)
	member.Plan(r, e, start, 0.5)
	kept := member.Saved(r, start)

	at := start.Add(2 * time.Hour)
	for user := range uint64(10) {
		classes.Observe(here, user, confirmations, at)
		classes.Observe(faraway, user, confirmations, at)
	}
	alarms := 0
	for user := range uint64(8) {
		if classes.Observe(here, user, lost, at) {
			alarms++
		}
	}
	e = classes.Estimate(here, true, at)
	if alarms != 1 || e.Interval != 0 || !e.Alarm || e.Since == 0 {
		t.Fatalf("%d alarms, and the class says %+v", alarms, e)
	}
	if far := classes.Estimate(faraway, true, at); far.Since != 0 || far.Interval == 0 {
		t.Errorf("another class says %+v", far)
	}
	if got := member.Plan(r, e, at, 0.5); got > r.Floor {
		t.Errorf("a member that is connected still has %v", got)
	}
	later := at.Add(time.Hour)
	e, _ = classes.Join(here, true, later, 0.5)
	back := heartbeat.Begin(r, e, kept, false, later)
	back.Failed(r, heartbeat.Failure{Silence: 270 * time.Second, Ping: heartbeat.Silent}, later)
	if got := back.Plan(r, e, later, 0.5); got > 3*r.Floor {
		t.Errorf("one that comes back later begins with %v", got)
	}

	classes.Observe(here, 1, bracket, at.Add(time.Minute))
	if e := classes.Estimate(here, true, at.Add(time.Minute)); e.Interval != 0 {
		t.Error("it learns while members still die")
	}
	classes.Observe(here, 1, bracket, at.Add(time.Hour))
	if e := classes.Estimate(here, true, at.Add(time.Hour)); e.Interval == 0 || e.Alarm {
		t.Errorf("it does not learn afterwards: %+v", e)
	}
}

func TestFewDeathsAreNoAlarm(t *testing.T) {
	classes := known(here)
	for user := range uint64(100) {
		classes.Observe(here, user, confirmations, start)
		if user%10 == 0 && classes.Observe(here, user, lost, start) {
			t.Fatal("one death in ten beats is an alarm")
		}
	}
	classes = known(here)
	for range 1000 {
		classes.Join(here, true, start, 0.5)
	}
	for user := range uint64(20) {
		if classes.Observe(here, user, lost, start) {
			t.Fatalf("%d deaths among 1000 members are an alarm", user+1)
		}
	}
}

func TestTroubleOfTheEdgeIsNoAlarm(t *testing.T) {
	all := make([]idle.Class, 20)
	for i := range all {
		all[i].Network = strings.Repeat("n", i+1)
	}
	classes := known(all...)
	for user := range uint64(10) {
		for _, c := range all {
			if classes.Observe(c, user, lost, start) {
				t.Fatalf("%v has an alarm though everybody dies", c)
			}
		}
	}
}

func TestNumberOfClassesIsBounded(t *testing.T) {
	classes := heartbeat.NewClasses(3)
	for i := range 3 {
		classes.Join(idle.Class{Network: strings.Repeat("n", i)}, true, start, 0.5)
	}
	if e, prober := classes.Join(here, true, start, 0.5); prober || e != (heartbeat.Estimate{}) {
		t.Error("a class is forgotten though it has members")
	}
	classes.Leave(idle.Class{Network: "n"}, start)
	if _, prober := classes.Join(here, true, start.Add(time.Second), 0.5); !prober {
		t.Error("no space is made where nobody is")
	}
	members := 0
	for _, c := range classes.List(100, start) {
		members += c.Members
	}
	if n := len(classes.List(100, start)); n != 3 || members != 3 {
		t.Errorf("%d classes with %d members, want those 3 that have some", n, members)
	}
	classes.Leave(here, start.Add(2*time.Second))
	classes.Leave(idle.Class{Network: "nn"}, start.Add(3*time.Second))
	classes.Join(faraway, true, start.Add(4*time.Second), 0.5)
	for _, c := range classes.List(100, start) {
		if c.Class == here {
			t.Error("the class that nobody has been in for longest is still there")
		}
	}
}

func TestClassesOfAddresses(t *testing.T) {
	for address, want := range map[string]string{
		"203.0.113.77":         "tcp/v4/wifi/203.0.112.0/20",
		"::ffff:203.0.113.77":  "tcp/v4/wifi/203.0.112.0/20",
		"2001:db8:1:2::3%eth0": "tcp/v6/wifi/2001:db8::/32",
	} {
		if got := heartbeat.ClassOf(idle.TCP, netip.MustParseAddr(address), idle.WiFi, "").String(); got != want {
			t.Errorf("%s is in %s, want %s", address, got, want)
		}
	}
	if got := heartbeat.ClassOf(idle.QUIC, netip.Addr{}, 0, "").String(); got != "quic/v4/any/" {
		t.Errorf("an address that is hidden is in %s", got)
	}
	if got := heartbeat.ClassOf(idle.QUIC, netip.MustParseAddr("::1"), 0, "AS9").String(); got != "quic/v6/any/AS9" {
		t.Errorf("the operator's label gives %s", got)
	}
}
