// Package status is the command "barrage status".
package status

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// Command returns the command "barrage status".
func Command() *cli.Command {
	return &cli.Command{
		Name: "status", Summary: "List the cluster's problems, and show which failures it can survive",
		About: `
Each problem has a cause and a runbook. The command needs one core node that responds, but
no quorum and no federation process. It exits with 0 even if there are problems.`,
		Examples: "barrage status\nbarrage status -o json",
		Action:   operator.Do(operator.Defaults(), show),
	}
}

func show(ctx context.Context, c operator.Call, _ *operator.Options) error {
	st, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	summary := problem.Summarize(st, time.Now())
	return c.Print(summary, func(w io.Writer) error {
		_, err := io.WriteString(w, format(st, summary))
		return err
	})
}

func format(st *rpc.ClusterStatusResponse, s problem.Summary) string {
	var b strings.Builder
	fmt.Fprintf(&b, "cluster   %s\n", cmp.Or(s.Cluster, "-"))
	fmt.Fprintf(&b, "nodes     %d of %d reachable\n", len(st.GetNodes()), len(st.GetNodes())+len(st.GetUnreachable()))
	fmt.Fprintf(&b, "edges     %d\n", len(st.GetState().GetEdges()))
	fmt.Fprintf(&b, "survives  %s\n\n", s.Survives)
	if len(s.Problems) == 0 {
		return b.String() + "no problems\n"
	}
	fmt.Fprintf(&b, "%s:\n", human.Count(len(s.Problems), "problem", "problems"))
	for _, p := range s.Problems {
		if p.Source != "" && p.Region != "" {
			p.Source += " (" + p.Region + ")"
		}
		fmt.Fprintf(&b, "- %s\n  %s\n", operator.Printable(p.String()), p.Runbook)
	}
	return b.String()
}
