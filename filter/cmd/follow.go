package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/barrage-im/barrage/filter/remote"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// follow waits until the edges concerned have reported whether they applied a stage, and
// prints the result. It returns an error if the stage is not in force on one of them.
// before has the edges' statuses from before the push, so that an old refusal is not taken for a response.
func (o pushOptions) follow(ctx context.Context, core rpc.OperatorClient, put *rpc.PutFilter, before []remote.RolloutStatus, c *cli.Call) ([]remote.RolloutStatus, error) {
	deadline := time.Now().Add(o.Wait)
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()

	for {
		state, err := fetchState(ctx, o.Options, core)
		if err != nil {
			return nil, err
		}

		edges, coreHasStage := remote.Concerned(state, put)
		pending := remote.Pending(edges, before)
		if coreHasStage && pending == 0 || !time.Now().Before(deadline) {
			c.Progressf("")
			table := c.Out
			if c.JSON {
				table = io.Discard
			}
			return edges, o.conclude(table, put, edges, coreHasStage)
		}

		c.Progressf("%d of %d edges have answered", len(edges)-pending, len(edges))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return edges, errors.New("interrupted, but the rules are stored; to see which edges apply them, run barrage filter status")
		}
	}
}

// conclude prints the state of each edge, and returns an error unless all have applied the stage.
// coreHasStage says that the core node has received the stage.
func (o pushOptions) conclude(stdout io.Writer, put *rpc.PutFilter, edges []remote.RolloutStatus, coreHasStage bool) error {
	switch {
	case !coreHasStage:
		return fmt.Errorf("the rules are stored, but core node %s has not received them after %s; check its connection to the other core nodes, then run barrage filter status", o.Server, o.Wait)
	case len(edges) == 0:
		_, err := fmt.Fprintln(stdout, "no edge is connected in these regions; edges fetch the rules when they connect")
		return err
	}

	if err := writeEdges(stdout, edges); err != nil {
		return err
	}

	var refusing, silent int
	problem := ""
	for _, v := range edges {
		switch v.State {
		case remote.InForce:
		case remote.Refused:
			refusing++
			problem = v.Problem
		default:
			silent++
		}
	}

	version := put.GetStage().GetVersion()
	switch {
	case refusing > 0:
		return fmt.Errorf("%d of %d edges refuse %s version %d: %s. The previous rules stay in force on these edges, if they have any",
			refusing, len(edges), put.GetName(), version, operator.Printable(problem))
	case silent > 0:
		return fmt.Errorf("%d of %d edges have not put %s version %d in force after %s: run barrage filter status, or use a longer --wait",
			silent, len(edges), put.GetName(), version, o.Wait)
	}
	return nil
}
