package edgenode

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestResumeAheadOfThisReplicaWaitsForIt(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", texts(3)...)
	e := startEdge(t, core)
	epoch := enter(t, e, "tcp", "first").join("lobby").GetEpoch()
	core.Lag(true)
	core.Append("lobby", "four", "five")
	c := enter(t, e, "ws-json", "moved") // has received message 5 in another region
	joined := c.join("lobby", since(epoch, 5))
	if !joined.GetRecovered() {
		t.Fatalf("got %v, want a recovered join", joined)
	}
	if got := joined.GetHead(); got != 5 {
		t.Fatalf("head: got %v, want 5", got)
	}
	if got := len(joined.GetMessages()); got != 0 {
		t.Fatalf("messages: got %v, want 0", got)
	}
	core.Append("lobby", "six")
	core.Lag(false)
	c.expect("lobby", 6, 6)
}

func TestHistoryLostDuringOutageIsGap(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	c := enter(t, e, "ws-proto", "ann")
	c.join("lobby")
	core.Append("lobby", texts(3)...)
	c.expect("lobby", 1, 3)
	core.Stop()
	core.Append("lobby", texts(97)...)
	core.Trim("lobby", 90)
	serveCore(t, core)
	g := c.wait("gap", func(f *wire.ServerFrame) bool { return f.GetGap() != nil }).GetGap()
	if got := g.GetFirst(); got != 4 {
		t.Errorf("start of the gap: got %v, want 4", got)
	}
	if got := g.GetLast(); got != 89 {
		t.Errorf("end of the gap: got %v, want 89", got)
	}
	if got, want := g.GetReason(), "trimmed"; got != want {
		t.Errorf("reason: got %q, want %q", got, want)
	}
	await.True(t, "the remaining messages arrive", func() bool { seqs, _, _ := c.log("lobby"); return seqs[len(seqs)-1] == 100 })
	if seqs, _, _ := c.log("lobby"); len(seqs) != 3+11 || seqs[3] != 90 {
		t.Errorf("got %v", seqs)
	}
}

func TestEmptyRoomIsLetGoAfterItsLinger(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.Tails.Linger = time.Millisecond })
	c := enter(t, e, "tcp", "ann")
	c.join("lobby")
	_ = c.conn.Close()
	promptly(t, "room is dropped", func() bool { return e.hub.Room("lobby") == nil })
	core.Append("lobby", "unheard")
	d := enter(t, e, "tcp", "ben")
	if j := d.join("lobby", func(j *wire.Join) { j.Recent = 5 }); len(j.GetMessages()) != 1 {
		t.Errorf("joined %v", j)
	}
}

func TestJoinWithoutCoreIsRefusedForNow(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.Tails.JoinTimeout = 50 * time.Millisecond })
	c := enter(t, e, "ws-json", "ann")
	core.Stop()
	promptly(t, "the edge is not ready", func() bool { return e.Ready() != nil })
	f := c.call(joining("lobby"))
	refused(t, f, protocol.Unavailable)
	if !f.GetError().GetTemporary() || f.GetError().GetRetryAfterMs() == 0 {
		t.Errorf("refused with %v", f)
	}
	serveCore(t, core)
	await.True(t, "the edge is ready again", func() bool { return e.Ready() == nil })
	await.True(t, "a join is answered within its 50 ms", func() bool { return c.call(joining("lobby")).GetJoined() != nil })
}

func TestHistoryAndMembersPages(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", texts(30)...)
	e := startEdge(t, core, func(c *Config) { c.Limits.ReadRate, c.Limits.ReadBurst = 1, 4 })
	c := enter(t, e, "ws-json", "ann")
	epoch := c.join("lobby").GetEpoch()
	history := func(h *wire.History) *wire.ServerFrame {
		h.Room = "lobby"
		return c.call(&wire.ClientFrame{Command: &wire.ClientFrame_History{History: h}})
	}
	began := time.Now()
	m := history(&wire.History{From: 11, Limit: 5, Epoch: epoch}).GetMessages()
	if got := len(m.GetMessages()); got != 5 {
		t.Fatalf("messages: got %v, want 5", got)
	}
	if got := m.GetMessages()[0].GetSeq(); got != 11 {
		t.Fatalf("first seq: got %v, want 11", got)
	}
	if !m.GetMore() {
		t.Fatalf("got %v, want more to follow", m)
	}
	if got := m.GetHead(); got != 30 {
		t.Fatalf("head: got %v, want 30", got)
	}
	refused(t, history(&wire.History{From: 1, Epoch: "zz"}), protocol.EpochChanged)
	core.Trim("lobby", 20)
	f := history(&wire.History{From: 1})
	refused(t, f, protocol.Trimmed)
	if f.GetError().GetFirst() != 20 || f.GetError().GetHead() != 30 {
		t.Errorf("trimmed: %v", f)
	}
	await.True(t, "core has the member", func() bool { n, _ := core.Members("lobby"); return n == 1 })
	members := c.call(listing("lobby")).GetMembers()
	if got := members.GetTotal(); got != 1 {
		t.Fatalf("total: got %v, want 1", got)
	}
	if got, want := members.GetMembers()[0].GetUser(), "ann"; got != want {
		t.Fatalf("user: got %q, want %q", got, want)
	}
	if got, want := members.GetMembers()[0].GetName(), "ann"; got != want {
		t.Fatalf("name: got %q, want %q", got, want)
	}
	refused(t, overRate(began, func(int) *wire.ServerFrame { return history(&wire.History{From: 20}) }), protocol.RateLimited)
}
