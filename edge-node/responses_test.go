package edgenode

import (
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

func within(key string, order uint64, timeout time.Duration) *wire.ClientFrame {
	f := publish("lobby", key, key)
	f.GetPublish().Order, f.GetPublish().TimeoutMs = order, uint32(timeout.Milliseconds())
	return f
}

// Without a leader, the outcome of a publish is unknown. The sender gets a timeout, and
// can retry in order until the outcome is known.
func TestPublishesGetResponsesWithoutALeader(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	core := moderated(t)
	e := startEdge(t, core, func(c *Config) { c.Limits.PublishTimeout = stall })
	ann, mia := enter(t, e, "ws-json", "ann"), enter(t, e, "tcp", "mia")
	if f := ann.call(within("first", 1, time.Minute)); f.GetPublished() == nil {
		t.Fatalf("published: %v", f)
	}
	core.Headless(true)
	began, ran := time.Now(), stopwatch(t)
	second := ann.send(within("second", 2, stall))
	third := ann.send(within("third", 3, time.Minute))
	mute := mia.send(moderate(protocol.Mute, user("eve")))
	refused(t, ann.reply(second), protocol.Timeout)
	refused(t, ann.reply(third), protocol.Timeout) // otherwise it would overtake the second
	refused(t, mia.reply(mute), protocol.Timeout)
	if took := time.Since(began); took < stall || ran() > prompt {
		t.Errorf("answered after %v", took)
	}
	refused(t, ann.call(within("third", 3, time.Minute)), protocol.OutOfOrder)
	core.Headless(false)
	for i, key := range []string{"second", "third"} {
		await.True(t, key+" is published", func() bool {
			return ann.call(within(key, uint64(i+2), time.Minute)).GetPublished() != nil
		})
	}
	if got := core.Texts("lobby"); !slices.Equal(got, []string{"first", "second", "third"}) {
		t.Errorf("the room has %q", got)
	}
	faults(t, core)
}

func TestRetryReturnsOriginalOutcome(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	core := startCore(t)
	ann := enter(t, startEdge(t, core), "tcp", "ann")
	core.Silence(true) // core applies the publish, but does not respond
	refused(t, ann.call(within("k", 1, stall)), protocol.Timeout)
	core.Silence(false)
	core.Reset()
	var published *wire.Published
	await.True(t, "the retry is answered", func() bool {
		published = ann.call(within("k", 1, time.Minute)).GetPublished()
		return published != nil
	})
	if !published.GetDuplicate() || len(core.Texts("lobby")) != 1 {
		t.Errorf("got %v; the room has %q", published, core.Texts("lobby"))
	}
}

// When core sends no history pages, each join that needs one occupies a reader. All joins
// must be refused in time, not one after the other.
func TestJoinsGetResponsesWhenPagesDoNotCome(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	core := startCore(t)
	core.Append("lobby", texts(3000)...)
	e := startEdge(t, core, func(c *Config) { c.Tails.Readers, c.Tails.JoinTimeout = 1, stall })
	epoch := enter(t, e, "tcp", "first").join("lobby").GetEpoch()
	broken := make(chan struct{})
	defer close(broken)
	core.WhileReading(func() { <-broken })
	var all []*peer
	var joins []uint64
	ran := stopwatch(t)
	for range 4 {
		c := enter(t, e, "tcp", "ann")
		all, joins = append(all, c), append(joins, c.send(joining("lobby", since(epoch, 10))))
	}
	for i, c := range all {
		refused(t, c.reply(joins[i]), protocol.Unavailable)
	}
	if took := ran(); took > prompt+stall { // one after the other, they would take 20 s
		t.Errorf("the last join was answered after %v", took)
	}
}
