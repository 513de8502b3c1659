package edges_test

import (
	"fmt"
	"testing"

	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Core keeps names again only at half the limit, and has dropped even those of edges where nothing has changed.
func TestRoomThatShrinksGetsItsNamesBack(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 1)
	c.setPolicies(&rpc.Policy{Pattern: "*", RosterLimit: 10})
	quiet, busy := c.startEdge(0, func(cfg *edgenode.Config) { cfg.Name = "edge-quiet" }), c.startEdge(0)
	watcher := quiet.connect("watcher")
	watcher.join(&wire.Join{Room: "lobby"})
	var users []*user
	for i := range 11 {
		users = append(users, busy.connect(fmt.Sprint("user-", i)))
		users[i].join(&wire.Join{Room: "lobby"})
	}
	for _, want := range []struct{ members, names int }{{12, 0}, {8, 0}, {4, 4}} {
		for ; len(users)+1 > want.members; users = users[1:] {
			_ = users[0].Close()
		}
		watcher.next(func(f *wire.ServerFrame) bool { return f.GetPresence().GetMembers() == uint64(want.members) })
		await.Success(t, fmt.Sprintf("%d members have %d names", want.members, want.names), func() error {
			watcher.send(&wire.ClientFrame{Command: &wire.ClientFrame_Members{Members: &wire.Members{Room: "lobby"}}})
			f := watcher.reply()
			if page := f.GetMembers(); page == nil || len(page.GetMembers()) != want.names || page.GetCountsOnly() != (want.names == 0) {
				return fmt.Errorf("got %v", f)
			}
			return nil
		})
	}
}
