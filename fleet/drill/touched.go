package drill

import (
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// noticeable is the shortest wait for an acknowledgement that counts as an effect of the outage. An edge needs
// longer than this to switch to another core node, and a healthy cluster responds much sooner.
const noticeable = time.Second

// hitsVoter reports whether the drill isolates a core node that votes.
func (d *drill) hitsVoter(st *rpc.ClusterStatusResponse) bool {
	outage := &rpc.Drill{Part: d.part, Name: d.name}
	return slices.ContainsFunc(st.GetNodes(), func(n *rpc.NodeStatus) bool {
		id := n.GetNode().GetId()
		return rpc.DrillHits(outage, n.GetNode().GetRegion(), rpc.PartCore, id) &&
			slices.ContainsFunc(n.GetShards(), func(s *rpc.ShardStatus) bool { return slices.Contains(s.GetVoters(), id) })
	})
}

// hitsReplication reports whether the drill's link is between a leader of rooms and one
// of its voters, or a replica that edges use.
func (d *drill) hitsReplication(st *rpc.ClusterStatusResponse) bool {
	link := &rpc.Drill{Part: d.part, Name: d.name, Other: d.other}
	for _, leader := range st.GetNodes() {
		farRegion, onLink := rpc.DrillFarEnd(link, leader.GetNode().GetRegion())
		if !onLink {
			continue
		}

		for _, shard := range leader.GetShards() {
			leadsRooms := shard.GetShard() != 0 && shard.GetState() == "leader" // shard 0 is the control shard
			dependsOnLink := func(n *rpc.NodeStatus) bool {
				isVoter := slices.Contains(shard.GetVoters(), n.GetNode().GetId())
				return n.GetNode().GetRegion() == farRegion && (n.GetEdges() > 0 || isVoter)
			}
			if leadsRooms && slices.ContainsFunc(st.GetNodes(), dependsOnLink) {
				return true
			}
		}
	}
	return false
}

// aimsAtEdges reports whether clients should be on an edge that is isolated.
func (d *drill) aimsAtEdges() bool {
	return d.part == rpc.PartEdge || d.part == rpc.PartRegion && slices.Contains(d.regions, d.name)
}

// touched reports whether the clients depended on the part that was isolated. If it had edges, the
// only evidence is that a client reconnected or moved. Otherwise a noticeable wait is evidence too.
// So is the loss of a voter, which takes part in every message even if clients notice nothing.
func (d *drill) touched(account *soak.Report) bool {
	if account.Reconnects+account.Moves > 0 {
		return true
	}

	// A very short outage cannot cause a long wait, so half of its duration is enough.
	waited := account.Max >= float64(min(noticeable, d.For/2).Milliseconds())
	return !d.aimsAtEdges() && (d.affectsReplication || waited)
}

// explainUntouched says why the drill proved nothing, and what to change.
func (d *drill) explainUntouched() string {
	if d.isLinkDrill() {
		return fmt.Sprintf("no message crossed the link between %q and %q, so the drill proved nothing; name a region that leads rooms: see barrage core status", d.name, d.other)
	}
	if d.aimsAtEdges() {
		return fmt.Sprintf("no client was connected to %s %q, so the drill proved nothing; use more --clients, or name its URLs with --edges", d.part, d.name)
	}
	return fmt.Sprintf("%s %q has no vote and no client waited for it, so the drill proved nothing; name edges that use it with --edges", d.part, d.name)
}
