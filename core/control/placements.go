package control

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// PlacementsAllowed returns the error for a cluster whose level cannot change placements, or nil.
func PlacementsAllowed(level uint32) *protocol.Error {
	if level >= rpc.LevelPlacements {
		return nil
	}
	return protocol.Errorf(protocol.Forbidden,
		"placements can be changed from level %d on, and the cluster uses level %d: see barrage core level", rpc.LevelPlacements, level)
}

// changePlacement gives a placement another home. The leaders of its shards then move there by themselves.
func (c *Control) changePlacement(actor string, in *rpc.ChangePlacement) *protocol.Error {
	if err := PlacementsAllowed(c.Level()); err != nil {
		return err
	}
	i := slices.IndexFunc(c.init.Placements, func(p *rpc.Placement) bool { return p.Name == in.Name })
	if i < 0 {
		return protocol.Errorf(protocol.NotFound, "unknown placement %.80q; barrage placement list shows them", in.Name)
	}
	if in.Home == nil || in.GetHome() == c.init.Placements[i].Home {
		return nil
	}
	if regions := c.regionsWithVoters(); in.GetHome() != "" && !slices.Contains(regions, in.GetHome()) {
		return protocol.Errorf(protocol.BadArgument, "region %.80q has no core node that votes, so no leader can move there: add one, or choose one of %s",
			in.GetHome(), strings.Join(regions, ", "))
	}
	c.init = proto.CloneOf(c.init) // State shares the placements
	c.init.Placements[i].Home = in.GetHome()
	c.putMessage([]byte{keyInit}, c.init)
	c.record(actor, "change_placement", fmt.Sprintf("%s: home %s", in.Name, cmp.Or(in.GetHome(), "none")))
	return nil
}

func (c *Control) regionsWithVoters() (regions []string) {
	for _, n := range c.nodes {
		if n.Voter {
			regions = append(regions, n.Region)
		}
	}
	slices.Sort(regions)
	return slices.Compact(regions)
}
