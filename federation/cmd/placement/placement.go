// Package placement is the command "barrage placement". It shows where the leaders of rooms are, and moves them to
// another region. It uses the Operator service of a core node.
package placement

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/federation/view"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

const (
	moveTimeout = 2 * time.Minute // leaders move one at a time
	checkEvery  = 200 * time.Millisecond
)

// Command returns the command "barrage placement".
func Command() *cli.Command {
	patient := operator.Defaults()
	patient.Timeout = moveTimeout
	return &cli.Command{
		Name: "placement", Summary: "Show where rooms are led, and choose their home region", About: operator.About,
		Commands: []*cli.Command{
			{
				Name: "list", Summary: "List the placements with their homes, and what their rooms survive",
				Examples: "barrage placement list", Action: operator.Do(operator.Defaults(), list),
			},
			{
				Name: "set", Args: "PLACEMENT", Summary: "Move the leaders of a placement to another home region",
				About:    "The command waits until all leaders are there. They still move if you interrupt it; run it\nagain to resume waiting.",
				Examples: "barrage placement set default --home us\nbarrage placement set default --home ''",
				Action:   operator.Do(setOptions{Options: patient}, set),
			},
		},
	}
}

func list(ctx context.Context, c operator.Call, _ *operator.Options) error {
	st, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	if st.GetState().GetCluster() == "" {
		return errors.New("this core node is not a member of a cluster yet; choose another node with --server")
	}
	all := view.Placements(st)
	return c.Print(all, func(w io.Writer) error { return write(w, all...) })
}

func write(w io.Writer, all ...view.Placement) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "PLACEMENT\tHOME\tSHARDS\tGOAL\tSURVIVES\tLEADERS")
	for _, p := range all {
		leaders := "in place"
		if p.Waiting != "" {
			leaders = fmt.Sprintf("%d in place; %s", p.AtHome, p.Waiting)
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%s\t%s\n",
			operator.Printable(p.Name), operator.Printable(cmp.Or(p.Home, "any")), len(p.Shards), p.Goal, p.Survives, operator.Printable(leaders))
	}
	return table.Flush()
}

type setOptions struct {
	operator.Options `yaml:",inline"`

	Home   string `yaml:"home" value:"REGION" help:"region where the leaders should be; empty: any region"`
	NoWait bool   `yaml:"no_wait" help:"do not wait until the leaders have moved"`
}

func set(ctx context.Context, c operator.Call, o *setOptions) error {
	if !c.Given("home") {
		return ops.Usagef("set the new home region with --home")
	}
	res, err := c.Core.SetPlacement(ctx, &rpc.ChangePlacement{Name: c.Args[0], Home: &o.Home})
	if err := cmp.Or(err, res.Err()); err != nil {
		return err
	}
	p, err := await(ctx, c, o)
	if err != nil {
		return err
	}
	return c.Print(p, func(w io.Writer) error { return write(w, p) })
}

// await returns the placement when this node has the new home, and the leaders are there.
func await(ctx context.Context, c operator.Call, o *setOptions) (view.Placement, error) {
	waiting := "this core node does not have the change yet, or somebody has made another one"
	for {
		st, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
		if err != nil && ctx.Err() == nil { // the change is made, so keep asking
			waiting = "the core node does not answer: " + rpc.Detail(err)
		}
		all := view.Placements(st)
		if i := slices.IndexFunc(all, func(p view.Placement) bool { return p.Name == c.Args[0] && p.Home == o.Home }); i >= 0 {
			if waiting = all[i].Waiting; waiting == "" || o.NoWait {
				return all[i], nil
			}
		}
		select {
		case <-time.After(checkEvery):
		case <-ctx.Done():
			return view.Placement{}, fmt.Errorf("the home is set, but the leaders were not seen there: %s; barrage placement list shows the progress", operator.Printable(waiting))
		}
	}
}
