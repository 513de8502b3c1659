package change

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// placements returns the described placements as core stores them, without their shards.
func (c *Change) placements() (all []*rpc.Placement) {
	for _, p := range c.in.Want.FullPlacements() {
		all = append(all, &rpc.Placement{
			Name: p.Name, Home: p.Home, Survive: p.Survive, Regions: slices.Compact(slices.Sorted(slices.Values(p.Regions))),
			Voters: uint32(p.Voters), Learners: uint32(p.Learners), MinShards: uint32(p.Shards),
		})
	}
	return all
}

// describes reports whether the new fleet file lists a placement.
func (c *Change) describes(placement string) bool {
	return slices.ContainsFunc(c.in.Want.Placements, func(p spec.Placement) bool { return p.Name == placement })
}

// home returns core.home, including patches.
func (l Layout) home() string {
	for _, name := range sortedKeys(l) {
		if len(l[name].nodes) > 0 {
			return l[name].fixed["core.home"]
		}
	}
	return ""
}

func (c *Change) movesHome() bool { return len(c.have) > 0 && c.have.home() != c.want.home() }

// A placementChange is a change of a placement that core does not have yet.
type placementChange struct {
	change *rpc.ChangePlacement
	text   string
}

// placementChanges returns the changes that would give core the placements and the home of the fleet file.
func (c *Change) placementChanges(l Live) (all []placementChange) {
	state := l.Core.GetState()
	defaultPlacement := rpc.FindPlacement(state, rpc.DefaultPlacement)
	if defaultPlacement == nil {
		return nil
	}

	// Below LevelPlacements, core's home cannot be changed. If its region has left the fleet, it has no effect and may stay.
	oldHomeMayStay := c.want.home() == "" && c.in.Want.Region(defaultPlacement.GetHome()) == nil && state.GetLevel() < rpc.LevelPlacements
	// core.home is the home of the default placement. If the fleet file lists that placement, the loop below handles it.
	if home := c.want.home(); home != defaultPlacement.GetHome() && !c.describes(rpc.DefaultPlacement) && !oldHomeMayStay {
		text := fmt.Sprintf("change the placement default: home %s", cmp.Or(home, "none"))
		all = append(all, placementChange{&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Home: &home}, text})
	}

	for _, p := range c.placements() {
		old := rpc.FindPlacement(state, p.Name)
		verb := "change"
		if old == nil {
			verb = "add"
		}

		if differences := minus(fields(p), fields(old)); len(differences) > 0 {
			request := &rpc.ChangePlacement{
				Name: p.Name, Create: true, Home: &p.Home, Survive: &p.Survive, Regions: &rpc.RegionList{Names: p.Regions},
				Voters: &p.Voters, Learners: &p.Learners, MinShards: &p.MinShards,
			}
			text := fmt.Sprintf("%s the placement %s: %s", verb, p.Name, strings.Join(differences, ", "))
			all = append(all, placementChange{request, text})
		}
	}
	return all
}

// fields returns a placement's settings as texts, such as "voters 3", both to compare and to print them. p may be nil.
func fields(p *rpc.Placement) []string {
	return []string{
		"home " + cmp.Or(p.GetHome(), "none"), "survive " + p.GetSurvive(), "regions " + cmp.Or(strings.Join(p.GetRegions(), " "), "all"),
		fmt.Sprint("voters ", p.GetVoters()), fmt.Sprint("learners ", p.GetLearners()), fmt.Sprint("shards ", p.GetMinShards()),
	}
}

// minus removes the elements of others from all, in place.
func minus(all, others []string) []string {
	return slices.DeleteFunc(all, func(s string) bool { return slices.Contains(others, s) })
}

// checkPlacements refuses placements that cannot be applied, or that the described nodes are not enough for.
func (c *Change) checkPlacements(p *Plan, l Live) {
	state := l.Core.GetState()

	// After the change, core has the described nodes, and the members outside the fleet.
	future := &rpc.ControlState{}
	for _, n := range c.want.nodes() {
		future.Nodes = append(future.Nodes, &rpc.Node{Id: n.Name, Region: n.Region, Voter: n.Votes})
	}
	_, foreign := c.surplusMembers(l)
	for _, n := range state.GetNodes() {
		if slices.Contains(foreign, n.GetId()) {
			future.Nodes = append(future.Nodes, n)
		}
	}

	for _, described := range c.placements() {
		if err := plan.Check(future, described); err != nil {
			p.Refused.addf("placements", "change it, or the voters and learners of the clusters", "%v", err)
		}
	}

	// Placements that the fleet file does not describe stay, so they need enough nodes too.
	for _, other := range state.GetPlacements() {
		isPlainDefault := other.GetName() == rpc.DefaultPlacement && other.GetVoters() == 0 && len(other.GetRegions()) == 0
		if c.describes(other.GetName()) || isPlainDefault {
			continue
		}

		p.Notes = append(p.Notes, fmt.Sprintf("the placement %s is not under placements, and stays as it is; barrage placement changes or removes it", other.GetName()))
		other = proto.CloneOf(other)
		if other.Name == rpc.DefaultPlacement {
			other.Home = c.want.home()
		}
		if err := plan.Check(future, other); err != nil && (c.needsCore() || c.movesHome()) {
			p.Refused.addf("regions", "keep the nodes, or first change it with barrage placement set", "%v", err)
		}
	}

	// If core cannot be read, only the previous fleet file shows whether anything has to change.
	previous := c.earlierFleet(func(*spec.Fleet) bool { return true })
	edited := previous != nil && len(c.in.Want.Placements) > 0 && !reflect.DeepEqual(previous.FullPlacements(), c.in.Want.FullPlacements())
	changed := c.movesHome() || edited

	switch changes := c.placementChanges(l); {
	case len(c.have) == 0 && len(c.in.Want.Placements) > 0:
		p.Notes = append(p.Notes, "the placements are applied by the next rollout, when core runs")
	case l.Core == nil && changed && !p.Members:
		p.Refused.addf("placements", "this needs a core with a majority, and an operator's certificate in --tls", "a placement or core.home has to change, but core cannot be read: %s", l.NoCore)
	case l.Core == nil && len(c.in.Want.Placements) > 0:
		p.Unseen = append(p.Unseen, "whether core has the placements: "+l.NoCore)
	case len(changes) > 0 && state.GetLevel() < rpc.LevelPlacements:
		p.Refused.addf("placements", "first roll out only the new version, and see barrage core level",
			"placements and core.home can change from level %d on, and the cluster uses level %d", rpc.LevelPlacements, rpc.AsLevel(state.GetLevel()))
	}

	home := c.want.home()
	homeHasVoter := slices.ContainsFunc(future.Nodes, func(n *rpc.Node) bool { return n.Voter && n.Region == home })
	if c.movesHome() && home != "" && !homeHasVoter {
		p.Refused.addf("core.home", "give it a voter, or choose another region", "region %s has no core node that votes, so no leader can move there", home)
	}
}

// changePlacement sends core the next change of a placement. It comes after new nodes have joined, and before old ones leave.
func (c *Change) changePlacement(l Live) *Action {
	if why := l.whyCoreUnknown(); why != "" && (len(c.in.Want.Placements) > 0 || c.movesHome()) {
		return waitf("core's placements are not known: %s", why)
	}

	if all := c.placementChanges(l); len(all) > 0 {
		return &Action{Kind: SetPlacement, Placement: all[0].change, Text: all[0].text}
	}
	return nil
}

// awaitPlacements waits until core has moved all rooms and replicas. The time for that depends on the amount
// of data, so the wait has a time limit only if core reports that a placement is blocked.
func (c *Change) awaitPlacements(l Live) (wait *Action) {
	state := l.Core.GetState()
	for _, p := range state.GetPlacements() {
		work := rpc.Work(state, p.GetName())
		// Skip placements that are complete, and those that this change does not affect.
		if work == nil || !c.needsCore() && !c.describes(p.GetName()) && !c.movesHome() {
			continue
		}

		wait = waitf("placement %s: %s", p.GetName(), strings.Join(work.GetSteps(), "; "))
		if work.GetBlocked() {
			return wait
		}
		wait.Kind = WaitForUser // no user has to act, but this kind has no time limit
	}
	return wait
}
