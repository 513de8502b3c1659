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
