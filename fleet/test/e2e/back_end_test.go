package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A receiver of webhooks and readers of Server-Sent Events read along, and visitors come and
// go, while processes are killed. What they saw proves C1 to C4 (docs/internals/fault-search.md).
func TestBackEndsMissNothingUnderKills(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	proveBackEnds(t, 1, rig.LoadOptions{Rooms: 4, PerRoom: 2, Interval: 200 * time.Millisecond})
}

func TestFullBackEndsMissNothingUnderKills(t *testing.T) {
	need.Tier(t, need.Full)
	proveBackEnds(t, 3, rig.LoadOptions{Rooms: 12, PerRoom: 3, Interval: 200 * time.Millisecond})
}

// A backEndProof is a cluster under load with all of its observers.
type backEndProof struct {
	*rig.Load
	source     *rand.Rand
	hook       *hookReader // nil: there is none
	sseReaders []*sseReader
	visitors   *visitors
}

func proveBackEnds(t *testing.T, rounds int, o rig.LoadOptions) {
	o.Seed = seed(t)
	// agree reads the members of all rooms again and again, faster than a user may.
	c := rig.StartCluster(t, rig.ClusterOptions{EdgeFlags: []string{"--lease", "5s", "--limits-read-rate", "1000", "--limits-read-burst", "1000"}})
	p := &backEndProof{source: rand.New(rand.NewPCG(o.Seed, 1)), hook: startHookReader(t, c)}
	p.Load = rig.StartLoad(t, c, o)
	for _, m := range p.Members {
		p.History.Add(history.Event{Kind: history.Enter, Client: m.Name, User: m.Name, Room: m.Room})
	}
	for _, room := range p.Rooms {
		for edge := range c.Edges {
			p.sseReaders = append(p.sseReaders, startSSEReader(t, p.Load, room, edge))
		}
	}
	p.visitors = newVisitors(t, p.Load)
	for round := range rounds {
		p.round(t, round)
	}

	p.readToTheEnd(t)
	report := history.Check(p.History.Events())
	t.Log(report)
	if !report.OK() || report.Gaps > 0 || len(p.Behind) > 0 {
		rig.KeepHistory(t, p.History.Events())
		t.Errorf("promises were broken, or there is a gap although the rooms keep everything; behind: %v", p.Behind)
	}
}

// round kills a process of each kind, and then waits until all agree on the members.
func (p *backEndProof) round(t *testing.T, n int) {
	c, edge := p.Cluster, p.source.IntN(rig.EdgeCount)
	// Ghosts are members that never leave: their edge is killed below.
	ghosts := p.visitors.pin(t, edge, fmt.Sprint("ghost-", n))
	p.agree(t, "before the faults")
	rest := p.visitors.roam(t.Context(), p.source.Uint64())
	defer rest()
	for _, office := range p.hook.offices { // one of them delivers
		p.restart(t, office)
	}
	p.restart(t, p.hook.receiver)
	p.restart(t, c.Cores[c.LeaderOf(t, p.Rooms[0])])
	if n%2 == 1 {
		p.restart(t, slices.Concat(c.Cores, p.hook.offices)...)
	}

	// Core is not notified that the ghosts are gone. Their edge stays dead, so its lease has to expire.
	c.Edges[edge].Kill()
	for _, v := range ghosts {
		v.exit()
	}
	if n%3 == 2 {
		p.restart(t, c.Cores[c.LeaderOf(t, p.Rooms[0])])
	}
	rest()
	p.agree(t, "after kill -9 "+c.Edges[edge].Name)
	rig.Launch(t, c.Edges[edge])
	p.agree(t, "after its return")
}

// restart kills processes, starts them again, and waits until events flow.
func (p *backEndProof) restart(t *testing.T, victims ...*rig.Process) {
	t.Helper()
	time.Sleep(between(p.source, 100*time.Millisecond, time.Second)) // when the fault comes
	var names []string
	for _, v := range victims {
		v.Kill()
		names = append(names, v.Name)
	}
	time.Sleep(between(p.source, 500*time.Millisecond, 2*time.Second)) // how long they are down
	for _, v := range victims {
		v.Start(t)
	}
	rig.WaitReady(t, slices.DeleteFunc(victims, func(v *rig.Process) bool { return v.Ops == "" })...)
	p.Progress(t, 20)
	head := p.Members[0].Joined.Position().Seq
	p.within(t, fmt.Sprintf("events flow after kill -9 %v", names), func(context.Context) error {
		return p.hook.reached(t, p.Load, p.Members[0].Room, head)
	})
}

// agree waits until all views of the members are right, and records them.
func (p *backEndProof) agree(t *testing.T, when string) {
	t.Helper()
	p.within(t, "all agree on the members "+when, func(ctx context.Context) error {
		p.hook.read(t, p.Load)
		return p.recordAgreement(ctx)
	})
}

// recordAgreement records the views of the members, if all of them are right.
func (p *backEndProof) recordAgreement(ctx context.Context) error {
	views, err := p.views(ctx)
	if err != nil {
		return err
	}
	var changes []history.Event
	for _, e := range p.History.Events() {
		if slices.Contains([]history.Kind{history.Enter, history.Exit, history.Joined, history.Left, history.Lost}, e.Kind) {
			changes = append(changes, e)
		}
	}
	if report := history.Check(append(changes, views...)); !report.OK() {
		return errors.New(report.String())
	}
	for _, e := range views {
		p.History.Add(e)
	}
	return nil
}

// readToTheEnd ends the load, and gives all readers time to catch up.
func (p *backEndProof) readToTheEnd(t *testing.T) {
	t.Helper()
	logs := logEnds(p.Complete(t))
	p.within(t, "all have read everything", func(context.Context) (err error) {
		for _, w := range p.sseReaders {
			err = errors.Join(err, w.reached(logs[w.room]), p.hook.reached(t, p.Load, w.room, logs[w.room]))
		}
		return err
	})
	for _, w := range p.sseReaders {
		p.History.Add(history.Event{Kind: history.End, Client: w.name, Room: w.room})
	}
	for _, room := range p.Rooms {
		p.History.Add(history.Event{Kind: history.End, Client: hookName, Room: room})
	}
}

// within waits until f succeeds, and logs how long that took.
func (p *backEndProof) within(t *testing.T, what string, f func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*rig.Timeout)
	defer cancel()
	begin := time.Now()
	rig.Eventually(t, ctx, what, func() error {
		attempt, cancel := context.WithTimeout(context.WithoutCancel(ctx), rig.Timeout) // ctx must not cut the last attempt short: its error says what is wrong
		defer cancel()
		return f(attempt)
	})
	t.Logf("%s: %v", what, time.Since(begin).Round(10*time.Millisecond))
}
