package cmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// decideLevel is "barrage core level": it shows the level, pins it, or releases it.
func decideLevel(ctx context.Context, c operator.Call, o *operator.Options) error {
	if len(c.Args) > 0 {
		hold := c.Args[0] == "hold"
		if !hold && c.Args[0] != "release" {
			return ops.Usagef("unknown action %.80q; use hold or release", c.Args[0])
		}
		reason := strings.Join(c.Args[1:], " ")
		res, err := c.Core.DecideLevel(ctx, &rpc.LevelDecision{Hold: hold, Reason: reason})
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
	_, err = fmt.Fprintln(c.Out, "level "+describeLevel(st))
	return err
}

// describeLevel returns which level is used, and why it is not a higher one.
func describeLevel(st *rpc.ClusterStatusResponse) string {
	state := st.GetState()
	used := rpc.AsLevel(state.GetLevel())
	lowest, highest := ^uint32(0), uint32(0)
	var behind []string
	for _, n := range state.GetNodes() {
		if n.GetRemoved() {
			continue
		}
		level := rpc.AsLevel(n.GetLevel())
		lowest, highest = min(lowest, level), max(highest, level)
		if level <= used {
			behind = append(behind, n.GetId())
		}
	}
	var oldEdges []string
	for _, e := range state.GetEdges() {
		if rpc.EdgeLevel(e) <= used {
			oldEdges = append(oldEdges, operator.Printable(e.GetName()))
		} else {
			lowest = min(lowest, rpc.EdgeLevel(e))
		}
	}
	held := slices.IndexFunc(st.GetNodes(), func(n *rpc.NodeStatus) bool { return n.GetHoldsLevel() != "" })
	text := fmt.Sprint(used)
	d := rpc.NewestDecision(state.GetNodes())
	switch {
	case d.GetHold():
		text += ", pinned by " + operator.Printable(d.GetActor())
		if d.GetReason() != "" {
			text += ": " + operator.Printable(d.GetReason())
		}
	case highest <= used:
	case lowest <= used:
		text += fmt.Sprintf("; level %d needs a newer version on %s", highest, strings.Join(behind, " "))
	case len(oldEdges) > 0:
		text += fmt.Sprintf("; level %d needs a newer version on the edges %s", lowest, someOf(oldEdges))
	case held >= 0:
		n := st.GetNodes()[held]
		text += fmt.Sprintf("; level %d is pinned by %s: %s", lowest, n.GetNode().GetId(), operator.Printable(n.GetHoldsLevel()))
	case lowest <= d.GetLevel():
		text += fmt.Sprintf("; level %d follows as soon as every core node responds", lowest)
	default:
		text += fmt.Sprintf("; level %d follows when all core nodes and edges have run the new version for long enough, or at once with barrage core level release", lowest)
	}
	return text
}

// maxNames is how many edges are named in one line. A cluster may have thousands.
const maxNames = 10

// someOf lists the first names, and counts the others.
func someOf(names []string) string {
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) <= maxNames {
		return strings.Join(names, " ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], " "), len(names)-maxNames)
}
