package core_test

import (
	crand "crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// replaceDisk restarts a node with an empty data directory, and returns the old one.
func (c *cluster) replaceDisk(n *node) (old string) {
	c.t.Helper()
	if n.Core != nil {
		n.kill(c.t)
	}
	old, n.cfg.Data, n.cfg.Bootstrap, n.cfg.Join = n.cfg.Data, n.cfg.Data+"-new", false, nil
	for _, other := range c.nodes {
		if other != n && other.Core != nil {
			n.cfg.Join = append(n.cfg.Join, other.cfg.Advertise)
		}
	}
	c.start(n)
	return old
}

func TestReplacedNodeIsReadyOnlyWithItsVotes(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu", "eu", "eu")
	c.say(c.nodes[0], "lobby", "one")
	c.split(1)
	state := c.settle()
	for _, n := range c.nodes {
		// The pause stands in for a long copy.
		c.must(c.asOperator().SetLayoutPaused(t.Context(), &rpc.PauseLayout{Paused: true}))
		c.replaceDisk(n)
		await.True(t, "the node says what it waits for", func() bool {
			err := n.Ready()
			if err == nil {
				t.Fatalf("%s is ready without any rooms", n.Node())
			}
			return strings.Contains(err.Error(), "has 2 of its 3 voters")
		})
		c.must(c.asOperator().SetLayoutPaused(t.Context(), &rpc.PauseLayout{}))
		c.ready(n)
		for _, id := range rpc.RoomShards(state) {
			if s := n.Shard(id); s == nil || !slices.Contains(s.Status().GetVoters(), n.Node()) {
				t.Fatalf("%s is ready, but does not vote in shard %d", n.Node(), id)
			}
		}
	}
	c.shows(c.nodes[0], "lobby", "ann one")
}

// startTokyo starts three nodes in eu, which have control's votes, and one in jp, which alone has the rooms jp-*.
func startTokyo(t *testing.T, tokyo *rpc.ChangePlacement) (c *cluster, jp *node, shard uint32) {
	t.Helper()
	c = startRegions(t, "eu", "eu", "eu", "jp")
	c.place(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Home: new("eu"), Survive: new(rpc.SurviveZone), Voters: new(uint32(3))})
	c.place(tokyo, "jp-*")
	shard, _ = rpc.ShardOf(c.settle(), "jp-a")
	return c, c.nodes[3], shard
}

func TestLastCopyIsNeitherRemovedNorReplaced(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, jp, _ := startTokyo(t, inJapan(0))
	c.say(jp, "jp-a", "one")
	id := jp.Node()
	jp.kill(t)
	if res, err := c.asOperator().DropNode(t.Context(), &rpc.RemoveNode{Id: id}); err != nil || !strings.Contains(res.GetMessage(), "last copy") {
		t.Fatalf("removal: %v, %v; want a rejection", res, err)
	}
	disk := c.replaceDisk(jp) // as with a volume that is not mounted
	await.True(t, "the empty node may not join", func() bool { return strings.Contains(fmt.Sprint(jp.Ready()), "last copy") })
	jp.cfg.Data = disk
	c.restart(jp)
	c.shows(jp, "jp-a", "ann one")
}

func TestConfinementAppliesToLaterNodes(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, marked := startRegions(t, "jp"), crand.Text()
	c.say(c.nodes[0], "jp-a", marked)
	c.place(inJapan(0), "jp-*")
	c.settle()
	later := c.addIn("us")
	c.settle()
	if files := hasText(t, later, marked); len(files) > 0 {
		t.Errorf("the confined text is in %v", files)
	}
}
