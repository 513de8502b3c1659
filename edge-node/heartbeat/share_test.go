package heartbeat_test

import (
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// core adds up what edges give it.
type core map[idle.Class]idle.Counts

func (c core) add(entries []heartbeat.Entry, now time.Time) {
	for _, e := range entries {
		sum := c[e.Class]
		sum.Add(e.Counts, now)
		c[e.Class] = sum
	}
}

func (c core) totals() (entries []heartbeat.Entry) {
	for class, counts := range c {
		entries = append(entries, heartbeat.Entry{Class: class, Counts: counts})
	}
	return entries
}

func TestEdgesLearnFromEachOther(t *testing.T) {
	one, two, all := known(here), heartbeat.NewClasses(0), core{}
	for range 3 { // once more changes nothing
		all.add(one.Take(10, start), start)
		all.add(two.Take(10, start), start)
		one.Put(all.totals(), start)
		two.Put(all.totals(), start)
	}
	a, b := one.List(1, start)[0], two.List(1, start)[0]
	if a.Alive != 5 || a.Dead != 5 || b.Alive != 5 || b.Estimate.Interval != a.Estimate.Interval || a.Estimate.Interval == 0 {
		t.Errorf("they know %+v and %+v", a, b)
	}
}

func TestShareKeepsUndeliveredData(t *testing.T) {
	classes := known(here)
	if n := len(classes.Take(0, start)); n != 0 {
		t.Errorf("%d classes, want none", n)
	}
	entries := classes.Take(10, start)
	if s := classes.List(1, start)[0]; s.Alive != 5 {
		t.Errorf("%v observations are left while core is asked", s.Alive)
	}
	classes.Observe(here, 77, bracket, start)
	if classes.List(1, start)[0].Alive != 6 {
		t.Errorf("with one more there are %v", classes.List(1, start)[0].Alive)
	}
	classes.Return(entries, start)
	if s := classes.List(1, start)[0]; s.Alive != 6 {
		t.Errorf("%v observations are left after a failure", s.Alive)
	}
	if again := classes.Take(10, start); len(again) != 1 {
		t.Errorf("%d classes are given again, want 1", len(again))
	}
	if more := classes.Take(10, start); len(more) != 0 {
		t.Errorf("and %d once more", len(more))
	}
}

// Counts that core did not receive are sent again the next time. Until then they are missing
// from core's totals, but the class keeps its estimate.
func TestShareCountsAndResendsReturnedData(t *testing.T) {
	classes := known(here)
	entries := classes.Take(10, start)
	classes.Return(entries, start)
	classes.Put([]heartbeat.Entry{{Class: here}}, start)
	if e := classes.Estimate(here, true, start); !near(e.Interval, 280*time.Second) {
		t.Errorf("the estimate is %v, want 280 s", e.Interval)
	}
	all := core{}
	all.add(classes.Take(10, start), start)
	sum := all[here]
	if alive, dead := sum.Total(); alive != 5 || dead != 5 {
		t.Errorf("core is given %v and %v observations, want 5 and 5", alive, dead)
	}
}

func TestMostIsSharedFirst(t *testing.T) {
	classes := known(here)
	classes.Observe(faraway, 1, bracket, start)
	if e := classes.Take(1, start); len(e) != 1 || e[0].Class != here {
		t.Errorf("%v goes first", e)
	}
}

func TestAlarmReachesOtherEdges(t *testing.T) {
	one, two, all := known(here), heartbeat.NewClasses(0), core{}
	all.add(one.Take(10, start), start)
	two.Put(all.totals(), start)
	before := two.Estimate(here, true, start)
	at := start.Add(time.Hour)
	for user := range uint64(5) {
		one.Observe(here, user, lost, at)
	}
	all.add(one.Take(10, at), at)
	two.Put(all.totals(), at)
	if e := two.Estimate(here, true, at); before.Interval == 0 || e.Interval != 0 || !e.Alarm || e.Version == before.Version {
		t.Errorf("the other edge said %+v and says %+v", before, e)
	}
}

func TestClassesWithoutMembersAreEvicted(t *testing.T) {
	classes := known(here)
	classes.Join(faraway, true, start, 0.5)
	classes.Take(10, start.Add(heartbeat.MaxAge+time.Hour))
	if list := classes.List(10, start); len(list) != 1 || list[0].Class != faraway {
		t.Errorf("left are %v", list)
	}
}

func TestStaggerSpreadsBurst(t *testing.T) {
	var r heartbeat.Stagger
	for i := range 50 {
		if p := r.Phase(start.Add(time.Duration(i)*time.Second), 10_000); p != 1 {
			t.Fatalf("client %d of a quiet minute begins at %v", i, p)
		}
	}
	// 60 connections in each of two windows are a burst only if the windows are adjacent.
	for gap, want := range map[time.Duration]bool{10 * time.Second: true, 20 * time.Second: false} {
		r, spread := heartbeat.Stagger{}, false
		for i := range 120 {
			at := start.Truncate(10 * time.Second).Add(time.Duration(i/60) * gap)
			spread = r.Phase(at, 100) != 1 || spread
		}
		if spread != want {
			t.Errorf("60 and 60 more after %v are spread: %v", gap, spread)
		}
	}
	const n, parts = 100_000, 100
	var count [parts]int
	for range n {
		p := r.Phase(start.Add(time.Hour), n)
		if p <= 0 || p > 1 {
			t.Fatalf("phase %v", p)
		}
		count[int(p*parts)%parts]++
	}
	for i, c := range count[1:] {
		if c < n/parts*9/10 || c > n/parts*11/10 {
			t.Errorf("%d of %d begin in part %d of %s", c, n, i, strings.Repeat("|", parts/10))
		}
	}
}
