package e2e

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestDeliveryUnderKills(t *testing.T) {
	need.Tier(t, need.Smoke)
	t.Parallel()
	killUnderLoad(t, 2, 6, time.Second)
}

func TestDeliveryUnderKillsWithManyPublishers(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	killUnderLoad(t, 8, 50, 3*time.Second)
}

// killUnderLoad kills and restarts the leader, a follower, an edge and then all core nodes at once,
// while four clients publish in each room. It checks C1 and C2 (docs/internals/fault-search.md).
func killUnderLoad(t *testing.T, shards, rooms int, maxDowntime time.Duration) {
	s, acks := seed(t), int64(10*rooms)
	source := rand.New(rand.NewPCG(s, 1))
	c := rig.StartCluster(t, rig.ClusterOptions{Shards: shards})
	l := rig.StartLoad(t, c, rig.LoadOptions{Rooms: rooms, PerRoom: 4, Interval: 200 * time.Millisecond, Seed: s})
	l.Progress(t, acks)

	restart := func(what string, victims ...*rig.Process) {
		time.Sleep(between(source, 200*time.Millisecond, time.Second)) // when the fault comes
		for _, p := range victims {
			p.Kill()
		}
		away := between(source, 500*time.Millisecond, maxDowntime)
		time.Sleep(away) // how long they are down
		rig.Launch(t, victims...)
		t.Logf("%s: away for %v, then %d acknowledgements in %v", what, away.Round(time.Millisecond), acks, l.Progress(t, acks).Round(time.Millisecond))
	}
	leader := c.Leader(t)
	restart("kill -9 the leader", c.Cores[leader])
	restart("kill -9 a follower", c.Cores[(c.Leader(t)+1+source.IntN(rig.CoreCount-1))%rig.CoreCount])
	restart("kill -9 an edge", c.Edges[source.IntN(rig.EdgeCount)])
	restart("kill -9 all cores at once", c.Cores...)

	l.Finish(t)
}
