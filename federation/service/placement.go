package service

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Placement says where some rooms should be stored, and where they are.
type Placement struct {
	Name      string   `json:"name"`
	Shards    []uint32 `json:"shards"`
	Home      string   `json:"home,omitempty" doc:"region where the leaders should be; absent: any region"`
	Goal      string   `json:"goal" doc:"the loss that its rooms should survive: region or zone"`
	Survives  string   `json:"survives,omitempty" doc:"the loss that they survive now, by the voters: region, zone or nothing; absent: it has no shard"`
	Voters    uint32   `json:"voters" doc:"of each shard; 0: every node has every shard"`
	Learners  uint32   `json:"learners" doc:"copies of each shard outside the home region, without a vote"`
	MinShards uint32   `json:"min_shards" doc:"its shards are split until there are this many"`
	Patterns  []string `json:"patterns" doc:"its own, and those of the policies that choose it; default also has the rooms without a policy"`
	Rooms     []string `json:"rooms,omitempty" doc:"its own patterns, which take precedence over the policies"`

	Regions  []string   `json:"regions,omitempty" doc:"the only regions that may store its rooms; absent: all"`
	Confined *time.Time `json:"confined_since,omitempty" doc:"since when its rooms are stored only in these regions; absent: not yet"`

	AtHome  int      `json:"at_home" doc:"how many of the shards are led in the home region; without a home, how many have a leader"`
	Waiting string   `json:"waiting,omitempty" doc:"for people: why the others are not"`
	Steps   []string `json:"steps,omitempty" doc:"for people: what remains to be done; absent: rooms and replicas are in place"`
	Blocked bool     `json:"blocked,omitempty" doc:"a step needs an operator"`
	Paused  bool     `json:"paused,omitempty" doc:"an operator has paused the steps of all placements"`

	Details []PlacedShard `json:"shard_details"`
}

// PlacedShard is one shard of a placement, as its replicas report it.
type PlacedShard struct {
	Shard    uint32       `json:"shard"`
	Rooms    uint64       `json:"rooms"`
	Bytes    uint64       `json:"bytes" doc:"on the disk of one replica, roughly"`
	Leader   string       `json:"leader,omitempty"`
	Voters   []PlacedNode `json:"voters" doc:"empty: no replica answers"`
	Learners []PlacedNode `json:"learners"`
	Survives string       `json:"survives" doc:"region, zone or nothing, by the number and the regions of the voters"`
	Splits   bool         `json:"splits,omitempty" doc:"an operator has asked for a split, which is not done yet"`
}

// PlacedNode is a core node that has a replica.
type PlacedNode struct {
	Node   string `json:"node"`
	Region string `json:"region"`
}

// Placements returns all placements.
func Placements(st *rpc.ClusterStatusResponse) []Placement {
	state := st.GetState()
	shards := placedShards(st)

	all := []Placement{}
	for _, p := range state.GetPlacements() {
		work := rpc.Work(state, p.GetName())
		v := Placement{
			Name: p.GetName(), Shards: append([]uint32{}, p.GetShards()...), Home: p.GetHome(), Goal: p.GetSurvive(),
			Voters: p.GetVoters(), Learners: p.GetLearners(), MinShards: p.GetMinShards(), Regions: p.GetRegions(),
			Patterns: patterns(rpc.PlacementPolicies(state), p.GetName()), Rooms: p.GetRooms(), Details: []PlacedShard{},
			Steps: work.GetSteps(), Blocked: work.GetBlocked(), Paused: state.GetLayout().GetPaused(),
		}
		if len(v.Regions) > 0 && p.GetConfinedMs() != 0 {
			v.Confined = new(time.UnixMilli(p.GetConfinedMs()).UTC())
		}
		for _, id := range v.Shards {
			v.add(state, shards[id])
		}
		all = append(all, v)
	}
	return all
}

// FindPlacement returns one placement, or nil.
func FindPlacement(st *rpc.ClusterStatusResponse, name string) *Placement {
	for _, p := range Placements(st) {
		if p.Name == name {
			return &p
		}
	}
	return nil
}

func placedShards(st *rpc.ClusterStatusResponse) map[uint32]PlacedShard {
	regionOf := map[string]string{}
	for _, n := range st.GetState().GetNodes() {
		regionOf[n.GetId()] = n.GetRegion()
	}
	statuses := map[uint32]*rpc.ShardStatus{}
	for _, s := range rpc.NewestShards(st.GetNodes()) {
		statuses[s.GetShard()] = s
	}

	all := map[uint32]PlacedShard{}
	for _, id := range rpc.RoomShards(st.GetState()) {
		s := statuses[id]
		v := PlacedShard{Shard: id, Rooms: s.GetRooms(), Bytes: s.GetBytes(), Leader: s.GetLeader(), Voters: []PlacedNode{}, Learners: []PlacedNode{}}
		for _, node := range s.GetVoters() {
			v.Voters = append(v.Voters, PlacedNode{node, regionOf[node]})
		}
		for _, node := range s.GetNonvoters() {
			v.Learners = append(v.Learners, PlacedNode{node, regionOf[node]})
		}

		voters := s.GetVoters()
		if len(voters) == 0 { // no replica responds
			voters = rpc.ReplicasOf(st.GetState(), id).GetVoters()
		}
		v.Survives = rpc.VotersSurvive(st.GetState(), voters)
		v.Splits = slices.Contains(st.GetState().GetLayout().GetSplits(), id)
		all[id] = v
	}
	return all
}

// add appends a shard to the placement's details, and updates Survives, AtHome and Waiting.
func (v *Placement) add(state *rpc.ControlState, s PlacedShard) {
	v.Details = append(v.Details, s)

	// A placement survives only what its weakest shard survives.
	bestToWorst := []string{"", rpc.SurviveRegion, rpc.SurviveZone, rpc.SurviveNothing}
	if slices.Index(bestToWorst, s.Survives) > slices.Index(bestToWorst, v.Survives) {
		v.Survives = s.Survives
	}

	switch {
	case s.Leader == "":
		v.Waiting = fmt.Sprintf("shard %d has no leader", s.Shard)
	case v.Home == "" || slices.Contains(s.Voters, PlacedNode{s.Leader, v.Home}):
		v.AtHome++
	case !rpc.InActiveRegion(state, v.Home):
		v.Waiting = fmt.Sprintf("region %s is not active", v.Home)
	case !slices.ContainsFunc(s.Voters, func(n PlacedNode) bool { return n.Region == v.Home }):
		v.Waiting = fmt.Sprintf("shard %d has no voter in %s", s.Shard, v.Home)
	default:
		v.Waiting = fmt.Sprintf("%s leads shard %d until a voter in %s answers and has caught up", s.Leader, s.Shard, v.Home)
	}
}

// patterns returns the patterns of the policies that choose a placement. It leaves out the patterns
// of moderation feeds, because a feed is always stored with its room.
func patterns(policies []*rpc.Policy, placement string) []string {
	all := []string{}
	for i, p := range policies {
		repeated := func(q *rpc.Policy) bool { return q.GetPattern() == p.GetPattern() }
		if !protocol.IsFeed(p.GetPattern()) && cmp.Or(p.GetPlacement(), rpc.DefaultPlacement) == placement && !slices.ContainsFunc(policies[:i], repeated) {
			all = append(all, p.GetPattern())
		}
	}
	return all
}
