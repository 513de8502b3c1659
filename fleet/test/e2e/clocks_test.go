package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A wrongClock describes an incorrect wall clock in some processes.
type wrongClock struct {
	who       string // leader, follower, majority (of the core nodes), edge, federation or predictor
	ahead     time.Duration
	drift     float64 // seconds that it gains in a second
	permanent bool    // it stays wrong, even across restarts; otherwise only for a second
}

func (w wrongClock) String() string {
	switch {
	case w.drift != 0:
		return fmt.Sprintf("%s drifts by %+.0f %%", w.who, 100*w.drift)
	case w.permanent:
		return fmt.Sprintf("%s is %v ahead permanently", w.who, w.ahead)
	}
	return fmt.Sprintf("%s is %v ahead for a moment", w.who, w.ahead)
}

// Wrong clocks break no guarantee: nothing acknowledged is lost, no publish is refused because
// of its time, bans last as long as specified, and no link between two processes ends.
// TestFullClocks runs all cases.
func TestClocks(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, l := startClocks(t, 1)
	linksOutliveClocks(t, c, l)
	for i, w := range []wrongClock{
		{who: "leader", ahead: time.Hour},
		{who: "majority", ahead: 25 * time.Hour, permanent: true},
		{who: "edge", ahead: -10 * time.Second, permanent: true},
		{who: "follower", drift: 0.1},
	} {
		withClock(t, c, l, w, i)
	}
	officeWithClocks(t, c, []wrongClock{{ahead: 25 * time.Hour}, {ahead: -time.Hour, permanent: true}})
	keptPromises(t, l)
}

// Covers every process and every offset, in both directions, briefly and permanently.
func TestFullClocks(t *testing.T) {
	need.Tier(t, need.Full)
	c, l := startClocks(t, rig.EdgeCount)
	tried := 0
	for _, who := range []string{"leader", "follower", "majority", "edge"} {
		t.Run(who, func(t *testing.T) {
			for _, w := range allWrong() {
				w.who = who
				withClock(t, c, l, w, tried)
				tried++
			}
		})
	}
	t.Run("federation", func(t *testing.T) { officeWithClocks(t, c, allWrong()) })
	keptPromises(t, l)
}

// allWrong lists all cases of wrong clocks.
func allWrong() (all []wrongClock) {
	for _, off := range []time.Duration{10 * time.Second, time.Hour, 25 * time.Hour} {
		for _, ahead := range []time.Duration{off, -off} {
			all = append(all, wrongClock{ahead: ahead}, wrongClock{ahead: ahead, permanent: true})
		}
	}
	return append(all, wrongClock{drift: 0.1}, wrongClock{drift: -0.1})
}

// startClocks starts a cluster under load, whose clients use the given number of edges.
func startClocks(t *testing.T, edges int) (*rig.Cluster, *rig.Load) {
	t.Helper()
	needClocks(t)
	c := rig.StartCluster(t, rig.ClusterOptions{AnyWallClock: true})
	c.Endpoints = c.Endpoints[:2*edges]
	l := rig.StartLoad(t, c, rig.LoadOptions{Rooms: 10, PerRoom: 3, Interval: 100 * time.Millisecond, Seed: seed(t)})
	l.Progress(t, 100)
	return c, l
}

// keptPromises ends the load and checks what all clients saw.
func keptPromises(t *testing.T, l *rig.Load) {
	t.Helper()
	l.Finish(t)
	for _, refusal := range l.Refusals() {
		t.Errorf("a publish was refused: %s", refusal)
	}
}

// withClock gives processes a wrong clock while two users are banned for a while, one before
// the change and one after it. The clocks are correct again when it returns.
func withClock(t *testing.T, c *rig.Cluster, l *rig.Load, w wrongClock, n int) {
	t.Helper()
	began := time.Now()
	const room = "clocks"
	leader := c.LeaderOf(t, room)
	var whose []*rig.Process
	switch w.who {
	case "leader":
		whose = c.Cores[leader : leader+1]
	case "follower":
		whose = []*rig.Process{c.Cores[(leader+1)%rig.CoreCount]}
	case "majority":
		whose = []*rig.Process{c.Cores[leader], c.Cores[(leader+1)%rig.CoreCount]}
	case "edge":
		whose = c.Edges[:1]
	}
	set := func(ahead time.Duration) {
		t.Helper()
		for _, p := range whose {
			mustSetClock(t, p, ahead)
		}
	}
	before := banUser(t, c, room, fmt.Sprintf("troll-%d-before", n))
	set(w.ahead)
	after := banUser(t, c, room, fmt.Sprintf("troll-%d-after", n))
	switch {
	case w.drift != 0:
		from := time.Now()
		for time.Since(from) < 2*banTime {
			set(time.Duration(w.drift * float64(time.Since(from))))
			time.Sleep(50 * time.Millisecond) // real processes, real time
		}
	case w.permanent:
		for _, p := range whose {
			l.Progress(t, 20)
			p.Kill()
			p.Start(t)
			if err := setClock(p, w.ahead); err != nil {
				t.Fatal(err)
			}
			rig.WaitReady(t, p)
			mustSetClock(t, p, w.ahead)
		}
	default:
		time.Sleep(time.Second) // how long it is wrong
		set(0)
	}
	before.ends(t, w)
	after.ends(t, w)
	set(0)
	l.Progress(t, 50)
	t.Logf("%s: %v", w, time.Since(began).Round(time.Millisecond))
}

// mustSetClock sets a process's clock, and makes sure that the process uses it.
func mustSetClock(t *testing.T, p *rig.Process, ahead time.Duration) {
	t.Helper()
	if err := setClock(p, ahead); err != nil {
		t.Fatal(err)
	}
	a, err := rig.Send(t.Context(), http.MethodGet, "http://"+p.Ops+"/healthz", "")
	if err != nil {
		t.Fatal(err)
	}
	day, err := http.ParseTime(a.Header.Get("Date"))
	if off := time.Until(day) - ahead; err != nil || off.Abs() > 5*time.Second {
		t.Fatalf("%s says it is %v (%v), and should be %v ahead", p.Name, day, err, ahead)
	}
}

const banTime = 2 * time.Second

// A ban is a temporary ban. Its user keeps trying to publish.
type ban struct {
	user     string
	from, to time.Time      // when it began, at the earliest and at the latest
	accepted chan time.Time // when something was published again; closed when the user stops trying
}

func banUser(t *testing.T, c *rig.Cluster, room, user string) *ban {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	t.Cleanup(cancel)
	v := connect(t, c.Endpoints[0], user, c.Token)
	b := &ban{user: user, from: time.Now(), accepted: make(chan time.Time, 1)}
	rig.Eventually(t, ctx, "ban "+user, func() error {
		b.from = time.Now()
		return c.Call(ctx, func(ctx context.Context, op rpc.OperatorClient) error {
			res, err := op.ModerateRoom(ctx, &rpc.Moderate{Room: room, Action: "ban", User: user, DurationMs: uint64(banTime.Milliseconds())})
			if code := protocol.Code(res.GetResult().GetCode()); err == nil && code != protocol.OK {
				err = errors.New(code.Name())
			}
			return err
		})
	})
	b.to = time.Now()
	go func() {
		defer v.leave()
		defer close(b.accepted)
		for ctx.Err() == nil {
			if _, err := v.conn.Publish(ctx, room, client.Message{Text: "let me in"}); err == nil {
				b.accepted <- time.Now()
				return
			}
			time.Sleep(20 * time.Millisecond) // real processes, real time
		}
	}()
	return b
}

// ends waits for a ban to end. It must not end early, or be delayed by a clock's offset.
func (b *ban) ends(t *testing.T, w wrongClock) {
	t.Helper()

	// Judge by when the publish was accepted. The caller may come here much later, after it has restarted processes.
	at, ended := <-b.accepted
	if !ended {
		t.Errorf("%s: the ban of %s for %v has not ended after %v", w, b.user, banTime, time.Since(b.to))
		return
	}
	if lasted := at.Sub(b.from); lasted < banTime {
		t.Errorf("%s: the ban of %s ended after %v, not after %v", w, b.user, lasted, banTime)
	}
	if lasted := at.Sub(b.to); lasted > banTime+rig.Timeout/4 {
		t.Errorf("%s: the ban of %s for %v lasted %v", w, b.user, banTime, lasted)
	}
}

// linksOutliveClocks sets the clocks of all core nodes back for longer than the timeout for
// silent peers. Only the link to an edge that hangs may end.
func linksOutliveClocks(t *testing.T, c *rig.Cluster, l *rig.Load) {
	t.Helper()
	const timeout = 15 * time.Second // core/call: Silence
	attached := func() (n float64) {
		for _, p := range c.Cores {
			n += metric(t, p, "barrage_core_edges")
		}
		return n
	}
	broken := func() (n float64) {
		for _, p := range c.Cores {
			n += metric(t, p, "barrage_core_relay_breaks_total")
		}
		return n + metric(t, c.Edges[0], "barrage_edge_core_reconnects_total")
	}
	before, hangs := broken(), c.Edges[rig.EdgeCount-1]
	if n := attached(); n != rig.EdgeCount {
		t.Fatalf("%v edges are attached, want %d", n, rig.EdgeCount)
	}
	began := time.Now()
	hangs.Signal(syscall.SIGSTOP)
	defer hangs.Signal(syscall.SIGCONT)
	for _, p := range c.Cores {
		mustSetClock(t, p, -time.Hour)
	}
	for attached() == rig.EdgeCount {
		if time.Since(began) > timeout+rig.Timeout { // by the wrong clock it would take an hour
			t.Fatalf("an edge hangs, and is still attached after %v", time.Since(began))
		}
		time.Sleep(100 * time.Millisecond) // real processes, real time
	}
	t.Logf("an edge that hangs was given up after %v", time.Since(began).Round(time.Millisecond))
	time.Sleep(time.Until(began.Add(timeout + 2*time.Second)))
	if n := broken() - before; n != 0 {
		t.Errorf("%v links ended because clocks were set back", n)
	}
	l.Progress(t, 20)
	for _, p := range c.Cores {
		mustSetClock(t, p, 0)
	}
}
