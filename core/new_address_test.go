//go:build !race

// These tests change the address of a member that its leader still reaches. The race detector then reports hashicorp/raft,
// which reads the member's ID without the lock under which it replaces the address. That is harmless, as the ID stays the same.

package core_test

import (
	"fmt"
	"net"
	"testing"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/claim"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestOriginalIsRefusedAfterItsDirectoryHasMoved(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	original := c.nodes[2]
	moved := c.clone(original)
	original.kill(t)
	c.start(moved)
	c.expectVoters(c.nodes[0], c.nodes[1], moved)
	c.awaitResponse(moved)

	expectConflict(t, c.prepare(original)(t.Context()), moved)
}

func TestDisplaceOverridesTheRefusal(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for name, newcomerOf := range map[string]func(*cluster, *node) *node{"empty": (*cluster).namesake, "copy": (*cluster).clone} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 3)
			original := c.nodes[2]
			c.awaitResponse(original)
			newcomer := newcomerOf(c, original)

			newcomer.cfg.Displace = claim.Override{c.nodes[1].cfg.Advertise}
			expectConflict(t, c.prepare(newcomer)(t.Context()), original)

			newcomer.cfg.Displace = claim.Override{original.cfg.Advertise}
			c.start(newcomer)

			// Two processes must not go on with one ID.
			if newcomer.Node() == original.Node() {
				expectConflict(t, c.failure(original), newcomer)
			}
			c.expectVoters(c.nodes[0], c.nodes[1], newcomer)
		})
	}
}

func TestNodeThatRespondsAtItsOldAddressTooMayAdvertiseANewOne(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	renamed := c.nodes[2]
	_, port, _ := net.SplitHostPort(renamed.cfg.Listen)
	renamed.advertise = net.JoinHostPort("localhost", port)

	c.restart(renamed)

	c.expectVoters(c.nodes...)
}

// startWithDefaultHeartbeat is for tests in which nodes call each other at wrong addresses. Each heartbeat and each request for a
// vote then costs a TLS handshake at both ends, and this one process pays for all nodes. With quickHeartbeat, that takes more
// CPU time than it gets beside other tests.
func startWithDefaultHeartbeat(t *testing.T, n int) *cluster {
	t.Helper()
	return startWithHeartbeat(t, n, core.Default().Heartbeat)
}

func TestNodesThatSwapAddressesRejoin(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for name, size := range map[string]int{"the others have a quorum": 5, "the others have none": 3} {
		t.Run(name, func(t *testing.T) {
			c := startWithDefaultHeartbeat(t, size)
			second, third := c.nodes[1], c.nodes[2]

			for range 2 { // there and back
				second.cfg.Listen, third.cfg.Listen = third.cfg.Listen, second.cfg.Listen
				c.restart(second, third)
				c.expectVoters(c.nodes...)
			}
		})
	}
}

// Control keeps its quorum, but the room shards lose theirs, so no leader can change their addresses.
func TestVotersOfAPlacementRejoinAtNewAddresses(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu", "eu", "eu", "us", "ap")
	c.place(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Survive: new(rpc.SurviveZone), Home: new("eu")})
	c.settle()
	voters := c.nodes[:3]

	for _, n := range voters {
		n.cfg.Listen = "127.0.0.1:0"
	}
	c.restart(voters...)

	for _, n := range voters {
		await.Success(t, n.Node()+" follows the leader of a room shard", n.Shard(1).Problem)
	}
}

func TestNodeRejoinsAfterAnotherHasUsedItsAddress(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startWithDefaultHeartbeat(t, 5)
	borrower, owner := c.nodes[3], c.nodes[4]
	ownAddress := borrower.cfg.Listen

	owner.kill(t)
	borrower.cfg.Listen = owner.cfg.Listen
	c.restart(borrower)
	borrower.cfg.Listen = ownAddress
	c.restart(borrower)

	// The owner's own logs show nothing of this, and no leader dials it any more.
	c.start(owner)
	c.expectVoters(c.nodes...)
}

// Containers get new IP addresses together, and find each other only through the names in join.
func TestNodesThatAllGetNewIPAddressesRejoin(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)

	var join []string
	for i, n := range c.nodes {
		ip := fmt.Sprint("127.0.0.", 11+i)
		_, port, _ := net.SplitHostPort(n.cfg.Listen)
		n.cfg.Listen = net.JoinHostPort(ip, port)
		n.dial = dialFrom(ip)
		join = append(join, n.cfg.Listen)
	}
	for _, n := range c.nodes {
		n.cfg.Join = join
	}
	c.restart(c.nodes...)

	c.expectVoters(c.nodes...)
}

func TestRestoredNodeMayReturnToItsOldAddress(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 2)
	lost, survivor := c.nodes[0], c.nodes[1]
	backups := t.TempDir()
	offline(t, c.backupOf(lost, "--out", backups)...)
	lost.kill(t)

	// The survivor still runs, so the restored node remembers the old addresses.
	restored := c.namesake(lost)
	offline(t, "restore", "--from", backups, "--data", restored.cfg.Data, "--advertise", "127.0.0.1:1", "--yes")
	c.start(restored)
	c.ready(restored)

	survivor.kill(t)
	survivor.cfg.Data = t.TempDir()
	third := &node{cfg: c.config(3)}
	c.nodes = append(c.nodes, third)
	for _, n := range []*node{survivor, third} {
		n.cfg.Join = []string{restored.cfg.Advertise}
		c.start(n)
		c.ready(n)
	}
	c.expectVoters(restored, survivor, third)
	c.awaitSavedPeers(restored)

	restored.cfg.Listen = lost.cfg.Listen
	c.restart(restored)

	c.expectVoters(restored, survivor, third)
}
