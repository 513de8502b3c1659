package rig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/checked"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/history"
)

// LoadOptions configure StartLoad.
type LoadOptions struct {
	Rooms    int
	PerRoom  int           // members of each room
	Interval time.Duration // mean time between two messages of a member
	Seed     uint64        // seeds the random times between messages
	Prefix   string        // is put before room and user names
	Padding  string        // see checked.Options
	// CatchUpTimeout is how long members may take to read the rest of the log; 0: Timeout.
	CatchUpTimeout time.Duration

	Configure  func(*client.Config) // changes the configuration of each client; may be nil
	OnPresence func(client.Presence)
}

// A Load is a group of SDK clients that publish at random times, without waiting for
// acknowledgements. Member i is in room i modulo the number of rooms.
type Load struct {
	*checked.Group
	Cluster *Cluster
	Options LoadOptions
	Rooms   []string
	Behind  []string // readers that did not reach the end of the log

	stop       context.CancelFunc // stops the publishers
	publishers sync.WaitGroup
	refusals   sync.Map // its keys are the texts of errors
}

// StartLoad connects the members, spread over all endpoints, and lets them publish.
func StartLoad(t T, c *Cluster, o LoadOptions) *Load {
	t.Helper()
	l := &Load{Group: checked.NewGroup(checked.Options{Retry: true, Padding: o.Padding}), Cluster: c, Options: o}
	t.Cleanup(l.Close)

	for i := range o.Rooms {
		l.Rooms = append(l.Rooms, fmt.Sprintf("%sroom-%d", o.Prefix, i))
	}
	var members []checked.MemberConfig
	for i := range o.Rooms * o.PerRoom {
		members = append(members, l.memberConfig(fmt.Sprintf("%suser-%d", o.Prefix, i), l.Rooms[i%o.Rooms], i))
	}

	l.join(t, members...)
	l.Resume(t)
	return l
}

// AddMember adds a member that tries Cluster.Endpoints[endpoint] first. The member does not publish by itself
// until the next Resume.
func (l *Load) AddMember(t T, name, room string, endpoint int) *checked.Member {
	t.Helper()
	l.join(t, l.memberConfig(name, room, endpoint))
	return l.Members[len(l.Members)-1]
}

func (l *Load) join(t T, members ...checked.MemberConfig) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	must(t, l.Join(ctx, members...))
}

func (l *Load) memberConfig(name, room string, endpoint int) checked.MemberConfig {
	cfg := l.Cluster.clientConfig(name, rotate(l.Cluster.Endpoints, endpoint))
	cfg.PublishTimeout = protocol.MaxPublishTimeout
	if l.Options.Configure != nil {
		l.Options.Configure(&cfg)
	}
	return checked.MemberConfig{
		Name: name, Room: room, Client: cfg, OnPresence: l.Options.OnPresence,
		OnResult: func(r checked.Result) {
			if r.Refused() {
				l.refusals.Store(r.Err.Error(), true)
			}
		},
	}
}

// Resume lets the members of a paused load publish, until Pause or the end of t.
func (l *Load) Resume(t T) {
	ctx, stop := context.WithCancel(t.Context())
	l.stop = stop
	t.Cleanup(l.stopPublishers)

	for i, m := range l.Members {
		source := rand.New(rand.NewPCG(l.Options.Seed, uint64(i)))
		l.publishers.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-time.After(time.Duration(source.ExpFloat64() * float64(l.Options.Interval))):
					m.Publish(ctx)
				}
			}
		})
	}
}

func (l *Load) stopPublishers() {
	l.stop()
	l.publishers.Wait()
}

// Pause stops publishing, and waits until every publish has a result.
func (l *Load) Pause(t T) {
	t.Helper()
	l.stopPublishers()
	ctx, cancel := context.WithTimeout(t.Context(), 2*protocol.MaxPublishTimeout+Timeout)
	defer cancel()
	if !l.Wait(ctx) {
		t.Fatalf("publishes have no result long after their timeout")
	}
}

// Progress waits until n more messages are acknowledged, and returns how long that took.
func (l *Load) Progress(t T, n int64) time.Duration {
	t.Helper()
	start := time.Now()
	ackedBefore := l.Acked.Load()
	for l.Acked.Load() < ackedBefore+n {
		if time.Since(start) > Timeout {
			for _, p := range l.Cluster.All() {
				t.Logf("%s: metrics and goroutines are in %s", p.Name, p.Dump(t.Context()))
			}
			t.Fatalf("only %d of %d messages were acknowledged within %s", l.Acked.Load()-ackedBefore, n, Timeout)
		}
		time.Sleep(20 * time.Millisecond)
	}
	return time.Since(start)
}

// Refusals returns the distinct errors with which publishes were refused.
func (l *Load) Refusals() (texts []string) {
	for text := range l.refusals.Range {
		texts = append(texts, text.(string))
	}
	return texts
}

// Finish completes the history and checks it.
func (l *Load) Finish(t T) *history.Report {
	t.Helper()
	return l.Check(t, l.Complete(t))
}

// Complete stops publishing, lets the members catch up, reads the logs, and returns the history.
func (l *Load) Complete(t T) []history.Event {
	t.Helper()
	l.Pause(t)

	ctx, cancel := context.WithTimeout(t.Context(), 2*Timeout)
	defer cancel()
	heads, err := l.PublishLast(ctx)
	must(t, err)

	for _, m := range l.CatchUp(ctx, heads, cmp.Or(l.Options.CatchUpTimeout, Timeout)) {
		l.Behind = append(l.Behind, fmt.Sprintf("%s (at %d of %d, %+v)", m.Name, m.Joined.Position().Seq, heads[m.Room], m.Client.State()))
	}
	must(t, errors.Join(l.ReadLogs(ctx, heads)...))
	return l.History.Events()
}

// Check fails t if a reader is behind, or if the events violate a guarantee. In the second case it
// saves them in a file.
func (l *Load) Check(t T, events []history.Event) *history.Report {
	t.Helper()
	report := history.Check(events)
	t.Logf("%d messages sent, %d acknowledged, %d events; %s", l.Sent.Load(), l.Acked.Load(), len(events), report)

	if len(l.Behind) > 0 {
		t.Errorf("these readers did not reach the end of the log: %v", l.Behind)
	}
	if !report.OK() {
		t.Errorf("promises were broken:\n%s", report)
		KeepHistory(t, events)
	}
	return report
}

// KeepHistory saves events in a file that outlives the test, and logs its path.
func KeepHistory(t T, events []history.Event) {
	t.Helper()
	path := keptPath("history", "jsonl")
	if err := checked.Save(path, events); err != nil {
		t.Logf("save the history: %v", err)
		return
	}
	t.Logf("the history is in %s", path)
}
