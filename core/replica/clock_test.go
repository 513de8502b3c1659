package replica

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// watch is a Clock that a test controls: Day also depends on wrong, Count only on counted.
type watch struct {
	wrong   atomic.Int64 // error of the time of day, in nanoseconds
	counted atomic.Int64 // nanoseconds
}

// birth is the time at which the shards of these tests begin.
var birth = time.UnixMilli(1_800_000_000_000)

func (w *watch) clock(boot string) Clock {
	return Clock{
		Day:   func() time.Time { return birth.Add(time.Duration(w.counted.Load() + w.wrong.Load())) },
		Count: func() time.Duration { return time.Hour + time.Duration(w.counted.Load()) },
		Boot:  boot,
	}
}

func (w *watch) pass(d time.Duration) { w.counted.Add(int64(d)) }

// since returns the shard's time since birth, according to its log.
func since(t *testing.T, m *member) time.Duration {
	t.Helper()
	if a := submit(m, 1, "x"); a.err != nil {
		t.Fatal(a.err)
	}
	var ms int64
	m.Shard(1).View(func(mm machine.Machine, _ machine.Reader) { ms = mm.Time() })
	return time.UnixMilli(ms).Sub(birth)
}

// wrong lists errors of the time of day that have happened in practice, and similar ones.
var wrong = []time.Duration{10 * time.Second, -10 * time.Second, time.Hour, -time.Hour, 25 * time.Hour, -25 * time.Hour}

func TestWallClockJumpChangesNothing(t *testing.T) {
	t.Parallel()
	w := &watch{}
	c, m := one(t, func(cfg *Config) { cfg.Clock = w.clock("one") })
	want := time.Duration(0)
	check := func(when string) {
		t.Helper()
		w.pass(3 * time.Second)
		want += 3 * time.Second
		if got := since(t, m); got != want {
			t.Fatalf("%s: the shard's time has advanced by %s, not %s", when, got, want)
		}
	}
	for _, off := range wrong {
		w.wrong.Store(int64(off))
		check(fmt.Sprintf("the clock is off by %s", off))
		eventually(t, "the clock's file to be written", func() bool { return len(m.readClocks()) == 1 })
		c.stop("a")
		w.pass(time.Minute)
		want += time.Minute
		m = c.must(c.restart(m, nil))
		c.leader(1)
		check(fmt.Sprintf("after a restart, still off by %s", off))
		w.wrong.Store(0)
		check("the clock is correct again")
	}
}

// After a restart of the machine, no node knows how long it took. The shard's time continues from where it stopped,
// until another node knows the real time. Then the leases are renewed.
func TestTimeGoesOnFromWhereItStood(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	w := &watch{}
	c, m := one(t, func(cfg *Config) { cfg.Clock = w.clock("first") })
	w.pass(time.Minute)
	if got := since(t, m); got != time.Minute {
		t.Fatalf("the shard's time has advanced by %s, not a minute", got)
	}
	c.stop("a")
	w.pass(time.Hour)
	for _, off := range wrong {
		w.wrong.Store(int64(off))
		m = c.must(c.restart(m, func(cfg *Config) { cfg.Clock = w.clock("second") }))
		c.leader(1)
		if got := since(t, m); got != time.Minute {
			t.Fatalf("after a restart with a clock that is off by %s: the shard's time has advanced by %s, not a minute", off, got)
		}
		if _, sure := m.Shard(1).Time(); sure {
			t.Fatal("the node is sure of a time that it cannot know")
		}
		c.stop("a")
	}
	m = c.must(c.restart(m, func(cfg *Config) { cfg.Clock = w.clock("third") }))
	c.leader(1)
	before := count(m, 1)
	m.Shard(1).LearnTime(birth.Add(time.Minute + time.Hour).UnixMilli())
	if got := since(t, m); got != time.Minute+time.Hour {
		t.Fatalf("the shard's time has advanced by %s, not to the learned time", got)
	}
	if n := count(m, 1) - before; n != 2 {
		t.Errorf("%d sections were applied, want 2: the submitted one and the one that renews leases", n)
	}
	if got := since(t, m); got != time.Minute+time.Hour || count(m, 1)-before != 3 {
		t.Errorf("the shard's time has advanced by %s, %d sections were applied; leases must be renewed only once", got, count(m, 1)-before)
	}
}

// The leaders have different times of day, but the shard's time continues.
func TestClockContinuesAcrossLeaders(t *testing.T) {
	t.Parallel()
	off := map[string]time.Duration{"a": 0, "b": -25 * time.Hour, "c": 25 * time.Hour}
	c := three(t, func(cfg *Config) {
		node := cfg.Node
		cfg.Clock.Day = func() time.Time { return time.Now().Add(off[node]) }
	})
	began := time.Now()
	time0 := func() time.Time {
		c.put(1, "x")
		var ms int64
		c.leader(1).Shard(1).View(func(mm machine.Machine, _ machine.Reader) { ms = mm.Time() })
		return time.UnixMilli(ms)
	}
	start := time0()
	started := time.Now()
	led := map[string]bool{}
	for len(led) < 3 {
		leader := c.leader(1)
		led[leader.cfg.Node] = true
		for id := range off {
			if !led[id] {
				_ = leader.Shard(1).Transfer(t.Context(), id) // the error does not matter, only which node leads afterwards
				break
			}
		}
	}
	lower := time.Since(started)
	if passed, upper := time0().Sub(start), time.Since(began); passed < 0 || passed > upper+time.Second || lower-passed > 2*time.Second {
		t.Errorf("the shard's time has advanced by %s, the real time by %s to %s", passed, lower, upper)
	}
}

// A leader's clock must not lose the time that its entries need to be committed.
func TestLeadersClockLosesNoTime(t *testing.T) {
	w := &watch{}
	c := shardClock{clock: w.clock("")}
	c.lead(true)
	for range 1000 {
		ms, _ := c.stamp()
		w.pass(200 * time.Millisecond) // until it is applied
		c.observe(ms)
	}
	if got := time.UnixMilli(c.now()).Sub(birth); got != 200*time.Second {
		t.Errorf("the shard's time has advanced by %s, not 200 s", got)
	}
}

// A follower uses the fastest entry as its reference. But it must forget that entry after a while, because its own
// counter may be faster than the leader's.
func TestFollowersClockFollowsLeader(t *testing.T) {
	w := &watch{}
	c := shardClock{clock: w.clock("")}
	leader := birth
	for i := range 24 * 60 * 60 { // a day, with an entry each second
		leader = leader.Add(time.Second)
		w.pass(time.Second + 100*time.Microsecond) // one part in 10,000 faster
		delay := time.Duration(1+i%50) * time.Millisecond
		w.pass(delay)
		c.observe(leader.UnixMilli())
		w.pass(-delay)
		if off := time.UnixMilli(c.now()).Sub(leader).Abs(); off > 100*time.Millisecond {
			t.Fatalf("after %d s the follower is off by %s", i, off)
		}
	}
	c.observe(1 << 62) // not a valid time
	if off := time.UnixMilli(c.now()).Sub(leader).Abs(); off > 100*time.Millisecond {
		t.Errorf("after an invalid time, the follower is off by %s", off)
	}
}
