package replica

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/machine"
)

// watch is a Clock that a test controls: Wall also depends on wrong, Count only on counted.
type watch struct {
	wrong   atomic.Int64 // error of the wall clock, in nanoseconds
	counted atomic.Int64 // nanoseconds
}

// birth is the time at which the shards of these tests begin.
var birth = time.UnixMilli(1_800_000_000_000)

func (w *watch) clock(boot string) Clock {
	return Clock{
		Wall:  func() time.Time { return birth.Add(time.Duration(w.counted.Load() + w.wrong.Load())) },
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

// wrong lists errors of the wall clock that have happened in practice, and similar ones.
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

// machines gives each node of a cluster a machine that can be rebooted. Time passes only when the test says so.
type machines struct {
	*cluster
	watch watch
	boots int
}

func newMachines(t *testing.T) *machines {
	t.Helper()
	m := &machines{}
	m.cluster = three(t, func(cfg *Config) { cfg.Clock = m.watch.clock("first") })
	m.wantTime(0)
	return m
}

// reboot stops some nodes for an outage. Afterwards, the wall clock of each has the given error.
func (m *machines) reboot(outage time.Duration, clockErrors map[string]time.Duration) {
	m.t.Helper()
	stopped := map[string]*member{}
	for id := range clockErrors {
		stopped[id] = m.nodes[id]
		m.setPartitioned(id, true) // all fail at once
	}
	for id := range stopped {
		m.stop(id)
	}

	m.watch.pass(outage)
	m.boots++
	for id, node := range stopped {
		correct := m.watch.clock("")
		bootedAt := correct.Count()
		clock := Clock{
			Wall:  func() time.Time { return correct.Wall().Add(clockErrors[id]) },
			Count: func() time.Duration { return correct.Count() - bootedAt },
			Boot:  fmt.Sprint(m.boots),
		}
		m.setPartitioned(id, false)
		m.must(m.restart(node, func(cfg *Config) { cfg.Clock = clock }))
	}
}

// wantTime checks the time of a new entry since birth, and waits until all connected replicas have that time.
func (m *machines) wantTime(want time.Duration) {
	m.t.Helper()
	m.put(1, "x")

	var entryTime int64
	m.leader(1).Shard(1).View(func(state machine.Machine, _ machine.Reader) { entryTime = state.Time() })
	if got := time.UnixMilli(entryTime).Sub(birth); (got - want).Abs() > time.Minute {
		m.t.Fatalf("the shard's time has advanced by %s, want %s", got, want)
	}

	for id, node := range m.nodes {
		eventually(m.t, id+" to have the leader's time", func() bool {
			ms, sure := node.Shard(1).Time()
			return m.isPartitioned(id) || sure && time.UnixMilli(ms).Sub(time.UnixMilli(entryTime)).Abs() <= clockTolerance
		})
	}
}

func TestRebootIsCountedOnlyIfClocksAgree(t *testing.T) {
	t.Parallel()
	m := newMachines(t)

	m.reboot(time.Hour, map[string]time.Duration{"a": 0, "b": 0, "c": 0})
	m.wantTime(time.Hour)

	disagreeing := map[string]time.Duration{"a": 0, "b": 25 * time.Hour, "c": 50 * time.Hour}
	m.reboot(2*time.Hour, disagreeing)
	m.wantTime(time.Hour)

	// The clocks agree on the length of this outage. The previous one is never made up for.
	m.reboot(4*time.Hour, disagreeing)
	m.wantTime(5 * time.Hour)
}

func TestVoterThatKeptCountingGivesTheTime(t *testing.T) {
	t.Parallel()
	m := newMachines(t)

	m.stop("a")
	m.wantTime(0)

	m.reboot(time.Hour, map[string]time.Duration{"b": 25 * time.Hour})
	m.wantTime(time.Hour)
}

func TestReturningNodeDoesNotBringAnOutageBack(t *testing.T) {
	t.Parallel()
	m := newMachines(t)

	m.setPartitioned("c", true)
	m.reboot(time.Hour, map[string]time.Duration{"a": 0, "b": 25 * time.Hour})
	m.wantTime(0)

	m.setPartitioned("c", false)
	eventually(t, "c to lead", func() bool {
		leader := m.leader(1)
		return leader.cfg.Node == "c" || leader.Shard(1).Transfer(t.Context(), "c") == nil
	})
	m.wantTime(0)
}

// A replica can be elected with entries that it has not applied, and without having heard a heartbeat of their term.
func TestClockFollowsEntriesOnArrival(t *testing.T) {
	w := &watch{}
	s := &Shard{codec: Codec{Time: tallyTime}}
	s.clock.clock = w.clock("")
	s.clock.synchronize(5, birth.Add(time.Hour).UnixMilli())

	s.updateClockFromEntries([]*raft.Log{
		{Term: 6, Type: raft.LogCommand, Data: tallyFrame(nil, birth.UnixMilli(), nil)},
		{Term: 6, Type: raft.LogBarrier},
	})

	if ms, _ := s.Time(); ms != birth.UnixMilli() {
		t.Errorf("the replica is %s ahead of the new term", time.UnixMilli(ms).Sub(birth))
	}
}

func TestSavedClockOfAnOlderTermIsIgnored(t *testing.T) {
	w := &watch{}
	counting := shardClock{clock: w.clock("")}
	counting.lead(5, birth.Add(time.Hour).UnixMilli())
	saved, _ := counting.save()

	for savedTerm, want := range map[uint64]time.Duration{0: time.Hour, 5: 0, 6: time.Hour} { // 0.4.0 has saved no term
		restarted := shardClock{clock: w.clock("")}
		restarted.observe(6, birth.UnixMilli())
		saved.term = savedTerm
		restarted.resume(saved)

		if got := time.UnixMilli(restarted.now()).Sub(birth); got != want {
			t.Errorf("saved in term %d: the clock has advanced by %s, want %s", savedTerm, got, want)
		}
	}
}

// The leaders have different wall clocks, but the shard's time continues.
func TestClockContinuesAcrossLeaders(t *testing.T) {
	t.Parallel()
	off := map[string]time.Duration{"a": 0, "b": -25 * time.Hour, "c": 25 * time.Hour}
	c := three(t, func(cfg *Config) {
		node := cfg.Node
		cfg.Clock.Wall = func() time.Time { return time.Now().Add(off[node]) }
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
	c.lead(1, birth.UnixMilli())
	for range 1000 {
		ms := c.now()
		w.pass(200 * time.Millisecond) // until it is applied
		c.observe(1, ms)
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
		c.observe(1, leader.UnixMilli())
		w.pass(-delay)
		if off := time.UnixMilli(c.now()).Sub(leader).Abs(); off > 100*time.Millisecond {
			t.Fatalf("after %d s the follower is off by %s", i, off)
		}
	}
	c.observe(1, 1<<62) // not a valid time
	if off := time.UnixMilli(c.now()).Sub(leader).Abs(); off > 100*time.Millisecond {
		t.Errorf("after an invalid time, the follower is off by %s", off)
	}
}
