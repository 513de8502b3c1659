package edgenode

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestMain(m *testing.M) {
	if what := os.Getenv(audienceEnv); what != "" {
		if err := beAudience(what); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1) //nolint:forbidigo // TestMain ends the process
		}
		return
	}
	goleak.VerifyTestMain(m)
}

func TestMessagesReachMembersOfEveryFormat(t *testing.T) {
	e := startEdge(t, startCore(t))
	var members []*peer
	for format := range formats {
		c := enter(t, e, format, "member-"+format)
		c.join("lobby")
		members = append(members, c)
	}
	for i := range 5 {
		f := members[i%len(members)].call(publish("lobby", fmt.Sprint("k", i), fmt.Sprint("hello ", i)))
		p := f.GetPublished()
		if got, want := p.GetSeq(), uint64(i+1); got != want {
			t.Fatalf("seq: got %v, want %v", got, want)
		}
		if got, want := p.GetSurvive(), "zone"; got != want {
			t.Fatalf("survive: got %q, want %q", got, want)
		}
		if p.GetEpoch() == "" {
			t.Fatalf("got %v, want an epoch", f)
		}
	}
	for _, c := range members {
		c.expect("lobby", 1, 5)
		if _, texts, _ := c.log("lobby"); texts[4] != "hello 4" {
			t.Errorf("got %q", texts)
		}
	}
}

func TestRetryUnderItsKeyIsTheSameMessage(t *testing.T) {
	core := startCore(t)
	c := enter(t, startEdge(t, core), "tcp", "ann")
	first := c.call(publish("lobby", "k", "once")).GetPublished()
	again := c.call(publish("lobby", "k", "once")).GetPublished()
	if got, want := again.GetSeq(), first.GetSeq(); got != want {
		t.Fatalf("seq of the retry: got %v, want %v", got, want)
	}
	if !again.GetDuplicate() {
		t.Fatalf("got %v, want a duplicate", again)
	}
	if got := len(core.Texts("lobby")); got != 1 {
		t.Fatalf("stored messages: got %v, want 1", got)
	}
}

func TestResumeFromTheTailDoesNotQueryCore(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	stays := enter(t, e, "tcp", "stays")
	epoch := stays.join("lobby").GetEpoch()
	core.Append("lobby", texts(20)...)
	stays.expect("lobby", 1, 20)
	reads, heads := core.Reads()

	c := enter(t, e, "ws-json", "back")
	j := c.join("lobby", since(epoch, 7))
	if !j.GetRecovered() {
		t.Fatalf("got %v, want a recovered join", j)
	}
	if got := j.GetGap(); got != nil {
		t.Fatalf("gap: got %v, want nil", got)
	}
	if got := j.GetHead(); got != 20 {
		t.Fatalf("head: got %v, want 20", got)
	}
	c.expect("lobby", 8, 20)
	if r, h := core.Reads(); r != reads || h != heads {
		t.Errorf("%d pages and %d heads were requested from core, want 0", r-reads, h-heads)
	}
}

func TestResumeOlderThanTheTailReadsHistory(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", texts(3000)...)
	e := startEdge(t, core)
	epoch := enter(t, e, "tcp", "first").join("lobby").GetEpoch()
	c := enter(t, e, "ws-proto", "back")
	if j := c.join("lobby", since(epoch, 10)); !j.GetRecovered() {
		t.Fatalf("joined %v", j)
	}
	c.expect("lobby", 11, 3000)
	core.Append("lobby", "live")
	c.expect("lobby", 11, 3001)
}

func TestResumeBeyondRetentionNamesTheGap(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", texts(1000)...)
	core.Trim("lobby", 500)
	e := startEdge(t, core)
	epoch := enter(t, e, "tcp", "first").join("lobby").GetEpoch()
	c := enter(t, e, "ws-json", "back")
	j := c.join("lobby", since(epoch, 10))
	if j.GetRecovered() {
		t.Fatalf("got %v, want a join that is not recovered", j)
	}
	if got := j.GetGap().GetFirst(); got != 11 {
		t.Fatalf("start of the gap: got %v, want 11", got)
	}
	if got := j.GetGap().GetLast(); got != 499 {
		t.Fatalf("end of the gap: got %v, want 499", got)
	}
	if got, want := j.GetGap().GetReason(), "trimmed"; got != want {
		t.Fatalf("reason: got %q, want %q", got, want)
	}
	c.expect("lobby", 500, 1000)
}

func TestResumeOfAnotherEpochIsReported(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", "a", "b")
	e := startEdge(t, core)
	c := enter(t, e, "tcp", "back")
	j := c.join("lobby", since("zz", 40), func(j *wire.Join) { j.Recent = 1 })
	if j.GetRecovered() {
		t.Fatalf("got %v, want a join that is not recovered", j)
	}
	if got, want := j.GetGap().GetReason(), "epoch"; got != want {
		t.Fatalf("reason: got %q, want %q", got, want)
	}
	if got := j.GetHead(); got != 2 {
		t.Fatalf("head: got %v, want 2", got)
	}
	if got := len(j.GetMessages()); got != 1 {
		t.Fatalf("messages: got %v, want 1", got)
	}
}

func TestResumeAheadFetchesHead(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", texts(3)...)
	e := startEdge(t, core)
	c := enter(t, e, "tcp", "ahead")
	epoch := c.join("lobby").GetEpoch()
	other := enter(t, e, "tcp", "liar")
	f := other.call(joining("lobby", since(epoch, 99)))
	if err := f.GetError(); protocol.Code(err.GetCode()) != protocol.Future || err.GetHead() != 3 {
		t.Fatalf("join beyond the head: %v", f)
	}
	if _, heads := core.Reads(); heads != 1 {
		t.Errorf("%d heads were requested from core, want 1", heads)
	}
	other.join("lobby") // the failed join has not left a member behind
}

func TestJoinWithRecentMessages(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", texts(50)...)
	c := enter(t, startEdge(t, core), "ws-json", "new")
	if j := c.join("lobby", func(j *wire.Join) { j.Recent = 10 }); len(j.GetMessages()) != 10 || j.GetHead() != 50 {
		t.Fatalf("joined %v", j)
	}
	core.Append("lobby", "next")
	c.expect("lobby", 41, 51)
}

func TestNewEpochUnderMembers(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	c := enter(t, e, "tcp", "ann")
	c.join("lobby")
	core.Append("lobby", "old")
	c.expect("lobby", 1, 1)
	core.Renew("lobby")
	core.Append("lobby", "new")
	c.wait("gap of the epoch", func(f *wire.ServerFrame) bool { return f.GetGap().GetReason() == "epoch" })
	c.wait("message of the new epoch", func(f *wire.ServerFrame) bool {
		return len(f.GetBatch().GetMessages()) == 1 && f.GetBatch().GetMessages()[0].GetText() == "new"
	})
}

// A restore gives a room a new epoch, and fewer messages than the edge has seen.
func TestJoinAfterNewEpochWithShorterHistory(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", texts(4)...)
	e := startEdge(t, core)
	ann := enter(t, e, "tcp", "ann")
	ann.join("lobby")
	core.Renew("lobby")
	core.Append("lobby", "restored")
	ann.wait("message of the new epoch", func(f *wire.ServerFrame) bool { return len(f.GetBatch().GetMessages()) == 1 })
	if j := enter(t, e, "tcp", "bob").join("lobby"); j.GetHead() != 1 {
		t.Errorf("joined %v, want head 1", j)
	}
}

func TestSlowReaderIsBroughtOnWithoutGapAndSlowsNobody(t *testing.T) {
	skipIfShort(t, "sends megabytes")
	t.Parallel()
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.Tails.TailBytes, c.WriteStall = 64<<10, time.Minute })
	slow, fast := enter(t, e, "tcp", "slow"), enter(t, e, "ws-proto", "fast")
	slow.join("lobby")
	fast.join("lobby")
	slow.pause()
	long := strings.Repeat("x", 4000)
	head := uint64(0)
	for range 50 { // 10 MB in total, which is more than any socket buffer
		head = core.Append("lobby", slices.Repeat([]string{long}, 50)...)
		fast.expect("lobby", 1, head)
	}
	slow.goOn()
	slow.expect("lobby", 1, head)
	if r, _ := core.Reads(); r == 0 {
		t.Error("the slow reader never fell behind the tail")
	}
}

func TestStuckReaderIsClosed(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.WriteStall = 200 * time.Millisecond })
	stuck := enter(t, e, "tcp", "stuck")
	stuck.join("lobby")
	stuck.pause()
	long := strings.Repeat("x", 4000)
	promptly(t, "the stuck reader is disconnected", func() bool {
		core.Append("lobby", slices.Repeat([]string{long}, 200)...)
		return e.Sessions() == 0
	})
	stuck.goOn()
}

func TestTooFarBehindIsAGap(t *testing.T) {
	core := startCore(t)
	core.Append("lobby", texts(2000)...)
	e := startEdge(t, core, func(c *Config) { c.Tails.Behind = 500 })
	epoch := enter(t, e, "tcp", "first").join("lobby").GetEpoch()
	c := enter(t, e, "tcp", "back")
	j := c.join("lobby", since(epoch, 10))
	if j.GetRecovered() {
		t.Fatalf("got %v, want a join that is not recovered", j)
	}
	if got := j.GetGap().GetFirst(); got != 11 {
		t.Fatalf("start of the gap: got %v, want 11", got)
	}
	if got := j.GetGap().GetLast(); got != 2000 {
		t.Fatalf("end of the gap: got %v, want 2000", got)
	}
	if got, want := j.GetGap().GetReason(), "slow"; got != want {
		t.Fatalf("reason: got %q, want %q", got, want)
	}
	core.Append("lobby", texts(3)...)
	c.expect("lobby", 2001, 2003)
}

func TestRefusalBlocksLaterPublishes(t *testing.T) {
	core := startCore(t)
	core.Refuse(func(p *rpc.Publish) protocol.Code {
		if p.GetKey() == "k3" {
			return protocol.RateLimited
		}
		return protocol.OK
	})
	c := enter(t, startEdge(t, core), "tcp", "ann")
	numbered := func(n int) *wire.ClientFrame {
		return ordered("lobby", fmt.Sprint("k", n), fmt.Sprint("m", n), uint64(n))
	}
	var ids []uint64
	for n := 1; n <= 6; n++ {
		ids = append(ids, c.send(numbered(n)))
	}
	for i, id := range ids {
		f := c.reply(id)
		if accepted := f.GetPublished() != nil; accepted != (i < 2) {
			t.Errorf("publish %d: %v", i+1, f)
		}
		if err := f.GetError(); err != nil && !err.GetTemporary() {
			t.Errorf("publish %d was refused permanently: %v", i+1, err)
		}
	}
	core.Refuse(nil)
	for n := 3; n <= 6; n++ {
		await.True(t, fmt.Sprint("publish ", n, " is accepted"), func() bool { return c.call(numbered(n)).GetPublished() != nil })
	}
	if got := strings.Join(core.Texts("lobby"), " "); got != "m1 m2 m3 m4 m5 m6" {
		t.Errorf("log: %s", got)
	}
	if f := c.call(numbered(9)); code(f) != protocol.OutOfOrder {
		t.Errorf("publish with a skipped order number: %v", f)
	}
	faults(t, core)
}

func TestRefusalForGoodUsesItsOrderUp(t *testing.T) {
	c := enter(t, startEdge(t, startCore(t)), "tcp", "ann")
	if r := c.call(ordered("lobby", "k1", strings.Repeat("x", 5000), 1)); code(r) != protocol.TooLarge {
		t.Fatalf("got %v", r)
	}
	if r := c.call(ordered("lobby", "k2", "short", 2)); r.GetPublished() == nil {
		t.Fatalf("got %v", r)
	}
}

func TestLaneResetRepeatsInOrderAndLosesNothing(t *testing.T) {
	core := startCore(t)
	c := enter(t, startEdge(t, core), "tcp", "ann")
	c.join("lobby")
	core.Silence(true)
	var ids []uint64
	for n := range 50 {
		ids = append(ids, c.send(publish("lobby", fmt.Sprint("k", n), fmt.Sprint("m", n))))
	}
	await.True(t, "core applies publishes without answering", func() bool { return len(core.Texts("lobby")) > 0 })
	core.Silence(false)
	core.Reset()
	for n := 50; n < 100; n++ {
		ids = append(ids, c.send(publish("lobby", fmt.Sprint("k", n), fmt.Sprint("m", n))))
	}
	for i, id := range ids {
		if p := c.reply(id).GetPublished(); p.GetSeq() != uint64(i+1) {
			t.Fatalf("publish %d got seq %d", i, p.GetSeq())
		}
	}
	c.expect("lobby", 1, 100)
	faults(t, core)
}

func TestLostLeaseRestatesMembers(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	for i := range 3 {
		enter(t, e, "tcp", fmt.Sprint("user-", i)).join("lobby")
	}
	await.True(t, "three members", func() bool { n, _ := core.Members("lobby"); return n == 3 })
	core.ExpireLeases()
	promptly(t, "three members again", func() bool { n, _ := core.Members("lobby"); return n == 3 })
	c := enter(t, e, "tcp", "reader")
	f := c.call(listing("lobby"))
	if m := f.GetMembers(); len(m.GetMembers()) != 3 || m.GetMembers()[0].GetUser() != "user-0" {
		t.Errorf("members %v", f)
	}
	faults(t, core)
}

func TestCoreGoesAndComesBack(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.BufferTimeout = 300 * time.Millisecond })
	c := enter(t, e, "ws-json", "ann")
	epoch := c.join("lobby").GetEpoch()
	c.call(publish("lobby", "k0", "before"))
	c.expect("lobby", 1, 1) // the reply can overtake the feed
	core.Stop()
	promptly(t, "the edge is not ready", func() bool { return e.Ready() != nil })
	promptly(t, "publishes are refused temporarily", func() bool {
		err := c.call(publish("lobby", "k1", "during")).GetError()
		return protocol.Code(err.GetCode()) == protocol.Unavailable && err.GetTemporary() && err.GetRetryAfterMs() > 0
	})
	// Joins are still answered from the tail.
	back := enter(t, e, "tcp", "back")
	if j := back.join("lobby", since(epoch, 0)); len(j.GetMessages()) != 1 {
		t.Fatalf("joined without core: %v", j)
	}
	core.Append("lobby", "meanwhile")
	serveCore(t, core)
	c.expect("lobby", 1, 2)
	await.True(t, "publishes are accepted again", func() bool { return c.call(publish("lobby", "k1", "during")).GetPublished() != nil })
	back.expect("lobby", 1, 3)
	faults(t, core)
}

// When an edge stops cleanly, core removes it immediately instead of waiting until its
// lease expires.
func TestShutdownSendsGoodbye(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	incarnation := e.core.Incarnation()
	await.True(t, "core knows the edge", func() bool { return core.Edge(incarnation) != nil })
	e.Close()
	promptly(t, "core has removed the edge", func() bool { return core.Edge(incarnation) == nil })
}

func TestPresenceIsCoalescedAndPushed(t *testing.T) {
	skipIfShort(t, "waits for timers")
	core := startCore(t)
	e := startEdge(t, core)
	began := time.Now()
	watcher := enter(t, e, "tcp", "watcher")
	watcher.join("lobby")
	for i := range 20 {
		enter(t, e, "tcp", fmt.Sprint("user-", i)).join("lobby")
	}
	watcher.wait("count of 21", func(f *wire.ServerFrame) bool { return f.GetPresence().GetMembers() == 21 })
	// An edge sends one command every 100 ms, so slow joins need more.
	if _, n := core.Members("lobby"); n > max(15, 2+int(time.Since(began)/(100*time.Millisecond))) {
		t.Errorf("%d presence commands for 21 joins in %v", n, time.Since(began))
	}
}

func TestMembersHearOfPolicyChanges(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	for _, format := range []string{"ws-json", "tcp"} {
		c := enter(t, e, format, format)
		c.join("lobby")
		core.Policy(func(p *rpc.Policy) { p.SlowModeMs += 1500 })
		c.wait("slow mode", func(f *wire.ServerFrame) bool { return f.GetRoom().GetSlowModeMs() >= 1500 })
	}
}

func TestLeaveEndsDelivery(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core)
	stays, leaves := enter(t, e, "tcp", "stays"), enter(t, e, "tcp", "leaves")
	stays.join("lobby")
	leaves.join("lobby")
	if f := leaves.call(leaving("lobby")); f.GetLeft() == nil {
		t.Fatalf("leave: %v", f)
	}
	core.Append("lobby", "after")
	stays.expect("lobby", 1, 1)
	leaves.call(ping())
	if seqs, _, _ := leaves.log("lobby"); len(seqs) > 0 {
		t.Errorf("received messages %v after leaving", seqs)
	}
	promptly(t, "core knows that one member has left", func() bool { n, _ := core.Members("lobby"); return n == 1 })
}

func faults(t *testing.T, core *coretest.Core) {
	t.Helper()
	if f := core.Faults(); len(f) > 0 {
		t.Errorf("the edge violated the lane protocol: %v", f)
	}
}

func TestAPINeedsTLSOnPublicAddresses(t *testing.T) {
	for address, good := range map[string]bool{
		"127.0.0.1:0": true, "localhost:8070": true, "10.1.2.3:8070": true, "[fd00::1]:8070": true, "": true,
		":8070": false, "0.0.0.0:8070": false, "203.0.113.7:8070": false, "api.example.com:8070": false, "8070": false,
	} {
		cfg := Default()
		cfg.Listen.API = address
		err := cfg.Validate()
		if good != (err == nil) {
			t.Errorf("listen.api %q: got error %v, want accepted = %t", address, err, good)
		}
		if err != nil && !strings.Contains(err.Error(), "listen.api") {
			t.Errorf("listen.api %q: got %v, want an error that names the setting", address, err)
		}

		cfg.Listen.Cert, cfg.Listen.Key = "tls.crt", "tls.key"
		if err := cfg.Validate(); (err == nil) != (address != "" && address != "8070") {
			t.Errorf("listen.api %q with a certificate: %v", address, err)
		}
	}
}
