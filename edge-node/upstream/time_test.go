package upstream

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// deadlineOf returns the deadline of the last command in the lane's next proposal.
func deadlineOf(t *testing.T, l *lane, now time.Time) (ms int64, shardTime bool) {
	t.Helper()
	p, _ := l.take(now)
	all := unpack(p)
	var c rpc.Command
	if err := proto.Unmarshal(all[len(all)-1], &c); err != nil {
		t.Fatal(err)
	}
	return c.GetPublish().GetDeadlineMs() + c.GetModerate().GetDeadlineMs(), p.GetShardTime()
}

// Deadlines are sent in the shard's time, whatever this edge's clock shows. When a
// publish is sent again, its deadline is calculated again.
func TestDeadlinesAreByTheShardsTime(t *testing.T) {
	l := opened(t)
	say := func(first uint64, ms int64, now time.Time) {
		t.Helper()
		r := &rpc.ProposalResults{Shard: 1, Generation: l.generation, First: first, TimeMs: ms, Results: []*rpc.Result{{}}}
		l.results(r, now)
	}
	publish := func(now time.Time) {
		t.Helper()
		p := Publish{Room: "r", Owner: named("p"), Deadline: now.Add(5 * time.Second)}
		if err := l.push(&op{kind: opPublish, room: "r", data: encodePublish(&p, 0, &Message{User: "ann", Key: []byte("k")}), publish: p}); err != nil {
			t.Fatal(err)
		}
	}
	want := func(when string, now time.Time, ms int64, known bool) {
		t.Helper()
		if got, byShard := deadlineOf(t, l, now); got != ms || byShard != known {
			t.Errorf("%s: deadline %d, by the shard's time: %t; want %d, %t", when, got, byShard, ms, known)
		}
	}
	publish(t0)
	want("before the first answer", t0, t0.UnixMilli()+5000, false)

	const shard = 1_000_000_000_000 // far from t0, so that a mistake is visible
	say(1, shard, t0)               // the lease
	publish(t0.Add(time.Second))
	want("a second later", t0.Add(2*time.Second), shard+6000, true)

	say(2, shard+1990, t0.Add(2*time.Second)) // it took 10 ms longer than the first response
	say(3, shard+3020, t0.Add(3*time.Second)) // and this one 20 ms less
	publish(t0.Add(3 * time.Second))
	want("after a quicker answer", t0.Add(3*time.Second), shard+8020, true)

	l.restart(encodeLease("e", "r", 1000, 0), t0.Add(4*time.Second))
	want("sent again", t0.Add(4*time.Second), shard+8020, true)
	say(1, shard-3_600_000, t0.Add(4*time.Second)) // core was down for an hour, and its time did not advance
	publish(t0.Add(4 * time.Second))
	want("after all core nodes were down", t0.Add(4*time.Second), shard-3_600_000+5000, true)
}

// Older core nodes send the time only in the results of publishes.
func TestClockSyncsFromOldCorePublishes(t *testing.T) {
	var s shardTime
	s.observe(&rpc.ProposalResults{Results: []*rpc.Result{{}, {TimeMs: 7000}, {TimeMs: 2000, Duplicate: true}}}, t0)
	if got := s.at(t0.Add(time.Second), t0); got != 8000 {
		t.Errorf("got %d, want 8000", got)
	}
}

func TestClockSyncsFromWelcome(t *testing.T) {
	var s shardTime
	s.welcome(2, nil)
	s.welcome(2, &link{welcomed: t0, welcome: &rpc.Welcome{Times: []*rpc.ShardTime{{Shard: 1, TimeMs: 1000}, {Shard: 2, TimeMs: 2000}}}})
	if got := s.at(t0, t0); got != 2000 {
		t.Errorf("got %d, want 2000", got)
	}
}

// The clocks of two machines differ by some seconds after a week. If the edge's clock is
// faster, its estimate must not be ahead of the shard's time. Otherwise publishes could
// be stored after their deadline.
func TestFasterClockDoesNotRunAhead(t *testing.T) {
	var s shardTime
	const shard = 1_000_000_000_000
	for second := range int64(7 * 24 * 3600) {
		ms := second * 1000
		now := t0.Add(time.Duration(ms+ms/10_000) * time.Millisecond) // 1 in 10,000 faster
		way := 5 + second*7919%20                                     // how long the response takes
		s.observe(&rpc.ProposalResults{TimeMs: shard + ms - way}, now)
		if ahead := s.at(now, now) - shard - ms; ahead > 0 || ahead < -30 {
			t.Fatalf("after %d s the estimate is %d ms ahead", second, ahead)
		}
	}
}

// After a short outage that core has not counted, deadlines would otherwise be too late by its length.
func TestClockGoesBackOnANewLink(t *testing.T) {
	var s shardTime
	s.observe(&rpc.ProposalResults{TimeMs: 7000}, t0)

	later := t0.Add(maxResponseTime / 2)
	s.welcome(1, &link{welcomed: later})
	s.observe(&rpc.ProposalResults{TimeMs: 7000}, later)

	if got := s.at(later, later); got != 7000 {
		t.Errorf("got %d, want 7000", got)
	}
}

func TestClocksOfShardsAreSeparate(t *testing.T) {
	var clocks shardClocks
	clocks.welcome(&link{welcomed: t0, welcome: &rpc.Welcome{Times: []*rpc.ShardTime{{Shard: 1, TimeMs: 5000}}}})
	clocks.set(2, 9000, t0)

	later := t0.Add(time.Second)
	for shard, want := range map[uint32]int64{1: 6000, 2: 10_000} {
		estimate := clocks.get(shard)
		if got := estimate.at(later, later); got != want {
			t.Errorf("shard %d has the time %d, want %d", shard, got, want)
		}
	}
}
