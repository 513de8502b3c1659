package survey

import (
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// Level returns which level is used, and why it is not a higher one.
func Level(st *rpc.ClusterStatusResponse) string {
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
	pinned := slices.IndexFunc(st.GetNodes(), func(n *rpc.NodeStatus) bool { return n.GetHoldsLevel() != "" })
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
	case pinned >= 0:
		n := st.GetNodes()[pinned]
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
