package region

import (
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Obstacle is a reason not to drain a region.
type Obstacle struct {
	Kind    string `json:"kind" enum:"obstacle" doc:"last_active, no_edge, no_leader or no_majority"`
	Message string `json:"message"`

	Placement string `json:"-"` // that keeps its leaders in the region until operators change it
}

// Kinds of obstacles.
const (
	LastActive = "last_active" // core refuses to drain it
	NoEdge     = "no_edge"     // its clients would find no edge in other regions
	NoLeader   = "no_leader"   // some shards cannot have a leader elsewhere, so the region would never become empty
	NoQuorum   = "no_majority" // some shards would stop if it were switched off
)

func (v *View) obstacles(r *Region) (list []Obstacle) {
	if r.State != rpc.RegionActive && r.State != rpc.RegionDraining {
		return nil
	}

	activeRegions, edges := 0, 0     // active regions, and edges in them
	regionOf := map[string]*Region{} // region of each node, by id
	for i := range v.Regions {
		other := &v.Regions[i]
		for _, n := range other.Nodes {
			regionOf[n.ID] = other
		}
		if other == r || other.State != rpc.RegionActive || len(other.Nodes)+len(other.Edges) == 0 {
			continue
		}
		activeRegions++
		edges += other.liveEdges()
	}

	switch {
	case activeRegions == 0:
		list = append(list, Obstacle{Kind: LastActive, Message: "no other region is active, so its clients could not connect anywhere; return another region to service first"})
	case edges == 0:
		list = append(list, Obstacle{Kind: NoEdge, Message: "the other active regions have no edge, so its clients could not connect anywhere; start edges there first"})
	}

	return append(list, v.shardObstacles(r, regionOf)...)
}

// shardObstacles describes the shards that depend on the voters in r. The keys of regionOf are node ids.
func (v *View) shardObstacles(r *Region, regionOf map[string]*Region) (list []Obstacle) {
	var leaderless, withoutQuorum []uint32
	var placements []string // that have all voters of a shard here
	for _, s := range v.Shards {
		here, remaining := 0, 0 // voters in this region, and voters that remain when it and all inactive regions are off
		for _, id := range s.Voters {
			switch home := regionOf[id]; {
			case home == r:
				here++
			case home != nil && home.State == rpc.RegionActive && slices.Contains(s.working, id):
				remaining++
			}
		}

		switch {
		case here == 0: // the region has no voter of this shard
		case here == len(s.Voters) && s.placement != "":
			if !slices.Contains(placements, s.placement) {
				placements = append(placements, s.placement)
			}
		case remaining == 0:
			leaderless = append(leaderless, s.Shard)
		case remaining <= len(s.Voters)/2:
			withoutQuorum = append(withoutQuorum, s.Shard)
		}
	}

	for _, name := range placements {
		list = append(list, Obstacle{Kind: NoLeader, Placement: name, Message: "placement " + name + " has all its voters in this region, so its leaders cannot leave and its rooms stop with the region; give it another home with barrage placement first"})
	}
	if len(leaderless) > 0 {
		list = append(list, Obstacle{Kind: NoLeader, Message: describeShards(leaderless) + " cannot have a leader in another active region, because their voters are here or cannot be reached; start voters in other regions first"})
	}
	if len(withoutQuorum) > 0 {
		list = append(list, Obstacle{Kind: NoQuorum, Message: describeShards(withoutQuorum) + " would have no majority without this region and the inactive ones: clients can move away, but its core nodes must keep running"})
	}
	return list
}

// liveEdges counts the edges that accept clients.
func (r *Region) liveEdges() (n int) {
	for _, e := range r.Edges {
		if !e.Draining {
			n++
		}
	}
	return n
}

// describeShards describes a sorted list of shards. For example, 0, 1, 2, 3, 7 becomes "control and shards 1-3, 7".
func describeShards(shards []uint32) string {
	var ranges []string
	hasControl := false
	for i := 0; i < len(shards); i++ {
		from := shards[i]
		if from == 0 {
			hasControl = true
			continue
		}
		for i+1 < len(shards) && shards[i+1] == shards[i]+1 {
			i++
		}
		if shards[i] == from {
			ranges = append(ranges, fmt.Sprint(from))
		} else {
			ranges = append(ranges, fmt.Sprintf("%d-%d", from, shards[i]))
		}
	}

	text := "shards " + strings.Join(ranges, ", ")
	if len(ranges) == 1 && !strings.Contains(ranges[0], "-") {
		text = "shard " + ranges[0]
	}
	switch {
	case len(ranges) == 0:
		return "control"
	case hasControl:
		return "control and " + text
	}
	return text
}
