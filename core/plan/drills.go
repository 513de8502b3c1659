package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// CheckDrill returns an error that names what a drill would stop, given the voters that control and the shards have now.
// A broken link is checked as two outages, one of each region, and a shard has to survive only one of them. Control also
// needs an edge on the side where it survives.
func CheckDrill(state *rpc.ControlState, shards []*rpc.ShardStatus, d *rpc.Drill) error {
	outages := []*rpc.Drill{d}
	during := fmt.Sprintf("without %s %s", d.GetPart(), d.GetName())
	if rpc.IsLinkDrill(d) { // a long delay works like a partition
		outages = []*rpc.Drill{{Part: rpc.PartRegion, Name: d.GetName()}, {Part: rpc.PartRegion, Name: d.GetOther()}}
		during = fmt.Sprintf("without the link between %s and %s", d.GetName(), d.GetOther())
	}

	// Collect what would lose its quorum. Control is the shard whose placement is nil.
	var stopped, stoppedPlacements []string
	for _, s := range shards {
		survivedOutages := slices.DeleteFunc(slices.Clone(outages), func(o *rpc.Drill) bool { return !hasQuorum(state, s.GetVoters(), o) })
		switch placement := rpc.PlacementOf(state, s.GetShard()); {
		case !hasQuorum(state, s.GetVoters(), nil): // the shard has no quorum even without the drill
		case len(survivedOutages) == 0 && placement == nil:
			stopped = append(stopped, "control")
		case len(survivedOutages) == 0:
			if !slices.Contains(stoppedPlacements, placement.GetName()) {
				stoppedPlacements = append(stoppedPlacements, placement.GetName())
			}
		case placement == nil && rpc.IsLinkDrill(d) && !slices.ContainsFunc(survivedOutages, func(o *rpc.Drill) bool { return hasEdge(state, o) }):
			return fmt.Errorf("%s, the side with control's majority would have no edge for the clients: start one there first", during)
		}
	}

	if len(stoppedPlacements) > 0 {
		stopped = append(stopped, "the rooms of placement "+strings.Join(stoppedPlacements, ", "))
	}
	if len(stopped) > 0 {
		return fmt.Errorf("%s, %s would stop, because too few voters would remain: barrage core status lists the voters", during, strings.Join(stopped, " and "))
	}
	return nil
}

// hasQuorum reports whether most voters are neither in a lost region nor hit by an outage, which may be nil.
func hasQuorum(state *rpc.ControlState, voters []string, outage *rpc.Drill) bool {
	votersUp := 0
	for _, n := range state.GetNodes() {
		lost := slices.ContainsFunc(state.GetRegions(), func(r *rpc.Region) bool { return r.GetName() == n.GetRegion() && r.GetState() == rpc.RegionLost })
		if slices.Contains(voters, n.GetId()) && !lost && !rpc.DrillHits(outage, n.GetRegion(), rpc.PartCore, n.GetId()) {
			votersUp++
		}
	}
	return votersUp > len(voters)/2
}

// hasEdge reports whether an edge would still accept clients during an outage.
func hasEdge(state *rpc.ControlState, outage *rpc.Drill) bool {
	return slices.ContainsFunc(state.GetEdges(), func(e *rpc.Edge) bool {
		return !e.GetDraining() && !rpc.DrillHits(outage, e.GetRegion(), rpc.PartEdge, e.GetName())
	})
}
