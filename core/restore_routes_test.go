package core_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// fillShard says hello in rooms of a shard, and returns them.
func (c *cluster) fillShard(shard uint32) (rooms []string) {
	c.t.Helper()
	for i := range 12 {
		rooms = append(rooms, roomOf(c.t, c.newest(), shard, fmt.Sprint("room", i, "-")))
		c.say(c.nodes[0], rooms[i], "hello")
	}
	return rooms
}

func TestRestoreFindsEachRoomsShardByNewestRoutes(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, dir := startRegions(t, "eu"), t.TempDir()
	before, after, settings := filepath.Join(dir, "before"), filepath.Join(dir, "after"), filepath.Join(dir, "settings")
	rooms := c.fillShard(1)
	c.command(c.nodes[0], "backup", "--out", before)
	for _, shard := range []uint32{1, 3} {
		c.split(shard)
		c.settle()
	}
	for _, room := range rooms {
		res, err := c.asOperator().ModerateRoom(t.Context(), &rpc.Moderate{Room: room, Action: "ban", User: "troll"})
		if err != nil || res.GetResult().GetCode() != 0 {
			t.Fatal(res, err)
		}
	}
	c.command(c.nodes[0], "backup", "--out", after)
	c.command(c.nodes[0], "backup", "--out", settings, "--only", "settings")
	routes := c.newest().GetRoutes()

	for _, sources := range []string{after, before + "," + settings} {
		c, n, output := restoreFrom(t, sources)
		if got := c.settle().GetRoutes(); !proto.Equal(got, routes) {
			t.Fatalf("the routes are %v, want %v\n%s", got, routes, output)
		}
		c.split(1) // the new cluster can grow
		c.settle()
		for _, room := range rooms {
			c.shows(n, room, "ann hello")
			if !slices.Equal(c.banned(n, room), []string{"troll"}) {
				t.Errorf("%s has lost its ban\n%s", room, output)
			}
		}
		stored := uint64(0)
		for _, shard := range rpc.RoomShards(c.newest()) {
			stored += c.leads(shard).Shard(shard).Status().GetRooms()
		}
		if stored > uint64(len(rooms)) {
			t.Errorf("the shards have %d rooms, want each of %d once", stored, len(rooms))
		}
	}
}

func TestRestorePublishesSplitThatWasCarriedOut(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, planned := startRegions(t, "eu", "eu", "eu"), filepath.Join(t.TempDir(), "planned")
	rooms := c.fillShard(1)
	c.nodes[2].kill(t) // the split waits for it
	eventually(t, "a split is planned", func() bool {
		_, _ = c.operator(c.nodes[0]).RequestSplit(t.Context(), &rpc.SplitShard{Shard: 1})
		state, _ := c.nodes[0].State()
		return state.GetLayout().GetPlanned().GetCut().GetSplit()
	})
	c.command(c.nodes[0], "backup", "--out", planned)
	c.start(c.nodes[2])
	routes := c.settle().GetRoutes()
	for _, room := range rooms {
		c.say(c.nodes[0], room, "again")
		c.shows(c.nodes[0], room, "ann hello", "ann again")
	}
	c.nodes[0].kill(t)
	data := c.nodes[0].cfg.Data
	if err := os.Truncate(filepath.Join(data, "shard-0", "snapshots", "mark"), 20); err != nil { // so control comes from the backup
		t.Fatal(err)
	}
	c, n, output := restoreFrom(t, planned+","+data)
	if state, _ := n.State(); !proto.Equal(state.GetRoutes(), routes) || state.GetLayout().GetPlanned() != nil {
		t.Fatalf("the routes are %v, want %v\n%s", state.GetRoutes(), routes, output)
	}
	for _, room := range rooms {
		c.shows(n, room, "ann hello", "ann again")
	}
}

func TestRenewNeedsEveryShardFromSomeNode(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu", "eu", "eu", "eu", "eu", "eu")
	rooms := map[uint32]string{1: roomOf(t, c.newest(), 1, "lobby"), 2: roomOf(t, c.newest(), 2, "lobby")}
	c.place(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Survive: new(rpc.SurviveZone)})
	c.settle()
	having := map[uint32]*node{}
	for shard, room := range rooms {
		c.say(c.nodes[0], room, "hello")
		having[shard] = c.leads(shard)
	}
	for _, n := range c.nodes {
		n.kill(t)
	}
	one, two := having[1].cfg.Data, having[2].cfg.Data
	refuses(t, "shard 2 is missing (placement default, on n", "renew", "--data", one, "--to", filepath.Join(t.TempDir(), "new"))
	refuses(t, "abandon only shards that no source has", "restore", "--from", one, "--abandon", "1", "--dry-run")

	renewed := filepath.Join(t.TempDir(), "new")
	offline(t, "renew", "--data", one+","+two, "--to", renewed)
	c, n, _ := restoreFrom(t, renewed)
	for _, room := range rooms {
		c.shows(n, room, "ann hello")
	}
	c.add()
	c.add()
	c.settle()
	if len(c.holders(1)) != 3 || len(c.holders(2)) != 3 {
		t.Errorf("the shards have spread to %v and %v", c.holders(1), c.holders(2))
	}

	c, n, output := restoreFrom(t, one, "--abandon", "2")
	c.shows(n, rooms[1], "ann hello")
	if seq := c.say(n, rooms[2], "anew")[0].GetSeq(); seq != 1 || !strings.Contains(output, "all rooms, settings and sanctions of shard 2") {
		t.Errorf("the abandoned shard's room goes on at %d\n%s", seq, output)
	}
}
