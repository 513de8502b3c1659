package e2e

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A talker keeps publishing to a room, whether it has joined or not, and records the outcome of
// each message.
type talker struct {
	name string
	stop func() // may be called several times
	all  sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	outcomes map[string]int
	accepted []client.Ack
}

// talkTimeout is short, so that publishes that wait for a leader time out and are sent again
// many times during a failover.
const talkTimeout = 500 * time.Millisecond

func startTalker(t *testing.T, c *rig.Cluster, endpoint, name, room string) *talker {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	in, err := client.Dial(ctx, client.Config{
		Endpoints: []string{endpoint}, PublishTimeout: talkTimeout,
		Token: func(context.Context) (string, error) { return c.Token(name) },
	})
	if err != nil {
		t.Fatal(err)
	}
	stopped := make(chan struct{})
	talk := &talker{name: name + " at " + endpoint, stop: sync.OnceFunc(func() { close(stopped) }), outcomes: map[string]int{}}
	talk.all.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for n := 0; ; n++ {
			select {
			case <-stopped:
				return
			case <-tick.C:
			}
			ack, err := in.Publish(context.Background(), room, client.Message{Text: fmt.Sprintf("%s says %d", name, n)})
			talk.settle(ack, err)
		}
	})
	t.Cleanup(func() {
		talk.end()
		_ = in.Close()
	})
	return talk
}

func (k *talker) end() {
	k.stop()
	k.all.Wait()
}

func (k *talker) settle(ack client.Ack, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var refused *protocol.Error
	switch {
	case err == nil:
		k.accepted = append(k.accepted, ack)
		k.outcomes["accepted"]++
	case errors.Is(err, client.ErrOutcomeUnknown):
		k.outcomes["unknown"]++
	case errors.As(err, &refused):
		k.outcomes[refused.Code.Name()]++
	default:
		k.outcomes[err.Error()]++
	}
}

// more waits until an outcome has occurred n more times.
func (k *talker) more(t *testing.T, outcome string, n int) {
	t.Helper()
	count := func() (int, string) {
		k.mu.Lock()
		defer k.mu.Unlock()
		return k.outcomes[outcome], fmt.Sprint(k.outcomes)
	}
	from, _ := count()
	for deadline := time.Now().Add(rig.Timeout); ; time.Sleep(10 * time.Millisecond) { // real processes, real time
		now, all := count()
		if now >= from+n {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %d more %s, want %d; in all %s", k.name, now-from, outcome, n, all)
		}
	}
}

// A muted user stays muted when the leader of the room's shard is killed. None of the user's
// messages is accepted before, during or after the election, whatever the edge knows about the
// room.
func TestSanctionsOutliveTheLeader(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	const room = "square"
	c := rig.StartCluster(t, rig.ClusterOptions{})
	// Only the first edge has members of the room, and is notified of sanctions. The other asks
	// core about every message.
	friend := enterRoom(t, c, 0, "friend", room)
	villain := enterRoom(t, c, 1, "villain", room)
	var trolls []*talker
	for _, endpoint := range c.Endpoints {
		trolls = append(trolls, startTalker(t, c, endpoint, "troll", room))
	}
	for _, k := range trolls {
		k.more(t, "accepted", 3)
	}
	leader := c.LeaderOf(t, room)
	other := c.CLI(t, (leader+1)%rig.CoreCount)

	wantText(t, other.Run(t, "room", "mute", room, "troll", "--reason", "spam"), "troll can no longer publish in square")
	wantText(t, other.Run(t, "room", "ban", room, "villain", "--for", "1h", "--reason", "enough"), "villain is banned in square until ")
	villain.until(t, "it is banned, and out", func() bool {
		return len(villain.sanctions) == 1 && villain.sanctions[0].Action == protocol.Ban && villain.sanctions[0].Reason == "enough" && codeOf(villain.lost) == protocol.Banned
	})
	for _, k := range trolls {
		k.more(t, protocol.Muted.Name(), 3)
	}
	until := friend.post(t, "the last of before")
	friend.hears(t, until)

	leader = c.LeaderOf(t, room)
	other = c.CLI(t, (leader+1)%rig.CoreCount)
	killed := time.Now()
	c.Cores[leader].Kill()
	// Joining again must also fail while there is no leader.
	checkKeptOut(t, c, "villain", room)
	first := friend.post(t, "the first of after")
	t.Logf("%v after the kill of %s the banned were refused at every edge, and a message accepted", time.Since(killed).Round(time.Millisecond), c.Cores[leader].Name)
	for _, k := range trolls {
		k.more(t, protocol.Muted.Name(), 10)
	}
	checkKeptOut(t, c, "villain", room)
	wantText(t, other.Run(t, "room", "sanctions", room), "troll", "mute", "spam", "villain", "ban", "enough")
	wantText(t, other.Run(t, "room", "audit", "--room", room), "mute", "ban", "troll", "villain")

	friend.hears(t, first)
	for _, m := range friend.got {
		if m.Seq > until && m.Sender != "friend" {
			t.Errorf("%s got through: %+v", m.Sender, m)
		}
	}
	for _, k := range trolls {
		k.mu.Lock()
		for _, ack := range k.accepted {
			if ack.Seq > until {
				t.Errorf("%s: %d was accepted", k.name, ack.Seq)
			}
		}
		t.Logf("%s: %v", k.name, k.outcomes)
		k.mu.Unlock()
	}

	wantText(t, other.Run(t, "room", "unmute", room, "troll"), "troll is not muted in square")
	wantText(t, other.Run(t, "room", "unban", room, "villain"), "villain is not banned")
	for _, k := range trolls {
		k.more(t, "accepted", 3)
		k.end()
	}
	for _, endpoint := range c.Endpoints {
		v := connect(t, endpoint, "villain", c.Token)
		await.Success(t, "the edge knows that the ban is lifted", func() error { return v.join(t.Context(), room, client.JoinOptions{}) })
		v.post(t, "I have changed")
	}
	checkSlowMode(t, c, other, friend, room)
}

// enterRoom connects to an endpoint and joins a room.
func enterRoom(t *testing.T, c *rig.Cluster, endpoint int, name, room string) *viewer {
	t.Helper()
	v := connect(t, c.Endpoints[endpoint], name, c.Token)
	if err := v.join(t.Context(), room, client.JoinOptions{}); err != nil {
		t.Fatal(err)
	}
	return v
}

// checkKeptOut tries to join, read and publish at every endpoint. Each attempt must be refused as
// banned, however long the election takes.
func checkKeptOut(t *testing.T, c *rig.Cluster, name, room string) {
	t.Helper()
	for _, endpoint := range c.Endpoints {
		v := connect(t, endpoint, name, c.Token)
		ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
		_, read := v.conn.History(ctx, room, client.HistoryOptions{})
		_, publishErr := v.conn.Publish(ctx, room, client.Message{Text: "let me in"})
		cancel()
		for what, err := range map[string]error{"join": v.join(t.Context(), room, client.JoinOptions{}), "history": read, "publish": publishErr} {
			if codeOf(err) != protocol.Banned {
				t.Errorf("%s of the banned %s at %s: %v", what, name, endpoint, err)
			}
		}
		v.leave()
	}
}

// checkSlowMode sets a slow mode, checks that it applies on both edges, and ends it.
func checkSlowMode(t *testing.T, c *rig.Cluster, o rig.CLI, friend *viewer, room string) {
	t.Helper()
	const delay = 700 * time.Millisecond
	inRoom, outside := friend, connect(t, c.Endpoints[2], "guest", c.Token)
	wantText(t, o.Run(t, "room", "slow", room, delay.String()), "a slow mode of 700ms")
	inRoom.until(t, "slow mode", func() bool { return inRoom.slow == delay })
	for _, v := range []*viewer{inRoom, outside} {
		var times []time.Time
		for n := range 4 {
			ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
			ack, err := v.conn.Publish(ctx, room, client.Message{Text: fmt.Sprint("slowly ", n)})
			cancel()
			if err != nil {
				t.Fatalf("%s in slow mode: %v", v.name, err)
			}
			times = append(times, ack.Time)
		}
		// An edge without members in the room learns of the slow mode from the first message.
		if took := times[3].Sub(times[1]); took < 2*delay-50*time.Millisecond {
			t.Errorf("%s said three messages within %v, one is allowed in %v", v.name, took, delay)
		}
	}
	o.Run(t, "room", "slow", room, "off")
	inRoom.until(t, "no slow mode", func() bool { return inRoom.slow == 0 })
	began := inRoom.post(t, "fast")
	for range 5 {
		inRoom.post(t, "fast")
	}
	inRoom.hears(t, began+5)
	// A busy machine may delay some of the six messages. A slow mode would delay each of them.
	six, shortest := inRoom.got[len(inRoom.got)-6:], rig.Timeout
	for i := 1; i < len(six); i++ {
		shortest = min(shortest, six[i].Time.Sub(six[i-1].Time))
	}
	if shortest > delay*4/5 {
		t.Errorf("six messages were at least %v apart without slow mode", shortest)
	}
}
