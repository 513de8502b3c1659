package cmd

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// decideLevel is "barrage core level": it shows the level, pins it, or releases it.
func decideLevel(ctx context.Context, c operator.Call, o *operator.Options) error {
	if len(c.Args) > 0 {
		pin := c.Args[0] == "hold"
		if !pin && c.Args[0] != "release" {
			return ops.Usagef("unknown action %.80q; use hold or release", c.Args[0])
		}

		reason := strings.Join(c.Args[1:], " ")
		res, err := c.Core.DecideLevel(ctx, &rpc.LevelDecision{Hold: pin, Reason: reason})
		if status.Code(err) == codes.Unimplemented {
			return protocol.Errorf(protocol.Unavailable,
				"core node %s runs a version without levels, so the level cannot rise; use --server to choose an upgraded node", o.Server)
		}
		if err := refused(res, err); err != nil {
			return err
		}
	}

	st, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	if c.JSON {
		return writeJSON(c.Out, &rpc.ClusterStatusResponse{State: &rpc.ControlState{
			Cluster: st.GetState().GetCluster(), Version: st.GetState().GetVersion(), Level: rpc.AsLevel(st.GetState().GetLevel()), Nodes: st.GetState().GetNodes(),
		}})
	}
	_, err = fmt.Fprintln(c.Out, "level "+survey.Level(st))
	return err
}
