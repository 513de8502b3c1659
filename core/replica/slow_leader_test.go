package replica

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestSlowNodeLosesAllShardsAndEarnsThemBack(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	var writeDelay atomic.Int64
	c := three(t, func(cfg *Config) {
		cfg.LeaderPriority = func(_ uint32, node string) int { return 1 + strings.Count(node, "a") }
		if cfg.Node == "a" {
			cfg.hooks.store = func() error {
				time.Sleep(time.Duration(writeDelay.Load()))
				return nil
			}
		}
	}, 0, 1)
	home := c.nodes["a"]
	leadersAtHome := func() bool {
		c.put(1, "shard 0 stays idle")
		return c.leader(0) == home && c.leader(1) == home
	}
	eventually(t, "a to lead", leadersAtHome)

	writeDelay.Store(int64(250 * time.Millisecond))
	eventually(t, "b to report a", func() bool {
		c.put(1, "slow")
		return testutil.ToFloat64(c.nodes["b"].metrics.nodeSlow.WithLabelValues("a")) == 1
	})
	eventually(t, "a to know that it is slow", home.LooksSlow)
	eventually(t, "both shards to leave a", func() bool { return c.leader(0) != home && c.leader(1) != home })

	writeDelay.Store(0)
	eventually(t, "a to lead again", leadersAtHome)
	c.equal(1)
}
