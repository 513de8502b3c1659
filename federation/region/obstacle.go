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
	others, edges := 0, 0          // active regions, and edges in them
	where := map[string]*Region{}  // region of each node, by id
	reachable := map[string]bool{} // by node id
	for i := range v.Regions {
		other := &v.Regions[i]
		for _, n := range other.Nodes {
			where[n.ID], reachable[n.ID] = other, n.Reachable
		}
		if other == r || other.State != rpc.RegionActive || len(other.Nodes)+len(other.Edges) == 0 {
			continue
		}
		others++
		edges += other.liveEdges()
	}
	switch {
	case others == 0:
		list = append(list, Obstacle{Kind: LastActive, Message: "no other region is active, so its clients could not connect anywhere; return another region to service first"})
	case edges == 0:
		list = append(list, Obstacle{Kind: NoEdge, Message: "the other active regions have no edge, so its clients could not connect anywhere; start edges there first"})
	}
	var stuck, stopped []uint32
	var placements []string // that have all voters of a shard here
	for _, s := range v.Shards {
		here, left := 0, 0 // voters in this region, and voters that remain when it and all inactive regions are off
		for _, id := range s.Voters {
			switch home := where[id]; {
			case home == r:
				here++
			case home != nil && home.State == rpc.RegionActive && reachable[id]:
				left++
			}
		}
		switch {
		case here == 0: // the region has no voter of this shard
		case here == len(s.Voters) && s.placement != "":
			if !slices.Contains(placements, s.placement) {
				placements = append(placements, s.placement)
			}
		case left == 0:
			stuck = append(stuck, s.Shard)
		case left <= len(s.Voters)/2:
			stopped = append(stopped, s.Shard)
		}
	}
	for _, name := range placements {
		list = append(list, Obstacle{Kind: NoLeader, Placement: name, Message: "placement " + name + " has all its voters in this region, so its leaders cannot leave and its rooms stop with the region; give it another home with barrage placement first"})
	}
	if len(stuck) > 0 {
		list = append(list, Obstacle{Kind: NoLeader, Message: names(stuck) + " cannot have a leader in another active region, because their voters are here or cannot be reached; start voters in other regions first"})
	}
	if len(stopped) > 0 {
		list = append(list, Obstacle{Kind: NoQuorum, Message: names(stopped) + " would have no majority without this region and the inactive ones: clients can move away, but its core nodes must keep running"})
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

// names lists shards as a text for people: "control and shards 1-3, 7".
func names(shards []uint32) string {
	var rooms []string
	control := false
	for i := 0; i < len(shards); i++ {
		from := shards[i]
		if from == 0 {
			control = true
			continue
		}
		for i+1 < len(shards) && shards[i+1] == shards[i]+1 {
			i++
		}
		if shards[i] == from {
			rooms = append(rooms, fmt.Sprint(from))
		} else {
			rooms = append(rooms, fmt.Sprintf("%d-%d", from, shards[i]))
		}
	}
	text := "shards " + strings.Join(rooms, ", ")
	if len(rooms) == 1 && !strings.Contains(rooms[0], "-") {
		text = "shard " + rooms[0]
	}
	switch {
	case len(rooms) == 0:
		return "control"
	case control:
		return "control and " + text
	}
	return text
}
