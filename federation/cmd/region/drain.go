package region

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	regions "github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// pollInterval is the time between two checks of a region that is being drained. Its
// edges report their number of clients every five seconds, and at once when the last
// one has left.
const pollInterval = 500 * time.Millisecond

type drainOptions struct {
	reasonOptions `yaml:",inline"`

	NoWait bool `yaml:"no_wait" help:"start the drain, and do not wait until the region is empty"`
}

// drain moves clients and leaders out of a region, and waits until none are left.
func drain(ctx context.Context, c operator.Call, o *drainOptions) error {
	view, err := find(ctx, c, c.Args[0])
	if err != nil {
		return err
	}
	name := view.Region
	began := time.Now()

	if !c.JSON {
		for _, obstacle := range view.Obstacles {
			if _, err := fmt.Fprintf(c.Out, "note: %s\n", operator.Printable(obstacle.Message)); err != nil {
				return err
			}
		}
	}

	if _, err := view.source.Drain(ctx, c.Core, service.DrainOptions{Reason: o.Reason, Force: true, AllowLost: true, Resume: true}); err != nil {
		return err
	}
	if view.State == rpc.RegionDrained {
		c.Ignoref([]string{"reason"}, "on a region that is already drained")
		return printResult(ctx, c, "%s is already drained", name)
	}
	if o.NoWait && view.Failover.Missing > 0 {
		return printResult(ctx, c, "%s is being drained, and is %s; barrage region drain %s waits until it is empty", name, waitingForRoom(view), name)
	}
	if o.NoWait {
		return printResult(ctx, c, "%s is being drained; barrage region show %s shows the progress, and barrage region drain %s waits until it is empty", name, name, name)
	}

	if view, err = waitEmpty(ctx, c, o, view, began); err != nil {
		return err
	}
	if view.State == rpc.RegionDraining {
		_, err = view.source.MarkDrained(ctx, c.Core)
		// Somebody else has changed the region first. Read it again: that is an error unless it is drained or empty.
		if errors.Is(err, &protocol.Error{Code: protocol.EpochChanged}) {
			_, err = waitEmpty(ctx, c, o, view, began)
		}
		if err != nil {
			return err
		}
	}
	return printResult(ctx, c, "%s is drained, after %v; barrage region return %s returns it to service", name, human.Duration(time.Since(began).Round(100*time.Millisecond)), name)
}

// waitEmpty reports the progress of a drain until the region is empty. If a node does
// not respond for a while, it retries.
func waitEmpty(ctx context.Context, c operator.Call, o *drainOptions, view regionView, began time.Time) (regionView, error) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()

	lastPrinted := ""
	for {
		current, err := find(ctx, c, view.Region)
		if err == nil {
			view = current
			remaining := "this core node has not received the change yet"
			switch {
			case view.State == rpc.RegionDraining:
				remaining = remainingWork(view)
			case view.State == rpc.RegionDrained: // a federation process has already marked it as drained
				return view, nil
			case view.State != rpc.RegionActive || time.Since(began) > rpc.MaxReplicationLag:
				// A lagging node may still show the region as active, but only for a short time.
				return view, fmt.Errorf("another user has set %s to %s in the meantime", view.Region, view.State)
			}
			if remaining == "" {
				return view, nil
			}

			// Stop waiting if all that is left are leaders that a placement keeps in the region.
			// Only leaders remain if a view with nothing but the leaders has the same description. Bound lists those
			// that have no voter in another active region.
			placementObstacle := slices.IndexFunc(view.Obstacles, func(o regions.Obstacle) bool { return o.Placement != "" })
			onlyLeadersRemain := remaining == remainingWork(regionView{Leads: view.Leads, Bound: view.Bound})
			noLeaderCanMove := len(view.Leads) == len(view.Bound)
			if placementObstacle >= 0 && onlyLeadersRemain && noLeaderCanMove {
				return view, fmt.Errorf("the clients have left %s, but it cannot become empty: %s. It is still being drained; to cancel the drain, run barrage region return %[1]s",
					view.Region, operator.Printable(view.Obstacles[placementObstacle].Message))
			}

			if remaining != lastPrinted && !c.JSON {
				c.Progressf("") // clears the progress line
				if _, err := fmt.Fprintf(c.Out, "%6s  %s\n", human.Duration(time.Since(began).Round(time.Second)), remaining); err != nil {
					return view, err
				}
				lastPrinted = remaining
			}
		}

		c.Progressf("draining %s for %s: %s and %s are left", view.Region, human.Duration(time.Since(began).Round(time.Second)),
			human.Count(view.Sessions, "session", "sessions"), human.Count(len(view.Leads), "shard leader", "shard leaders"))
		select {
		case <-tick.C:
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.Canceled) {
				return view, fmt.Errorf("interrupted; %s is still being drained; to cancel the drain, run barrage region return %s", view.Region, view.Region)
			}
			if err != nil && status.Code(err) != codes.DeadlineExceeded {
				return view, err
			}
			return view, fmt.Errorf("not empty after %v: %s. It is still being drained; keep waiting with barrage region drain %s, or cancel the drain with barrage region return %s",
				human.Duration(o.Timeout), remainingWork(view), view.Region, view.Region)
		}
	}
}

// remainingWork describes what is left in a region; empty: nothing. An edge counts until it
// reports that it redirects its clients. Before that, its number of sessions may be
// out of date.
func remainingWork(view regionView) string {
	if view.emptied {
		return ""
	}

	var parts []string
	if view.Failover.Missing > 0 {
		parts = append(parts, waitingForRoom(view))
	}
	for _, e := range view.Edges {
		name := operator.Printable(e.Edge)
		switch {
		case !e.Draining && view.Failover.Missing == 0:
			parts = append(parts, fmt.Sprintf("%s keeps its clients: it has not received the change yet, waits until moved clients are counted, or no other active region has an edge", name))
		case e.Draining && e.Sessions > 0 && view.Failover.Missing > 0:
			parts = append(parts, fmt.Sprintf("%s sends its clients away without waiting for room: there was room a moment ago, it is stopping, or it or its core node is not upgraded", name))
		case e.Sessions > 0:
			parts = append(parts, human.Count(e.Sessions, "session", "sessions")+" on "+name)
		}
	}

	if n := len(view.Leads); n > 0 {
		parts = append(parts, human.Count(n, "shard", "shards")+" led there")
	}
	if n := len(view.Bound); n > 0 {
		parts = append(parts, fmt.Sprintf("%d of which cannot move, because no other active region has a voter", n))
	}
	if view.leaderless > 0 {
		parts = append(parts, human.Count(view.leaderless, "shard has", "shards have")+" no known leader, which may still be in this region")
	}
	return cmp.Or(strings.Join(parts, ", "), "no core node has reported its shards yet")
}

func waitingForRoom(view regionView) string {
	return "waiting for more edges in other regions (" + view.Failover.Message + ")"
}
