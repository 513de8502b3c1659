package core_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// hardware has the errors of a node's clocks.
type hardware struct {
	off  atomic.Int64 // error of the wall clock, in nanoseconds
	fast atomic.Int64 // nanoseconds by which the counter has been moved forward
}

func (h *hardware) clock(boot string) replica.Clock {
	start := time.Now()
	return replica.Clock{
		Wall:  func() time.Time { return time.Now().Add(time.Duration(h.off.Load() + h.fast.Load())) },
		Count: func() time.Duration { return time.Since(start) + time.Duration(h.fast.Load()) },
		Boot:  boot,
	}
}

// messageTime publishes a message and returns its wall-clock time.
func (e *testEdge) messageTime(room, key string) time.Time {
	e.t.Helper()
	e.publish(room, "ann", key, "what time is it?")
	return time.UnixMilli(e.last().GetTimeMs())
}

// shardTime publishes a message and returns the shard's time from the response.
func (e *testEdge) shardTime(room, key string) time.Time {
	e.t.Helper()
	_ = e.messageTime(room, key)
	e.mu.Lock()
	defer e.mu.Unlock()
	return time.UnixMilli(e.time)
}

func near(a, b time.Time) bool { return a.Sub(b).Abs() < 20*time.Second } // enough for a busy machine

// A node cannot know how long its machine was down after a restart of the machine. It learns that from the others.
func TestClockIsFetchedAfterRestart(t *testing.T) {
	need.Tier(t, need.Slow)
	c := startCluster(t, 3)
	for _, n := range c.nodes {
		eventually(t, "every node knows the time", func() bool { _, sure := n.ShardTime(1); return sure })
	}
	for i, off := range []time.Duration{25 * time.Hour, -25 * time.Hour} {
		var h hardware
		h.off.Store(int64(off))
		n := c.leads(1)
		c.clock = h.clock([]string{"one", "two"}[i])
		c.restart(n)
		eventually(t, "the node learns the time from the others", func() bool {
			ms, sure := n.ShardTime(1)
			return sure && near(time.UnixMilli(ms), time.Now())
		})
		eventually(t, "the wrong clock is reported", func() bool {
			st, err := c.operator(n).GetNode(t.Context(), &rpc.StatusRequest{})
			return err == nil && (time.Duration(st.GetClockAheadMs())*time.Millisecond-off).Abs() < 20*time.Second
		})
	}
}

// One clock cannot prove how long a machine was off. Edges still get the shard's time, and people the right dates.
func TestSingleNodeLeavesARebootUncounted(t *testing.T) {
	t.Parallel()
	const night = 8 * time.Hour
	c := startCluster(t, 1)
	c.awaitLevel(rpc.Level)
	n := c.nodes[0]

	var h hardware
	h.off.Store(int64(night))
	c.clock = h.clock("morning")
	c.restart(n)
	e := c.attach(n, 8, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")

	if got := e.shardTime(room, "k1"); !near(got, time.Now()) {
		t.Errorf("the shard resumes at %s", got)
	}
	if got := e.messageTime(room, "k2"); !near(got, time.Now().Add(night)) {
		t.Errorf("a new message has the date %s", got)
	}
	if _, sure := n.ShardTime(1); !sure {
		t.Error("the shard serves with a time that it is not sure of")
	}
}

// An edge knows the shard's time before it sends anything, and receives it with every response. Core's wall clock does
// not matter.
func TestEdgesReceiveTheShardsTime(t *testing.T) {
	c := startCluster(t, 1)
	n := c.nodes[0]
	eventually(t, "the node knows the time", func() bool { _, sure := n.ShardTime(1); return sure })
	e := c.attach(n, 7, 1)
	times := map[uint32]time.Time{}
	for _, s := range e.welcome.GetTimes() {
		times[s.GetShard()] = time.UnixMilli(s.GetTimeMs())
	}
	if !near(times[0], time.Now()) || !near(times[1], time.Now()) {
		t.Errorf("the welcome has the times %v", times)
	}
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	before, _ := n.ShardTime(1)
	at := e.shardTime(room, "k1").UnixMilli()
	if after, _ := n.ShardTime(1); at < before || at > after {
		t.Errorf("the answer has the time %d, but the shard's time went from %d to %d", at, before, after)
	}

	eventually(t, "a heartbeat has the times of control and the room shard", func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return len(e.beatTimes) >= 2
	})
}

// A shard that was led by the first release may have followed a clock that was a day ahead. Its time stays ahead for
// ever, but from the new level on, people must see the correct dates.
func TestShardThatIsDayAheadShowsRightDates(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	var h hardware
	h.off.Store(int64(day))
	c := startCluster(t, 0)
	c.clock, c.understands = h.clock("ahead"), 1
	n := c.add()
	e := c.attach(n, 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	h.off.Store(0)
	if got := e.messageTime(room, "k1"); !near(got, time.Now().Add(day)) {
		t.Fatalf("at level 1 a message has the time %s", got)
	}
	c.upgrade(n)
	c.awaitLevel(rpc.Level)
	e = c.attach(n, 8, 1)
	if got := e.messageTime(room, "k2"); !near(got, time.Now()) {
		t.Errorf("at level 2 a message has the time %s", got)
	}
	if ms, _ := n.ShardTime(1); !near(time.UnixMilli(ms), time.Now().Add(day)) {
		t.Errorf("the shard's time went back to %s", time.UnixMilli(ms))
	}
	op := c.operator(n)
	ban := &rpc.Moderate{Room: room, Action: protocol.Ban, User: "eve", DurationMs: uint64(time.Hour.Milliseconds())}
	if res, err := op.ModerateRoom(t.Context(), ban); err != nil || res.GetResult().GetCode() != 0 || !near(time.UnixMilli(res.GetResult().GetTimeMs()), time.Now()) {
		t.Fatalf("ban: %v, %v", res, err)
	}
	mod, err := op.RoomModeration(t.Context(), &rpc.HeadRequest{Room: room})
	if err != nil || len(mod.GetSanctions()) != 1 || !near(time.UnixMilli(mod.GetSanctions()[0].GetUntilMs()), time.Now().Add(time.Hour)) {
		t.Errorf("the moderation has %v, %v", mod, err)
	}
	e.publish(room, "eve", "k3", "may I?")
	if got := e.last(); protocol.Code(got.GetCode()) != protocol.Banned || time.Duration(got.GetRetryAfterMs())*time.Millisecond < 50*time.Minute {
		t.Errorf("the answer to a banned user is %v", got)
	}
	c.setPolicy(&rpc.Policy{Pattern: "*"})
	for shard := range uint32(2) { // includes control's log
		log, err := op.Audit(t.Context(), &rpc.AuditRequest{Shard: shard, Limit: 500})
		if err != nil || len(log.GetRecords()) == 0 {
			t.Fatalf("audit of shard %d: %v, %v", shard, log, err)
		}
		if last := log.GetRecords()[len(log.GetRecords())-1]; !near(time.UnixMilli(last.GetTimeMs()), time.Now()) {
			t.Errorf("shard %d: the audit log has %s at %s", shard, last.GetAction(), time.UnixMilli(last.GetTimeMs()))
		}
	}
}
