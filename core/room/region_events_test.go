package room_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestChangesOfRegionsBecomeEventsOnce(t *testing.T) {
	for shard, want := range map[uint32][]string{
		1: {"region.changed r1", "region.changed r2", "region.changed r3", "events.lost ", "region.changed r6"},
		2: nil, // another shard has them
	} {
		r := newReplica()
		for i, numbers := range [][]uint64{{1}, {1, 2, 3}, {1, 2, 3}, {6}} {
			table := &rpc.Webhooks{Version: uint64(i + 1), RegionShard: shard, Webhooks: []*rpc.Webhook{
				{Name: "other", Events: []string{rpc.EventMemberLeft}}, {Name: "w", Rooms: []string{"live:*"}},
			}}
			for _, n := range numbers {
				table.RegionChanges = append(table.RegionChanges, &rpc.RegionChange{Number: n, Region: fmt.Sprint("r", n)})
			}
			r.must(1000, fromLeader(raiseLevel(2), encode(&rpc.Command{Op: &rpc.Command_Webhooks{Webhooks: table}})))
			r.reload(t)
		}
		events, err := r.follow("w", room.QueueOf(""))
		var got []string
		for _, x := range events {
			got = append(got, x.Type+" "+x.Region)
		}
		if err != nil || !slices.Equal(got, want) || r.events("other") != "" {
			t.Errorf("shard %d: got %q, want %q: %v; the other webhook: %s", shard, got, want, err, r.events("other"))
		}
	}
}
