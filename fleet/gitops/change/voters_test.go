package change

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestVotersCombineCoreAndPods(t *testing.T) {
	c := must(New(input("sha256:1", "sha256:2")))
	old, target := c.have["eu-1"].template("core-eu-1"), c.want["eu-1"].template("core-eu-1")
	up, down, done := Pod{Ready: true, Template: old}, Pod{Template: old}, Pod{Ready: true, Template: target}
	pods := func(ready int64, list ...Pod) CorePods {
		seen := CorePods{Pods: map[string]Pod{}, Ready: map[string]int64{"core-eu-1": ready}}
		for i, p := range list {
			seen.Pods[fmt.Sprint("core-eu-1-", i)] = p
		}
		return seen
	}
	rejoined := healthy(c).Core
	rejoined.Nodes[0].Node.Id += ".2"
	unseen := withPlacements(c, inEU()).Core // no node reports shard 2
	unseen.Nodes[0].Shards = unseen.Nodes[0].Shards[:1]
	unseen.State.Layout = &rpc.Layout{Replicas: []*rpc.Replicas{{Shard: 2, Voters: []string{"core-eu-1-0", "a", "b"}}}}
	for name, x := range map[string]struct {
		core *rpc.ClusterStatusResponse
		pods CorePods
		want string
	}{
		"nothing is read":         {nil, CorePods{}, "not known"},
		"all replicas ready":      {nil, pods(3), ""},
		"some replicas ready":     {nil, pods(2), "not known"},
		"no replica ready":        {nil, pods(0), ""},
		"a pod is down":           {nil, pods(3, down, up, up), "core-eu-1-0 is down"},
		"a pod is missing":        {nil, pods(2, up, up), "core-eu-1-2 is down"},
		"only that pod changes":   {nil, pods(2, done, done, down), ""},
		"only core is read":       {healthy(c).Core, CorePods{}, ""},
		"core knows it first":     {healthy(c, "core-eu-1-0").Core, pods(3, up, up, up), "core-eu-1-0 is not known"},
		"a stopping pod answers":  {healthy(c).Core, pods(3, Pod{Stopping: true}, up, up), "core-eu-1-0 is down"},
		"a lost disk still votes": {rejoined, pods(3), "former member"},
		"a shard is not reported": {unseen, pods(3), "shard 2"},
	} {
		err := Voters(c.have, c.want, Live{Core: x.core, Clusters: map[string]Cluster{"eu-1": {CorePods: x.pods}}}).Check("eu-1")
		if (err == nil) != (x.want == "") || !strings.Contains(fmt.Sprint(err), x.want) {
			t.Errorf("%s: %v; want %q", name, err, x.want)
		}
	}
	contains(t, must(c.Plan(healthy(c, "core-eu-1-0"))).Notes, "eu-1 has to wait")
	small := healthy(c)
	small.Core.Nodes[0].Shards[0].Voters = []string{"core-eu-1-0"}
	contains(t, must(c.Plan(small)).Steps, smallShard)
}

func TestPartlyBrokenVoters(t *testing.T) {
	c := must(New(input("sha256:1", "sha256:2")))
	// Each word is a node, and each letter its replica of a shard: leader, follower, behind or stopped.
	// A candidate has lost its leader, but its node stays ready, as it may with placements.
	for nodes, want := range map[string]string{
		"fsf fsf lsl": "",
		"fbf fbf lll": "",
		"fbf ffb lll": "",
		"sff sff sll": "",
		"fsf ffs lll": "shard 2", // it depends on the first node
		"ssf sfs sll": "could cost a shard",
		"fff fbf lll": "core-eu-1-1", // a ready voter waits for one that is not
		"fff fcf lll": "core-eu-1-1 does not follow the leader",
		"fcf fff lll": "",
		"fbf sss lll": "core-eu-1-1 is down",
	} {
		live := healthy(c, "learner-us-1-0")
		voters := live.Core.Nodes[0].Shards[0].Voters
		for i, replicas := range strings.Fields(nodes) {
			node := live.status(voters[i])
			node.Shards = nil
			for id, letter := range replicas {
				s := &rpc.ShardStatus{Shard: uint32(id), Voters: voters, State: "follower", Leader: voters[2]}
				switch letter {
				case 'l':
					s.State = "leader"
				case 'b':
					s.Problem = "behind"
				case 'c':
					s.State = "candidate"
					s.Leader = ""
				case 's':
					s.State, s.Leader, s.Problem = "stopped", "", "stopped"
				}
				node.Shards, node.Problem = append(node.Shards, s), node.Problem+s.Problem
			}
		}
		state := Voters(c.have, c.want, live)
		for i := range state.Voters {
			state.Voters[i].Group, state.Voters[i].Restarts = state.Voters[i].Name, i < 2 // the third has the old version
		}
		if err := state.Check(voters[0]); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v; want %q", nodes, err, want)
		}
		if state.Check(voters[0], voters[1]) == nil {
			t.Errorf("%s: two voters restart together", nodes)
		}
	}
}
