package e2e

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/ops/need"
)

// 200 publishers in 50 rooms pipeline and retry blindly while the leader, a
// follower, an edge and then all cores at once are killed and started again.
// What the clients saw proves C1 and C2 (docs/internals/fault-search.md).
func TestNothingIsLostDoubledOrReorderedUnderKills(t *testing.T) {
	need.Tier(t, need.Smoke)
	t.Parallel()
	s := seed(t)
	source := rand.New(rand.NewPCG(s, 1))
	c := rig.StartCluster(t, rig.ClusterOptions{Shards: 8})
	l := rig.StartLoad(t, c, rig.LoadOptions{Rooms: 50, PerRoom: 4, Interval: 200 * time.Millisecond, Seed: s})
	l.Progress(t, 500)

	restart := func(what string, victims ...*rig.Process) {
		time.Sleep(between(source, 200*time.Millisecond, time.Second)) // when the fault comes
		for _, p := range victims {
			p.Kill()
		}
		away := between(source, 500*time.Millisecond, 3*time.Second)
		time.Sleep(away) // how long they are down
		rig.Launch(t, victims...)
		t.Logf("%s: away for %v, then 500 acknowledgements in %v", what, away.Round(time.Millisecond), l.Progress(t, 500).Round(time.Millisecond))
	}
	leader := c.Leader(t)
	restart("kill -9 the leader", c.Cores[leader])
	restart("kill -9 a follower", c.Cores[(c.Leader(t)+1+source.IntN(rig.CoreCount-1))%rig.CoreCount])
	restart("kill -9 an edge", c.Edges[source.IntN(rig.EdgeCount)])
	restart("kill -9 all cores at once", c.Cores...)

	l.Finish(t)
}
