package core_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The simulated disk of a node, and what can be used of it before it is nearly full.
const diskSize, diskUsable = 100 << 30, 96 << 30

func (c *cluster) fillDisk(n *node) {
	c.t.Helper()
	n.diskUsed.Store(diskUsable + 1)
	c.warns(n, "nearly full")
}

func TestNearlyFullDiskRejectsOnlyNewContent(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu", "eu", "eu")
	room, first := roomOf(t, c.newest(), 1, "lobby"), c.leads(1)
	c.fillDisk(first)
	await.True(t, "a node with space leads", func() bool { return c.leads(1) != first })
	c.say(first, room, "one")

	for _, n := range c.nodes {
		c.fillDisk(n)
	}
	e := c.attach(first, 7, 1)
	e.publish(room, "ann", "two", "rejected text")
	if code := e.lastCode(); code != protocol.DiskFull {
		t.Errorf("a new message: %s", code)
	}
	e.publish(room, "ann", "one", "one")
	if res := e.last(); !res.GetDuplicate() {
		t.Errorf("a retry: %v", res)
	}
	e.send(moderateCommand(t, &rpc.Moderate{Room: room, Action: protocol.Ban, User: "eve", Actor: "mia", Rank: uint32(rpc.Rank_MODERATOR)}))
	if code := e.lastCode(); code != protocol.OK {
		t.Errorf("a ban behind the rejected message: %s", code)
	}
	if files := hasText(t, c.leads(1), "rejected text"); len(files) > 0 {
		t.Errorf("the rejected message takes space in %v", files)
	}
	c.setPolicy(&rpc.Policy{Pattern: "*", RetainAgeMs: 1000})
	await.True(t, "the message expires", func() bool {
		d, _ := c.operator(first).ShowRoom(t.Context(), &rpc.HeadRequest{Room: room})
		return d.GetFirst() == 2
	})
}

func TestMoveChecksTheSpaceOfItsTargets(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu")
	c.place(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Survive: new(rpc.SurviveZone), Voters: new(uint32(0)), Regions: &rpc.RegionList{Names: []string{"eu"}}})
	c.say(c.nodes[0], "jp-a", "one")
	jp := c.addIn("jp")
	c.fillDisk(jp)
	c.place(inJapan(0), "jp-*")
	await.True(t, "the move says why it waits", func() bool {
		return strings.Contains(strings.Join(steps(c.newest()), "\n"), "of disk space for the copy")
	})
	await.True(t, "the room has its new shard", func() bool {
		shard, _ := rpc.ShardOf(c.newest(), "jp-a")
		return shard > roomShards
	})
	shard, _ := rpc.ShardOf(c.newest(), "jp-a")
	if st := c.leads(shard).Shard(shard).Status(); slices.Contains(st.GetNonvoters(), jp.Node()) {
		t.Errorf("the copy has begun: %v", st)
	}
	jp.diskUsed.Store(0)
	c.settle()
	c.shows(jp, "jp-a", "ann one")
}
