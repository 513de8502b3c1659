package core_test

import (
	"testing"

	"github.com/barrage-im/barrage/protocol"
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
	await.True(t, "the leader knows", func() bool { return leader.Shard(1).MemoryFull() })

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
	await.True(t, "the leader forgets", func() bool { return !leader.Shard(1).MemoryFull() })
	c.say(leader, fresh, "one")
}
