package cmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"text/tabwriter"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// compare prints the checksums of all replicas. It fails unless they are all there and equal.
func compare(ctx context.Context, c operator.Call, o *operator.Options) error {
	sums, err := survey.Compare(ctx, c.Core, func(done, all int) { c.Progressf("%d of %d replicas have reported a checksum", done, all) })
	if err != nil {
		return err
	}
	if len(sums) == 0 {
		return fmt.Errorf("core node %s is not a member of a cluster yet; choose another node with --server", o.Server)
	}
	err = survey.Agreement(sums)
	switch {
	case errors.Is(err, survey.ErrNotCompared) && ctx.Err() != nil:
		err = fmt.Errorf("%w; use a longer --timeout", err)
	case errors.Is(err, survey.ErrNotCompared):
		err = fmt.Errorf("%w; barrage core status shows which nodes are down", err)
	}
	return errors.Join(printChecksums(c.Call, sums), err)
}

func printChecksums(c *cli.Call, sums []survey.Checksum) error {
	c.Progressf("")
	if c.JSON {
		return json.NewEncoder(c.Out).Encode(sums)
	}
	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "SHARD\tNODE\tVERSION\tCHECKSUM")
	for _, s := range sums {
		fmt.Fprintf(w, "%s\t%s\t%s\t%.16s\n", survey.ShardName(s.Shard), s.Node, s.Version, orNone(s.Checksum))
	}
	return w.Flush()
}
