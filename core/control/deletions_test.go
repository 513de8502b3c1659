package control_test

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestDeletionRecordsAreBounded(t *testing.T) {
	need.Tier(t, need.Slow)
	r := newReplica()
	add := func(room string, n int) control.Deletions {
		cmd := &rpc.ControlCommand{Op: &rpc.ControlCommand_RoomDeletion{RoomDeletion: &rpc.RoomDeletion{Room: room, Cleared: room == "cleared"}}}
		r.must(t, 1000, slices.Repeat([]*rpc.ControlCommand{cmd}, n)...)
		r.reload(t)
		counts := control.NewCounts()
		if err := machine.All(&r.store, counts.Add); err != nil {
			t.Fatal(err)
		}
		return counts.Deletions
	}
	r.must(t, 1000, initCluster(), putNode(levelNode("a", rpc.Level, nil)))
	if got := add("early", 1); len(got.Records) != 0 {
		t.Fatal("a deletion was recorded below its level")
	}
	r.must(t, 1000, raiseLevel(rpc.Level))
	if got := add("oldest", 1); len(got.Records) != 1 || got.Dropped {
		t.Fatalf("got %v", got)
	}

	// Clearings push out only each other.
	if got := add("cleared", control.MaxDeletions+1); len(got.Records) != control.MaxDeletions+1 || !got.Dropped || got.Records[0].Room != "oldest" {
		t.Errorf("%d records from %v on; dropped: %t", len(got.Records), got.Records[0], got.Dropped)
	}
	if got := add("newer", control.MaxDeletions); len(got.Records) != 2*control.MaxDeletions || !got.Dropped || got.Records[0].Room != "newer" {
		t.Errorf("%d records from %v on; dropped: %t", len(got.Records), got.Records[0], got.Dropped)
	}
}
