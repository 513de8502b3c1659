package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/ops/need"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Shards are split, and rooms move to a new placement on other nodes and back, under load and while leaders are killed.
// The webhook's receiver is dead during the first splits. Clients and back ends may notice only pauses.
func TestLongGrowthUnderKills(t *testing.T) {
	need.Tier(t, need.Long)
	s := seed(t)
	c := startCluster(t, clusterOptions{
		shards: 2, regions: []string{"eu", "eu", "eu"}, edge: []string{"--limits-read-rate", "1000", "--limits-read-burst", "1000"},
	})
	c.command(t, 0).atLevel(t, rpc.LevelPlacements)
	p := &backEndProof{source: rand.New(rand.NewPCG(s, 1)), hook: startHookReader(t, c)}
	p.load = startLoad(t, c, loadOptions{rooms: 12, perRoom: 2, pause: 200 * time.Millisecond, seed: s})
	for _, m := range p.members {
		p.record.Add(history.Event{Kind: history.Enter, Client: m.name, User: m.name, Room: m.room})
	}
	for i, room := range p.rooms {
		p.sseReaders = append(p.sseReaders, startSSEReader(t, p.load, room, i%edgeCount))
	}
	p.visitors = newVisitors(t, p.load)
	countHearts := p.sendHearts(t)
	p.agree(t, "at first")
	killLeader := func(room string) {
		t.Helper()
		victim := c.cores[c.leaderOf(t, room)]
		time.Sleep(between(p.source, 0, 300*time.Millisecond)) // when the fault comes
		victim.kill()
		p.progress(t, 100)
		launch(t, victim)
	}
	done := func(what string) {
		t.Helper()
		p.within(t, what, c.grown)
		p.progress(t, 100)
	}

	p.hook.receiver.kill()
	c.splitShardOf(t, p.rooms[0])
	done("a split")
	c.splitShardOf(t, p.rooms[1])
	killLeader(p.rooms[1])
	done("a split whose leader is killed")
	p.hook.receiver.start(t)

	for range 3 {
		c.joinCore(t, "ap")
	}
	c.setPlacement(t, &rpc.ChangePlacement{Name: "tokyo", Create: true, Home: new("ap"), Survive: new("zone"), Regions: &rpc.RegionList{Names: []string{"ap"}}})
	c.place(t, "room-1*", "tokyo")
	killLeader(p.rooms[1])
	done("a new placement")
	if leader := c.leaderOf(t, p.rooms[1]); leader < coreCount {
		t.Errorf("%s is still led by %s", p.rooms[1], c.cores[leader].name)
	}
	p.agree(t, "in the new placement")
	c.place(t, "room-1*", rpc.DefaultPlacement)
	killLeader(p.rooms[1])
	done("the way back")

	countHearts()
	p.agree(t, "at the end")
	p.readToTheEnd(t)
	events := p.record.Events()
	if i := slices.IndexFunc(events, func(e history.Event) bool { return e.Kind == history.Left || e.Kind == history.Lost }); i >= 0 {
		t.Errorf("nobody has left and nothing is lost, but the webhook got %s", events[i])
	}
	if report := p.judge(t, events); report.Gaps > 0 {
		t.Error("there is a gap although the rooms keep everything")
	}
	succeed(t, commandError(c.command(t, 0).try(t, "core", "compare")))
}

// sendHearts has a member of each room react until count, which checks that each reaction was counted once.
func (p *backEndProof) sendHearts(t *testing.T) (count func()) {
	t.Helper()
	conn, err := p.cluster.dialAs(t.Context(), "fan", p.cluster.endpoints...)
	succeed(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	rooms, sent, totals := make([]*client.Room, len(p.rooms)), make([]uint64, len(p.rooms)), make([]atomic.Uint64, len(p.rooms))
	for i, name := range p.rooms {
		p.record.Add(history.Event{Kind: history.Enter, Client: "fan", User: "fan", Room: name})
		rooms[i], err = conn.Join(t.Context(), name, client.JoinOptions{}, client.Events{OnReactions: func(list []client.Reaction) { totals[i].Store(list[0].Total) }})
		succeed(t, err)
	}
	ctx, stop := context.WithCancel(t.Context())
	t.Cleanup(stop)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for n, tick := 0, time.Tick(30*time.Millisecond); ctx.Err() == nil; n++ {
			if <-tick; rooms[n%len(rooms)].React(context.WithoutCancel(ctx), "heart", 1) == nil {
				sent[n%len(rooms)]++
			}
		}
	}()
	return func() {
		stop()
		<-ended
		p.within(t, "every reaction is counted once", func(context.Context) (err error) {
			for i, name := range p.rooms {
				if got := totals[i].Load(); got != sent[i] || got == 0 {
					err = errors.Join(err, fmt.Errorf("%s has %d of %d", name, got, sent[i]))
				}
			}
			return err
		})
	}
}

func (c *cluster) setPlacement(t *testing.T, change *rpc.ChangePlacement) {
	t.Helper()
	c.askUntil(t, "set placement "+change.GetName(), func(ctx context.Context, op rpc.OperatorClient) error {
		res, err := op.SetPlacement(ctx, change)
		return cmp.Or(err, res.Err())
	})
}

// place gives the rooms of a pattern a placement, and all others the default one.
func (c *cluster) place(t *testing.T, pattern, placement string) {
	t.Helper()
	own := keepEverything()
	own.Pattern, own.Placement = pattern, placement
	c.setPolicies(t, own, keepEverything())
}

// splitShardOf asks for a split of a room's shard, unless one is waiting.
func (c *cluster) splitShardOf(t *testing.T, room string) {
	t.Helper()
	c.askUntil(t, "split the shard of "+room, func(ctx context.Context, op rpc.OperatorClient) error {
		st, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
		shard, _ := rpc.ShardOf(st.GetState(), room)
		if err != nil || slices.Contains(st.GetState().GetLayout().GetSplits(), shard) {
			return err
		}
		res, err := op.RequestSplit(ctx, &rpc.SplitShard{Shard: shard})
		return cmp.Or(err, res.Err())
	})
}

// grown returns an error while any core node knows of work on a placement.
func (c *cluster) grown(ctx context.Context) (errs error) {
	for i := range c.addresses {
		node := cluster{addresses: c.addresses[i : i+1], operator: c.operator}
		errs = errors.Join(errs, node.ask(ctx, func(ctx context.Context, op rpc.OperatorClient) error {
			st, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
			for _, p := range st.GetState().GetPlacements() {
				if work := rpc.Work(st.GetState(), p.GetName()); work != nil {
					return fmt.Errorf("placement %s: %q", p.GetName(), work.GetSteps())
				}
			}
			return err
		}))
	}
	return errs
}
