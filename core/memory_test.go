package core_test

import (
	"log/slog"
	"math"
	"runtime/debug"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// memoryBudget is the simulated budget of a node. It is large, so that the test itself is not limited.
const memoryBudget = 1 << 40

func TestVoterWithoutMemoryStopsOnlyNewRooms(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 3)
	existing := roomOf(t, c.newest(), 1, "lobby")
	fresh := roomOf(t, c.newest(), 1, "fresh")
	leader, follower := c.roles(1)
	c.say(leader, existing, "one")

	follower.memoryUsed.Store(memoryBudget * 9 / 10)
	c.warns(follower, "no memory for new rooms")
	await.True(t, "the leader knows", func() bool { return leader.Shard(1).Shortage() == rpc.Shortage_SHORTAGE_ROOMS })

	e := c.attach(leader, 7, 1)
	e.publish(fresh, "ann", "first", "first")
	if code := e.lastCode(); code != protocol.Overloaded {
		t.Errorf("a message to a new room: got %s, want overloaded", code)
	}
	e.publish(existing, "ann", "two", "two")
	if code := e.lastCode(); code != protocol.OK {
		t.Errorf("a message to an existing room: got %s, want ok", code)
	}

	// The node opens its data although it is above its budget, and has applied the same as the others.
	follower.memoryUsed.Store(2 * memoryBudget)
	c.restart(follower)
	c.shows(follower, existing, "ann one", "ann two")

	// A voter that is down stops nothing.
	follower.kill(t)
	await.True(t, "the leader forgets", func() bool { return leader.Shard(1).Shortage() == rpc.Shortage_SHORTAGE_NONE })
	c.say(leader, fresh, "one")
}

// Without Go's memory limit, loading needs up to twice the memory of the data. The test is not parallel, because that limit
// applies to the whole process.
func TestMemoryIsLimitedWhileDataIsLoaded(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))

	for name, shared := range map[string]bool{"own process": false, "with an edge": true} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 0)
			cfg := c.config(1)
			cfg.MemoryBudget = memoryBudget

			// A node measures its disk for the first time before it opens its store.
			limitAtOpen := sync.OnceValue(func() int64 { return debug.SetMemoryLimit(-1) })
			opts := core.Options{Credentials: c.credentials(pki.Core, cfg.Node), Log: slog.New(slog.DiscardHandler), SharesProcess: shared}
			opts = opts.WithDisk(func() (free, total uint64) {
				limitAtOpen()
				return diskSize, diskSize
			})

			started, err := core.Start(t.Context(), cfg, opts)
			if err != nil {
				t.Fatal(err)
			}
			if err := started.Kill(); err != nil {
				t.Fatal(err)
			}

			if got := limitAtOpen(); got != memoryBudget {
				t.Errorf("Go's memory limit was %d while the data was loaded, want the budget", got)
			}
			if got := debug.SetMemoryLimit(-1); got != math.MaxInt64 {
				t.Errorf("the node has left a limit of %d", got)
			}
		})
	}
}
