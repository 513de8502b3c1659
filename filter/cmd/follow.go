package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// follow waits until the edges concerned have reported whether they applied a stage, and
// prints the result. It returns an error if the stage is not in force on one of them.
// before is the state before the push: an edge that refused the bundle earlier may accept
// it this time, so an old refusal does not count.
func (o pushOptions) follow(ctx context.Context, core rpc.OperatorClient, put *rpc.PutFilter, before []edgeView, c *cli.Call) ([]edgeView, error) {
	pending := func(v edgeView) bool {
		return v.State == waiting || v.State == refused && slices.ContainsFunc(before, func(b edgeView) bool {
			return b.Edge == v.Edge && b.Region == v.Region && b.Refused == v.Refused && b.Problem == v.Problem
		})
	}
	deadline := time.Now().Add(o.Wait)
	tick := time.NewTicker(pollPause)
	defer tick.Stop()
	for {
		state, err := ask(ctx, o.Options, core)
		if err != nil {
			return nil, err
		}
		views, known := concerned(state, put)
		if known && !slices.ContainsFunc(views, pending) || !time.Now().Before(deadline) {
			c.Progressf("")
			table := c.Out
			if c.JSON {
				table = io.Discard
			}
			return views, o.conclude(table, put, views, known)
		}
		c.Progressf("%d of %d edges have answered", len(slices.DeleteFunc(slices.Clone(views), pending)), len(views))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return views, errors.New("interrupted, but the rules are stored; to see which edges apply them, run barrage filter status")
		}
	}
}

// concerned returns the edges that a stage is for. known says that the core node has
// received the stage, or a newer one.
func concerned(state *rpc.ControlState, put *rpc.PutFilter) (views []edgeView, known bool) {
	set := setOf(state, put.GetName())
	for _, s := range set.GetStages() {
		known = known || s.GetVersion() > put.GetStage().GetVersion() || proto.Equal(s, put.GetStage())
	}
	for _, e := range state.GetEdges() {
		regions := put.GetStage().GetRegions()
		if e.GetDraining() || len(regions) > 0 && !slices.Contains(regions, e.GetRegion()) {
			continue
		}
		views = append(views, viewEdge(e, put.GetName(), set))
	}
	return views, known
}

func (o pushOptions) conclude(stdout io.Writer, put *rpc.PutFilter, views []edgeView, known bool) error {
	switch {
	case !known:
		return fmt.Errorf("the rules are stored, but core node %s has not received them after %s; check its connection to the other core nodes, then run barrage filter status", o.Server, o.Wait)
	case len(views) == 0:
		_, err := fmt.Fprintln(stdout, "no edge is connected in these regions; edges fetch the rules when they connect")
		return err
	}
	if err := writeEdges(stdout, views); err != nil {
		return err
	}
	var refusing, silent int
	why := ""
	for _, v := range views {
		switch v.State {
		case inForce:
		case refused:
			refusing++
			why = v.Problem
		default:
			silent++
		}
	}
	version := put.GetStage().GetVersion()
	switch {
	case refusing > 0:
		return fmt.Errorf("%d of %d edges refuse %s version %d: %s. The previous rules stay in force on these edges",
			refusing, len(views), put.GetName(), version, operator.Printable(why))
	case silent > 0:
		return fmt.Errorf("%d of %d edges have not put %s version %d in force after %s: run barrage filter status, or use a longer --wait",
			silent, len(views), put.GetName(), version, o.Wait)
	}
	return nil
}
