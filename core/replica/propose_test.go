package replica

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// The distance of a quorum decides whether an entry waits for the one in flight.
func TestEntryWaitsForOneInFlightOnlyWhereQuorumIsNear(t *testing.T) {
	synctest.Test(t, testEntryWaits)
}

func testEntryWaits(t *testing.T) {
	for _, c := range []struct {
		name        string
		commit      time.Duration
		least, most time.Duration
	}{
		{"within a region", 2 * time.Millisecond, batchDelayFar + time.Millisecond, batchDelayNear},
		{"between regions", 80 * time.Millisecond, 0, batchDelayFar},
	} {
		p := &proposer{}
		for range 20 {
			p.recordCommit(c.commit)
		}
		if p.far() != (c.commit >= farCommit) {
			t.Errorf("%s: far is %t", c.name, p.far())
		}
		p.inFlight, p.lastProposed = 1, time.Now()
		if due := p.due(); due < c.least || due > c.most+time.Millisecond {
			t.Errorf("%s: the next entry is due in %s; want %s to %s", c.name, due, c.least, c.most)
		}
		p.bytes = entryBytes
		if p.due() != 0 {
			t.Errorf("%s: a full entry is not proposed at once", c.name)
		}
	}
}

func TestBusyShardGathersLongerWhileOthersAreBusy(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name         string
		commit       time.Duration
		others       float64
		quiet, paced bool
		want         time.Duration
	}{
		{name: "alone", commit: 4 * ms, want: 2 * ms},
		{name: "beside two others", commit: 4 * ms, others: 2, want: 10 * ms},
		{name: "beside many others", commit: 4 * ms, others: 100, want: 2*ms + contentionMax},
		{name: "paced, alone", commit: 2 * ms, paced: true, want: paceEvery - 2*ms},
		{name: "paced, beside two others", commit: 4 * ms, others: 2, paced: true, want: 10 * ms},
		{name: "between regions", commit: 80 * ms, others: 20, want: gatherMax},
		{name: "a quiet shard beside busy ones", commit: 4 * ms, others: 2, quiet: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &proposer{othersInFlight: c.others, busy: !c.quiet, avgCommit: c.commit, lastProposed: time.Now().Add(-c.commit)}
			p.recordCommit(c.commit)
			if c.paced {
				p.pacer.overlap()
			}
			if due := p.due(); due != c.want {
				t.Errorf("%s: the next entry is due in %s; want %s", c.name, due, c.want)
			}
		})
	}
}

func TestContentionExpiresWhenIdle(t *testing.T) {
	for backoff, want := range map[time.Duration]float64{gatherMax + contentionMax: 7, time.Second: 0} {
		p := &proposer{othersInFlight: 8, lastOutcome: time.Now()}
		p.countOthers(0, p.lastOutcome.Add(backoff))
		if p.othersInFlight != want {
			t.Errorf("after a pause of %s, it counts %g entries of others; want %g", backoff, p.othersInFlight, want)
		}
	}
}

// Batches that wait for the entry in flight must be proposed soon after it is answered, even if no more batches
// arrive. They must not wait for the later time at which they would have overtaken it.
func TestResponseBringsNextEntryForward(t *testing.T) {
	synctest.Test(t, testResponseBringsForward)
}

func testResponseBringsForward(t *testing.T) {
	p := newProposer(nil)
	p.mu.Lock() // blocks the timer's function
	defer p.mu.Unlock()
	defer p.timer.Stop()
	p.recordCommit(2 * time.Millisecond)
	p.leading, p.busy, p.inFlight, p.lastProposed = true, true, 1, time.Now()
	p.queue, p.bytes = []commandBatch{{bytes: make([]byte, busyBytes)}}, busyBytes
	p.wakeIfReady()
	if after := p.timerAt.Sub(p.lastProposed); after < batchDelayFar {
		t.Fatalf("while an entry is in flight, the next one is due after %s; want %s or more", after, batchDelayFar)
	}
	p.inFlight, p.lastOutcome = 0, time.Now()
	p.wakeIfReady()
	if after := p.timerAt.Sub(p.lastOutcome); after > gatherMax {
		t.Errorf("after the entry in flight has ended, the next one is due in %s; want at most %s", after, gatherMax)
	}
}

// The leader itself tells the followers of an idle shard about a commit. Raft would do that only after an hour here.
// BenchmarkFollowerDelay measures how long it takes.
func TestFollowersAreNotifiedOfACommit(t *testing.T) {
	t.Parallel()
	c := three(t, func(cfg *Config) { cfg.Heartbeat, cfg.hooks.commit = longHeartbeat, time.Hour })
	for i := range 5 {
		c.put(1, fmt.Sprint(i))
		want := c.leader(1).Shard(1).AppliedIndex()
		for _, m := range c.nodes {
			eventually(t, m.cfg.Node+" to apply the entry", func() bool { return m.Shard(1).AppliedIndex() >= want })
		}
	}
}

// BenchmarkFollowerDelay reports how long after the leader a follower of an idle shard applies an entry.
func BenchmarkFollowerDelay(b *testing.B) {
	c := three(b, steadyLeader)
	follower, leader := c.followers(1)[0], c.leader(1)
	type moment struct {
		index uint64
		at    time.Time
	}
	watch := func(m *member) chan moment {
		seen := make(chan moment, 100)
		report := func(_ uint32, index uint64, _ any) { seen <- moment{index, time.Now()} }
		m.applied.Store(&report)
		return seen
	}
	atLeader, atFollower := watch(leader), watch(follower)
	var delays []time.Duration
	for b.Loop() {
		if a := submit(leader, 1, "quiet"); a.err != nil {
			b.Fatal(a.err)
		}
		l, f := <-atLeader, <-atFollower
		for f.index < l.index { // from before the benchmark began to watch
			f = <-atFollower
		}
		delays = append(delays, f.at.Sub(l.at))
	}
	slices.Sort(delays)
	b.ReportMetric(float64(delays[len(delays)/2].Microseconds())/1e3, "p50-ms")
}
