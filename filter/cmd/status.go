package cmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/barrage-im/barrage/filter/remote"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// status implements "barrage filter status": it prints which rules control wants, and
// which ones the edges use.
func status(ctx context.Context, c *cli.Call, o *operator.Options) error {
	return o.Call(ctx, c.Err, func(ctx context.Context, core rpc.OperatorClient) error {
		state, err := fetchState(ctx, *o, core)
		if err != nil {
			return err
		}

		sets := remote.Sets(state)
		edges := remote.RolloutStatuses(state, "")
		if c.JSON {
			return ops.WriteJSON(c.Out, map[string]any{"sets": sets, "edges": edges})
		}

		if len(sets) == 0 {
			if _, err := fmt.Fprintln(c.Out, "no rules are in force; to add a set, use barrage filter push"); err != nil {
				return err
			}
		} else if err := writeSets(c.Out, sets); err != nil {
			return err
		}

		if len(edges) == 0 {
			return nil
		}
		if _, err := fmt.Fprintln(c.Out); err != nil {
			return err
		}
		return writeEdges(c.Out, edges)
	})
}

func writeSets(w io.Writer, sets []remote.FilterSet) error {
	t := newTable(w, "SET", "ROOMS", "VERSION", "MODE", "REGIONS", "SIZE", "SHA-256")
	for _, f := range sets {
		for _, s := range f.Stages {
			regions := cmp.Or(strings.Join(s.Regions, ","), "all")
			t.row(f.Name, f.Rooms, number(s.Version), s.Mode, regions, human.Size(s.Bytes), s.SHA256[:min(12, len(s.SHA256))])
		}
	}
	return t.Flush()
}
