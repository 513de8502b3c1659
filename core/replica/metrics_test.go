package replica

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func value(t *testing.T, m prometheus.Metric) float64 {
	t.Helper()
	var d dto.Metric
	if err := m.Write(&d); err != nil {
		t.Fatal(err)
	}
	return d.GetGauge().GetValue()
}

// The leader must count a missing replica as unreachable, and an isolated replica must report that it knows no
// leader. Alerts depend on both metrics.
func TestMetricsCountUnreachablePeers(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := three(t, steadyLeader)
	leader, followers := c.roles(1)
	lost := followers[0]
	c.setPartitioned(lost.cfg.Node, true)
	eventually(t, "the leader to report an unreachable peer", func() bool { return value(t, leader.Shard(1).metrics.unreachable) == 1 })
	eventually(t, "the isolated node to know no leader", func() bool { return value(t, lost.Shard(1).metrics.known) == 0 })
	if value(t, leader.Shard(1).metrics.known) != 1 {
		t.Error("the leader does not know itself")
	}
	c.setPartitioned(lost.cfg.Node, false)
	eventually(t, "all nodes to be connected", func() bool {
		missed := 0.0
		for _, m := range c.nodes {
			missed += value(t, m.Shard(1).metrics.unreachable)
		}
		return missed == 0 && value(t, lost.Shard(1).metrics.known) == 1
	})
}
