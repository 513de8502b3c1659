package recovery

import (
	"errors"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A recovery gives up a shard's data, so it must be exactly the one that the operator has confirmed.
func TestUnsafeRecoveryIsRefused(t *testing.T) {
	node := &rpc.Node{Id: "a", Region: "eu", Voter: true}
	responded := []*rpc.NodeStatus{{Node: node, DiskSpareBytes: new(uint64(1 << 40))}}

	for name, tc := range map[string]struct {
		req   *rpc.RecoveryRequest
		level uint32
		want  protocol.Code
	}{
		"an unknown shard":         {&rpc.RecoveryRequest{Shard: 9, Source: rpc.FromEmpty}, rpc.Level, protocol.NotFound},
		"during an upgrade":        {&rpc.RecoveryRequest{Shard: 1, Source: rpc.FromEmpty}, rpc.LevelRecovery - 1, protocol.Forbidden},
		"no source":                {&rpc.RecoveryRequest{Shard: 1}, rpc.Level, protocol.BadArgument},
		"a backup by other routes": {&rpc.RecoveryRequest{Shard: 1, Source: rpc.FromBackup, Backup: &rpc.RecoveryBackup{Cut: 7}}, rpc.Level, protocol.EpochChanged},
		"a plan for another node":  {&rpc.RecoveryRequest{Shard: 1, Source: rpc.FromEmpty, Node: "b"}, rpc.Level, protocol.EpochChanged},
	} {
		state := &rpc.ControlState{
			Level:      tc.level,
			Nodes:      []*rpc.Node{node},
			Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1}}},
		}

		if _, err := makePlan(state, responded, 0, tc.req); !errors.Is(err, &protocol.Error{Code: tc.want}) {
			t.Errorf("%s: got %v, want %s", name, err, tc.want.Name())
		}
	}
}
