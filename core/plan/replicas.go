package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Chooser chooses the nodes of shards. It keeps replicas where they are if it can.
type Chooser struct {
	state *rpc.ControlState
	down  []string
	load  map[string]int // replicas that each node is to have
}

// NewChooser returns a chooser that avoids the nodes that are down, and those of regions that are not active.
func NewChooser(state *rpc.ControlState, down []string) *Chooser {
	c := &Chooser{state: state, down: slices.Clone(down), load: map[string]int{}}
	for _, r := range state.GetLayout().GetReplicas() {
		for _, node := range slices.Concat(r.GetVoters(), r.GetLearners()) {
			c.load[node]++
		}
	}
	for _, n := range state.GetNodes() {
		if !rpc.InActiveRegion(state, n.GetRegion()) {
			c.down = append(c.down, n.GetId())
		}
	}
	return c
}

// Check returns why the cluster does not have enough nodes for a placement, or nil.
func Check(state *rpc.ControlState, p *rpc.Placement) error {
	r := NewChooser(state, nil).choose(p, &rpc.Replicas{})
	voters := int(p.GetVoters())
	where := "the cluster"
	if len(p.GetRegions()) > 0 {
		where = strings.Join(p.GetRegions(), ", ")
	}

	switch {
	case len(r.Voters) >= max(voters, 1) && len(r.Learners) >= int(p.GetLearners()):
		return nil
	case len(r.Voters) >= max(voters, 1):
		return fmt.Errorf("placement %s needs %d more core nodes for its learners, in its regions but outside its home, and there are %d: add nodes or regions, or use fewer learners",
			p.GetName(), p.GetLearners(), len(r.Learners))
	case voters > 0 && p.GetSurvive() == rpc.SurviveRegion:
		return fmt.Errorf("to survive the loss of a region, placement %s needs %d core nodes that vote, with at most %d in one region, and it can use %s: add nodes, or use survive zone",
			p.GetName(), voters, voters/2, votersByRegion(state, p))
	case voters > 0 && p.GetHome() != "":
		where = "its home " + p.GetHome()
	}
	return fmt.Errorf("placement %s needs %d core nodes that vote, and %s has %d: add nodes there", p.GetName(), max(voters, 1), where, len(r.Voters))
}

func votersByRegion(state *rpc.ControlState, p *rpc.Placement) string {
	count := map[string]int{}
	for _, n := range state.GetNodes() {
		if n.GetVoter() && MayStore(p, n) {
			count[n.GetRegion()]++
		}
	}
	var parts []string
	for _, region := range slices.Sorted(maps.Keys(count)) {
		parts = append(parts, fmt.Sprintf("%d in %s", count[region], region))
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

// MayStore reports whether a placement allows a node to have its shards.
func MayStore(p *rpc.Placement, n *rpc.Node) bool {
	return !n.GetRemoved() && (len(p.GetRegions()) == 0 || slices.Contains(p.GetRegions(), n.GetRegion()))
}

// Needed returns the nodes that a shard should have by its placement, or nil if it already has them. If there are too few
// suitable nodes, the shard keeps some of its current voters.
func (c *Chooser) Needed(current *rpc.Replicas) *rpc.Replicas {
	p := rpc.PlacementOf(c.state, current.GetShard())
	next := c.choose(p, current)
	for _, node := range current.GetVoters() {
		if len(next.Voters) < max(int(p.GetVoters()), 1) && !slices.Contains(next.Voters, node) {
			next.Voters = slices.Sorted(slices.Values(append(next.Voters, node)))
			next.Learners = slices.DeleteFunc(next.Learners, func(l string) bool { return l == node })
		}
	}

	if len(next.Voters) == 0 || slices.Equal(next.Voters, current.GetVoters()) && slices.Equal(next.Learners, current.GetLearners()) {
		return nil
	}
	return next
}

// Balanced returns the nodes of a shard after moving one replica to a node that has at least two replicas fewer. It
// returns nil if there is no such move.
func (c *Chooser) Balanced(current *rpc.Replicas) *rpc.Replicas {
	p := rpc.PlacementOf(c.state, current.GetShard())
	members := slices.Concat(current.GetVoters(), current.GetLearners())
	slices.SortStableFunc(members, func(a, b string) int { return cmp.Compare(c.load[b], c.load[a]) })

	for _, from := range members {
		// Choose again as if this member were not available.
		others := &rpc.Replicas{Shard: current.GetShard(), Voters: current.GetVoters(), Learners: current.GetLearners(), Deleting: append(slices.Clone(current.GetDeleting()), from)}
		next := c.choose(p, others)
		added := slices.DeleteFunc(slices.Concat(next.Voters, next.Learners), current.Wants)
		sameSize := len(next.Voters) == len(current.GetVoters()) && len(next.Learners) == len(current.GetLearners())
		if len(added) != 1 || !sameSize {
			continue
		}

		to := added[0]
		if c.load[from]-c.load[to] >= 2 && !slices.Contains(c.down, to) {
			return next
		}
	}
	return nil
}

// choose picks the voters and learners of a shard of placement p, and prefers its current members. If there are too few
// suitable nodes, it returns fewer than the placement asks for.
func (c *Chooser) choose(p *rpc.Placement, current *rpc.Replicas) *rpc.Replicas {
	nodes := c.ranked(p, current)
	out := &rpc.Replicas{Shard: current.GetShard()}
	voters := int(p.GetVoters())
	home := p.GetHome()

	// The best voter of the home region comes first, so that the leader can be there.
	if i := slices.IndexFunc(nodes, func(n *rpc.Node) bool { return n.GetVoter() && n.GetRegion() == home }); i > 0 {
		first := nodes[i]
		nodes = slices.Insert(slices.Delete(nodes, i, i+1), 0, first)
	}

	// To survive the loss of a region, each region gets less than half of the voters. To survive only that of a zone, all
	// voters are in the home region. Learners are outside the home region. A placement with 0 voters uses every node, in
	// the node's configured role.
	votersInRegion := map[string]int{}
	for _, n := range nodes {
		regionMayVote := votersInRegion[n.GetRegion()] < voters/2
		if p.GetSurvive() == rpc.SurviveZone {
			regionMayVote = home == "" || n.GetRegion() == home
		}
		switch {
		case n.GetVoter() && (voters == 0 || regionMayVote && len(out.Voters) < voters):
			out.Voters = append(out.Voters, n.GetId())
			votersInRegion[n.GetRegion()]++
		case voters == 0 || n.GetRegion() != home && len(out.Learners) < int(p.GetLearners()):
			out.Learners = append(out.Learners, n.GetId())
		}
	}

	slices.Sort(out.Voters)
	slices.Sort(out.Learners)
	return out
}

// ranked returns the nodes that may have the shard, the best one first.
func (c *Chooser) ranked(p *rpc.Placement, current *rpc.Replicas) []*rpc.Node {
	nodes := slices.DeleteFunc(slices.Clone(c.state.GetNodes()), func(n *rpc.Node) bool {
		return !MayStore(p, n) || slices.Contains(current.GetDeleting(), n.GetId())
	})

	// Voters come before learners, leaving nodes and all others. Then nodes that are up come first, then those with less load.
	rank := func(n *rpc.Node) []int {
		id := n.GetId()
		// The role is the index of the first list that has the node. The last list catches all other nodes.
		role := slices.IndexFunc([][]string{current.GetVoters(), current.GetLearners(), current.GetLeaving(), {id}}, func(l []string) bool { return slices.Contains(l, id) })
		downRank := 0
		if slices.Contains(c.down, id) {
			downRank = 1
		}
		return []int{role, downRank, c.load[id]}
	}
	slices.SortStableFunc(nodes, func(a, b *rpc.Node) int { return slices.Compare(rank(a), rank(b)) })
	return nodes
}

// Control returns the voters and learners that the control shard should have, given its current voters. Normally each node
// has its configured role. But one region may then have half of the votes or more, for example because of the extra nodes
// of a zone placement. In that case only some nodes vote: they are spread over the regions if there are three, and
// otherwise are all in the home of the default placement.
func Control(state *rpc.ControlState, voters []string) *rpc.Replicas {
	c := NewChooser(state, nil)
	current := &rpc.Replicas{Voters: voters}
	all := c.choose(&rpc.Placement{}, current) // every node, in its configured role
	home := rpc.FindPlacement(state, rpc.DefaultPlacement).GetHome()

	var regions []string
	for _, n := range state.GetNodes() {
		if n.GetVoter() {
			regions = append(regions, n.GetRegion())
		}
	}
	// Keep the configured roles if the voters survive the loss of any region, or are all in one region.
	if rpc.Survives(regions) == rpc.SurviveRegion || len(slices.Compact(slices.Sorted(slices.Values(regions)))) < 2 {
		return all
	}

	// Take the first arrangement for which there are enough nodes. All other nodes become learners.
	choices := []*rpc.Placement{{Survive: rpc.SurviveRegion, Voters: 5}, {Survive: rpc.SurviveRegion, Voters: 3}}
	if home != "" {
		choices = append(choices, &rpc.Placement{Survive: rpc.SurviveZone, Home: home, Voters: 5}, &rpc.Placement{Survive: rpc.SurviveZone, Home: home, Voters: 3})
	}
	for _, p := range choices {
		if some := c.choose(p, current); len(some.Voters) == int(p.Voters) {
			some.Learners = slices.DeleteFunc(slices.Concat(all.Voters, all.Learners), some.Wants)
			return some
		}
	}
	return all
}
