package view

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Placement is a set of shards, and where their leaders are.
type Placement struct {
	Name     string   `json:"name"`
	Shards   []uint32 `json:"shards"`
	Home     string   `json:"home,omitempty" doc:"region where the leaders should be; absent: any region"`
	Goal     string   `json:"goal" doc:"the loss that its rooms should survive: region or zone"`
	Survives string   `json:"survives" doc:"the loss that they survive now, by the regions of the voters"`
	AtHome   int      `json:"at_home" doc:"how many of the shards are led in the home region; without a home, how many have a leader"`
	Waiting  string   `json:"waiting,omitempty" doc:"for people: why the others are not"`
}

// Placements returns all placements.
func Placements(st *rpc.ClusterStatusResponse) []Placement {
	regionOf := map[string]string{}
	for _, n := range st.GetState().GetNodes() {
		regionOf[n.GetId()] = n.GetRegion()
	}
	statuses := map[uint32]*rpc.ShardStatus{}
	for _, s := range rpc.NewestShards(st.GetNodes()) {
		statuses[s.GetShard()] = s
	}
	all := []Placement{}
	for _, p := range st.GetState().GetPlacements() {
		v := Placement{Name: p.GetName(), Shards: p.GetShards(), Home: p.GetHome(), Goal: p.GetSurvive(), Survives: rpc.SurviveRegion}
		for _, id := range v.Shards {
			var voters []string
			for _, node := range statuses[id].GetVoters() {
				voters = append(voters, regionOf[node])
			}
			if rpc.Survives(voters) == rpc.SurviveZone {
				v.Survives = rpc.SurviveZone
			}
			switch leader := statuses[id].GetLeader(); {
			case leader == "":
				v.Waiting = fmt.Sprintf("shard %d has no leader", id)
			case v.Home == "" || regionOf[leader] == v.Home:
				v.AtHome++
			case !rpc.InActiveRegion(st.GetState(), v.Home):
				v.Waiting = fmt.Sprintf("region %s is not active", v.Home)
			case !slices.Contains(voters, v.Home):
				v.Waiting = fmt.Sprintf("shard %d has no voter in %s", id, v.Home)
			default:
				v.Waiting = fmt.Sprintf("%s leads shard %d until a voter in %s answers and has caught up", leader, id, v.Home)
			}
		}
		all = append(all, v)
	}
	return all
}
