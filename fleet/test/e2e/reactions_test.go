package e2e

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const (
	stadium = "stadium"
	// fanInterval is the time between two reactions of a fan.
	fanInterval = 100 * time.Millisecond
)

// A fan is a member that sends hearts and watches their total.
type fan struct {
	room          *client.Room
	total, pushes atomic.Uint64
}

func (f *fan) enter(t *testing.T, ctx context.Context, c *rig.Cluster, i int) error {
	conn, err := c.Dial(ctx, fmt.Sprint("fan", i), c.Endpoints[i%len(c.Endpoints)])
	if err != nil {
		return err
	}
	t.Cleanup(func() { _ = conn.Close() })
	f.room, err = conn.Join(ctx, stadium, client.JoinOptions{}, client.Events{OnReactions: func(list []client.Reaction) {
		if list[0].Added > 0 {
			f.pushes.Add(1)
		}
		f.total.Store(list[0].Total)
	}})
	return err
}

// cheer sends n hearts, each in a frame of its own.
func (f *fan) cheer(ctx context.Context, from time.Time, n int) error {
	for i := range n {
		time.Sleep(time.Until(from.Add(time.Duration(i) * fanInterval))) // paces the load
		if err := f.room.React(ctx, "heart", 1); err != nil {
			return err
		}
	}
	return nil
}

func TestReactionsOfACrowd(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	reactionsOfACrowd(t, 50, 20)
}

func TestFullSizeReactionsOfACrowd(t *testing.T) {
	need.Tier(t, need.Full)
	reactionsOfACrowd(t, 1000, 40)
}

// Members on two edges send ten reactions a second each: first in a healthy cluster, then while the
// shard's leader is killed. A busy machine lowers the rate, but none of the bounds depends on it.
func reactionsOfACrowd(t *testing.T, members, each int) {
	c := rig.StartCluster(t, rig.ClusterOptions{Regions: []string{"eu", "us", "ap"}})
	ctx, cancel := context.WithTimeout(t.Context(), 4*rig.Timeout)
	defer cancel()
	fans := make([]fan, members)
	var entering errgroup.Group
	entering.SetLimit(16)
	for i := range fans {
		entering.Go(func() error { return fans[i].enter(t, ctx, c, i) })
	}
	if err := entering.Wait(); err != nil {
		t.Fatal(err)
	}
	sent := uint64(0)
	allHaveTheTotal := func() error {
		for i := range fans {
			if got := fans[i].total.Load(); got > sent {
				t.Fatalf("fan %d has a total of %d, but only %d were sent", i, got, sent)
			} else if got < sent {
				return fmt.Errorf("fan %d has %d of %d", i, got, sent)
			}
		}
		return nil
	}
	for i := range c.Endpoints {
		rig.Eventually(t, ctx, "the edges know the cluster's level", func() error { return fans[i].room.React(ctx, "heart", 1) })
		sent++
	}
	rig.Eventually(t, ctx, "the first totals", allHaveTheTotal)

	for _, kill := range []bool{false, true} {
		leader := c.LeaderOf(t, stadium)
		logged := func() float64 {
			return metric(t, c.Cores[(leader+1)%rig.CoreCount], "barrage_core_reaction_commands_total")
		}
		before, earlier, began := logged(), sent, time.Now()
		var cheering errgroup.Group
		for i := range fans {
			fans[i].pushes.Store(0)
			cheering.Go(func() error {
				return fans[i].cheer(ctx, began.Add(fanInterval*time.Duration(i)/time.Duration(members)), each)
			})
		}
		if kill {
			rig.Eventually(t, ctx, "sums are under way", func() error {
				if fans[0].total.Load() == earlier {
					return errors.New("no total has changed")
				}
				return nil
			})
			c.Cores[leader].Kill()
		}
		if err := cheering.Wait(); err != nil {
			t.Fatal(err)
		}
		sent += uint64(members * each)
		sending := time.Since(began)
		rig.Eventually(t, ctx, "exact totals", allHaveTheTotal)
		commands, pushes, took := uint64(logged()-before), uint64(0), time.Since(began)
		for i := range fans {
			pushes = max(pushes, fans[i].pushes.Load())
		}
		t.Logf("leader killed: %v; %d reactions at %.0f a second; all totals exact after %.1f s; at most %d pushes to a member; %d commands of %d edges",
			kill, members*each, float64(members*each)/sending.Seconds(), took.Seconds(), pushes, commands, rig.EdgeCount)
		limit := uint64(2*took.Seconds()) + 1
		if pushes > limit || commands == 0 || commands > rig.EdgeCount*(limit+1) { // a lane reset may repeat one
			t.Errorf("want at most %d pushes, and as many commands of each edge", limit)
		}
	}
	page, err := fans[0].room.History(ctx, client.HistoryOptions{})
	if err != nil || page.Head != 0 {
		t.Errorf("the room's log has %d messages: %v", page.Head, err)
	}
}
