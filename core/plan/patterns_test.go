package plan_test

import (
	"testing"

	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestOverlappingPatterns(t *testing.T) {
	// tokyo has jp-*. The values are the placement of jp-a-vod if default has the other pattern, and if a policy has it.
	for other, want := range map[string][2]string{
		"de-*": {"tokyo", "tokyo"}, "*": {"tokyo", "tokyo"}, "j*p-*": {"tokyo", "tokyo"},
		"jp-a*": {"default", "rejected"}, "jp-*": {"rejected", "rejected"}, "*-vod": {"rejected", "rejected"},
	} {
		for i := range want {
			state := &rpc.ControlState{Placements: []*rpc.Placement{{Name: "default", Shards: []uint32{1}}, {Name: "tokyo", Rooms: []string{"jp-*"}}}}
			if i == 0 {
				state.Placements[0].Rooms = []string{other}
			} else {
				state.Policies = &rpc.Policies{Policies: []*rpc.Policy{{Pattern: other, Placement: "default"}}}
			}
			got := rpc.WantedPlacement(rpc.PlacementPolicies(state), "jp-a-vod")
			if plan.CheckPolicies(state) != nil {
				got = "rejected"
			}
			if got != want[i] {
				t.Errorf("%v: %s, want %s", state, got, want[i])
			}
		}
	}
}
