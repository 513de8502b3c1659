package drills

import (
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestWithoutQuorum(t *testing.T) {
	region := &rpc.Drill{Part: rpc.PartRegion, Name: "us"}
	link := &rpc.Drill{Part: rpc.PartPartition, Name: "eu", Other: "us"}
	voters := map[uint32][]string{0: {"eu", "us", "ap"}, 1: {"eu", "us", "ap"}, 2: {"eu2"}}

	// Each node that responds is followed by those that it reaches. Its region is the start of its name.
	for name, c := range map[string]struct {
		drill *rpc.Drill
		nodes string
		want  string
	}{
		"only the drill":                  {region, "eu:ap ap:eu eu2:", ""},
		"a second region is down":         {region, "eu:eu2 eu2:eu", "control 1"},
		"the drilled node still responds": {region, "eu:us us:eu eu2:", "control 1"},
		"the survivors' link is cut":      {region, "eu:eu2 ap:eu2 eu2:eu,ap", "control 1"},
		"it works in only one direction":  {region, "eu:ap ap: eu2:", "control 1"},
		"only a room shard is lost":       {region, "eu:ap ap:eu", "2"},
		"only the link":                   {link, "eu:us,ap us:eu,ap ap:eu,us eu2:", ""},
		"one end of the link is down":     {link, "eu:ap ap:eu eu2:", ""},
		"the third region is down":        {link, "eu:us us:eu eu2:", "control 1"},
	} {
		var states []*rpc.DrillState
		for node := range strings.FieldsSeq(c.nodes) {
			id, reaches, _ := strings.Cut(node, ":")
			status := &rpc.NodeStatus{Node: &rpc.Node{Id: id, Region: id[:2]}}
			for shard := range uint32(len(voters)) {
				if slices.Contains(voters[shard], id) || id == "eu" { // eu is a learner of the other shards
					status.Shards = append(status.Shards, &rpc.ShardStatus{Shard: shard, Voters: voters[shard]})
				}
			}
			states = append(states, &rpc.DrillState{Status: status, Reaches: strings.Split(reaches, ",")})
		}

		got := strings.Join(withoutQuorum(&rpc.ControlState{}, c.drill, states), " ")

		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
