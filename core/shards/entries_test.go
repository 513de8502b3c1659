package shards

import (
	"testing"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A shard's time may leap when the nodes learn how long they were down. Leases could not be renewed meanwhile, so
// they must not expire.
func TestLeasesSurviveALeapOfTime(t *testing.T) {
	const now, late = 1_800_000_000_000, 1_800_000_000_000 + 8*60*60*1000
	lease := encode(&rpc.Command{Op: &rpc.Command_Lease{Lease: &rpc.Lease{Edge: "e", Region: "r", TtlMs: 15_000}}})
	entries := map[uint32][]byte{
		ControlID: append(
			ControlSection(&rpc.ControlCommand{Op: &rpc.ControlCommand_Init{Init: &rpc.Init{
				Cluster: "c", Placements: []*rpc.Placement{{Name: "default", Survive: "zone", Shards: []uint32{1}}},
			}}}),
			ControlSection(&rpc.ControlCommand{Op: &rpc.ControlCommand_PutEdge{PutEdge: &rpc.PutEdge{Edge: &rpc.Edge{Incarnation: 7, Name: "e", Region: "r", TtlMs: 15_000}}}})...),
		1: room.AppendSection(nil, 7, 1, 1, rpc.PackCommands(lease)),
	}
	for shard, sections := range entries {
		var store machinetest.Memory
		m, codec := NewMachine(shard), NewCodec(shard)
		apply := func(index uint64, at int64, sections []byte) any {
			effects, err := m.Apply(index, codec.Frame(nil, at, sections), &store)
			if err != nil {
				t.Fatal(err)
			}
			return effects
		}
		apply(1, now, sections)
		apply(2, late, codec.Leap(m))
		if shard == ControlID {
			if edges := m.(*control.Control).State().GetEdges(); len(edges) != 1 {
				t.Errorf("%d edges are attached", len(edges))
			}
			continue
		}
		again := apply(3, late, room.AppendSection(nil, 7, 1, 2, rpc.PackCommands(lease))).(*room.Effects)
		if code := again.Sections[0].Reset; code != 0 {
			t.Errorf("the edge's lane was removed: %s", code)
		}
	}
}
