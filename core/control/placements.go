package control

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	maxPlacements = 64
	maxMinShards  = 256 // as for a new cluster
	maxLearners   = 8   // the leader sends each of them every entry
	defaultVoters = 3
)

var placementName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// ChangedPlacement returns a placement as a change would leave it, or nil if the change removes it. It does not check
// that there are enough nodes, because that may change at any time.
func ChangedPlacement(state *rpc.ControlState, in *rpc.ChangePlacement) (*rpc.Placement, *protocol.Error) {
	if err := rpc.FeaturePlacements.Require(rpc.AsLevel(state.GetLevel())); err != nil {
		return nil, err
	}

	old := rpc.FindPlacement(state, in.GetName())
	p := proto.CloneOf(old)
	switch {
	case old == nil && (!in.GetCreate() || in.GetRemove()):
		return nil, protocol.Errorf(protocol.NotFound, "unknown placement %.80q; barrage placement list shows them", in.GetName())
	case in.GetRemove():
		return nil, checkUnused(state, old)
	case old != nil:
		// An existing placement is changed below.
	case !placementName.MatchString(in.GetName()):
		return nil, protocol.Errorf(protocol.BadArgument, `placement %.80q: a name has 1 to 63 ASCII letters, digits and "._-", and begins with a letter or digit`, in.GetName())
	case len(state.GetPlacements()) >= maxPlacements:
		return nil, protocol.Errorf(protocol.Overloaded, "the cluster has %d placements, which is the limit: remove one", maxPlacements)
	default:
		p = &rpc.Placement{Name: in.GetName(), Survive: rpc.SurviveRegion, Voters: defaultVoters}
	}

	setIfGiven(&p.Home, in.Home)
	setIfGiven(&p.Survive, in.Survive)
	setIfGiven(&p.Learners, in.Learners)
	setIfGiven(&p.MinShards, in.MinShards)
	if in.Regions != nil {
		p.Regions = slices.Compact(slices.Sorted(slices.Values(in.Regions.Names)))
	}
	if in.Rooms != nil && state.GetLevel() >= rpc.LevelPlacementRooms { // older replicas ignore the field
		var err *protocol.Error
		if p.Rooms, err = roomPatterns(in.Rooms.Patterns); err != nil {
			return nil, err
		}
	}

	regionsChanged := !slices.Equal(p.Regions, old.GetRegions())
	if regionsChanged {
		p.ConfinedMs = 0 // it is no longer known that the rooms are stored only in the allowed regions
	}
	// 0 voters means that all nodes vote. These settings would have no effect then, so choose a number of voters.
	if p.Voters == 0 && (regionsChanged || p.Survive != old.GetSurvive() || p.Learners > 0) {
		p.Voters = defaultVoters
	}
	setIfGiven(&p.Voters, in.Voters)

	if err := checkPlacement(state, old, p); err != nil {
		return nil, protocol.Errorf(protocol.BadArgument, "%v", err)
	}
	return p, nil
}

func setIfGiven[T any](field, value *T) {
	if value != nil {
		*field = *value
	}
}

func checkPlacement(state *rpc.ControlState, old, p *rpc.Placement) error {
	var nodeRegions, voterRegions []string
	for _, n := range state.GetNodes() {
		if !n.Removed {
			nodeRegions = append(nodeRegions, n.Region)
		}
		if n.Voter {
			voterRegions = append(voterRegions, n.Region)
		}
	}

	list := func(regions []string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(regions))), ", ")
	}
	for _, region := range p.Regions {
		if !slices.Contains(nodeRegions, region) && !slices.Contains(old.GetRegions(), region) {
			return fmt.Errorf("region %.80q has no core node: add one, or choose from %s", region, list(nodeRegions))
		}
	}

	switch {
	case p.Survive != rpc.SurviveRegion && p.Survive != rpc.SurviveZone:
		return fmt.Errorf("survive %.80q: use region or zone", p.Survive)
	case !slices.Contains([]uint32{0, 3, 5, 7}, p.Voters):
		return fmt.Errorf("%d voters: use 3, 5 or 7, or all nodes", p.Voters)
	case p.Learners > maxLearners:
		return fmt.Errorf("%d learners; the limit is %d", p.Learners, maxLearners)
	case p.Learners > 0 && p.Voters == 0:
		return fmt.Errorf("%d learners: with all nodes as voters, each node has its own role; use 3, 5 or 7 voters, or no learners", p.Learners)
	case p.MinShards > maxMinShards:
		return fmt.Errorf("%d shards; the limit is %d", p.MinShards, maxMinShards)
	case p.Home != "" && p.Home != old.GetHome() && !slices.Contains(voterRegions, p.Home):
		return fmt.Errorf("region %.80q has no core node that votes, so no leader can move there: add one, or choose one of %s", p.Home, list(voterRegions))
	case p.Home != "" && len(p.Regions) > 0 && !slices.Contains(p.Regions, p.Home):
		return fmt.Errorf("the home %s is not one of the regions that may store the rooms (%s): change --home and --regions together", p.Home, list(p.Regions))
	}
	return nil
}

func checkUnused(state *rpc.ControlState, p *rpc.Placement) *protocol.Error {
	if p.Name == rpc.DefaultPlacement {
		return protocol.Errorf(protocol.Forbidden, "the placement %s cannot be removed: it has the rooms whose policy names none", p.Name)
	}
	for _, policy := range state.GetPolicies().GetPolicies() {
		if policy.Placement == p.Name {
			return protocol.Errorf(protocol.Forbidden, "the policy of pattern %q names the placement %s: change the policy first", policy.Pattern, p.Name)
		}
	}
	if len(p.Rooms) > 0 {
		return protocol.Errorf(protocol.Forbidden, "the placement %s still has room patterns: first run barrage placement set %[1]s --rooms ''", p.Name)
	}
	if len(p.Shards) > 0 || state.GetLayout().GetPlanned().GetPlacement() == p.Name {
		return protocol.Errorf(protocol.Unavailable, "the placement %s still has shards: wait until barrage placement show %[1]s lists none", p.Name)
	}
	return nil
}

// changePlacement stores what operators want. Control's leader then makes it true: see layoutStep.
func (c *Control) changePlacement(actor string, in *rpc.ChangePlacement) *protocol.Error {
	c.build() // so that c.state includes the earlier commands of this entry
	old := rpc.FindPlacement(c.state, in.GetName())
	p, err := ChangedPlacement(c.state, in)
	if err := cmp.Or(err, checkBasis(c.state, in.GetBasis())); err != nil {
		return err
	}
	if in.GetDryRun() || proto.Equal(old, p) {
		return nil
	}

	// old is nil if the placement is new, and p is nil if it is being removed.
	rehomed := proto.CloneOf(old)
	if old != nil {
		rehomed.Home = p.GetHome()
	}
	onlyHomeChanged := proto.Equal(rehomed, p)

	// Without a layout, every node has every shard, and the leaders move to a new home by themselves.
	if c.layout != nil || !onlyHomeChanged {
		c.changeDesiredLayout(func(l *rpc.Layout) { cancelSplit(l, l.GetPlanned().GetPlacement() == in.Name) })
	}

	c.editPlacements(func(init *rpc.Init) {
		i := slices.IndexFunc(init.Placements, func(q *rpc.Placement) bool { return q.Name == in.Name })
		switch {
		case i < 0:
			init.Placements = append(init.Placements, p)
		case p == nil:
			init.Placements = slices.Delete(init.Placements, i, i+1)
		default:
			init.Placements[i] = p
		}
	})
	if p == nil {
		c.record(actor, "remove_placement", in.Name)
		return nil
	}

	detail := fmt.Sprintf("%s: home %s", p.Name, cmp.Or(p.Home, "none"))
	if !onlyHomeChanged {
		detail += fmt.Sprintf(", survive %s, regions %s, voters %d, learners %d, shards %d",
			p.Survive, cmp.Or(strings.Join(p.Regions, " "), "all"), p.Voters, p.Learners, p.MinShards)
	}
	if !slices.Equal(old.GetRooms(), p.Rooms) {
		c.patternsChanged(c.state)
		detail += fmt.Sprintf(", rooms%s %v, before %v", acceptedNote(c.Level(), in.AcceptLoss), p.Rooms, old.GetRooms())
	}
	c.record(actor, "change_placement", detail)
	return nil
}

// editPlacements stores a changed copy, because State shares the placements.
func (c *Control) editPlacements(change func(*rpc.Init)) {
	c.init = proto.CloneOf(c.init)
	change(c.init)
	c.putMessage([]byte{keyInit}, c.init)
	c.changed = true
}

// patternsChanged finds the placements whose patterns select other rooms than in the state before. They no longer count
// as confined to their regions, and control's leader must plan again.
func (c *Control) patternsChanged(before *rpc.ControlState) {
	old := rpc.PlacementPolicies(before)
	next := rpc.PlacementPolicies(&rpc.ControlState{Policies: c.policies, Placements: c.init.Placements})
	var changed []string
	for _, p := range c.init.Placements {
		if !slices.EqualFunc(rpc.PlacementRules(old, p.Name), rpc.PlacementRules(next, p.Name), func(a, b *rpc.CutRule) bool { return proto.Equal(a, b) }) {
			changed = append(changed, p.Name)
		}
	}
	if c.layout == nil || changed == nil {
		return
	}

	c.changeDesiredLayout(func(l *rpc.Layout) {
		// A split without a Share selects its rooms by the old patterns. One with a Share uses a hash, so it stays valid.
		cancelSplit(l, l.GetPlanned().GetCut().GetShare() == 0 && slices.Contains(changed, l.GetPlanned().GetPlacement()))
	})
	c.editPlacements(func(init *rpc.Init) {
		for _, p := range init.Placements {
			if slices.Contains(changed, p.Name) {
				p.ConfinedMs = 0
			}
		}
	})
}

// regionChanged is called when a node has moved to another region with its files. A placement that does not allow the new
// region no longer counts as confined.
func (c *Control) regionChanged(from, to string) {
	for _, p := range c.init.Placements {
		if slices.Contains(p.Regions, from) && !slices.Contains(p.Regions, to) {
			c.editPlacement(p.Name, func(p *rpc.Placement) { p.ConfinedMs = 0 })
		}
	}
}
