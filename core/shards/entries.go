package shards

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// NewMachine makes the empty state machine of a shard, for replica.Config.
func NewMachine(shard uint32) machine.Machine {
	if shard == ControlID {
		return control.New()
	}
	return room.New(shard)
}

// NewCodec returns the functions that encode a shard's log entries, for replica.Config.
func NewCodec(shard uint32) replica.Codec {
	if shard == ControlID {
		return replica.Codec{
			Frame: room.AppendEntry, AppendWallTime: appendWallTime, Time: entryTime, // all shards frame their entries in the same way
			Tick: func() []byte {
				return ControlBatch(&rpc.ControlCommand{Actor: "control", Op: &rpc.ControlCommand_Tick{Tick: &rpc.ControlTick{}}})
			},
		}
	}
	term := func(node string) []byte {
		return LeaderBatch(&rpc.Command{Op: &rpc.Command_Term{Term: &rpc.Term{Node: node}}})
	}
	return replica.Codec{
		Frame: room.AppendEntry, AppendWallTime: appendWallTime, Time: entryTime, Term: term,
		Tick: func() []byte { return LeaderBatch(&rpc.Command{Op: &rpc.Command_Tick{Tick: &rpc.Tick{}}}) },
	}
}

// LeaderBatch makes a batch with one command of the shard's own leader.
func LeaderBatch(cmd *rpc.Command) []byte {
	const (
		noEdge       = 0
		noGeneration = 0
		firstOrdinal = 1
	)
	return room.AppendEdgeBatch(nil, noEdge, noGeneration, firstOrdinal, rpc.PackCommands(encode(cmd)))
}

// ControlBatch encodes one command of the control shard, as field 2 of rpc.ControlEntry.
func ControlBatch(cmd *rpc.ControlCommand) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, 2, protowire.BytesType), encode(cmd))
}

// appendWallTime appends the leader's wall-clock time to an entry of any shard: field 3 of rpc.Entry and of
// rpc.ControlEntry.
func appendWallTime(dst []byte, wallMS int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(dst, 3, protowire.VarintType), uint64(wallMS))
}

// entryTime reads the time of an entry of any shard: field 1 of rpc.Entry and of
// rpc.ControlEntry, which their leaders write first.
func entryTime(payload []byte) int64 {
	content, err := machine.OpenEntry(payload)
	if err != nil {
		return 0
	}
	num, kind, n := protowire.ConsumeTag(content)
	if n < 0 || num != 1 || kind != protowire.VarintType {
		return 0
	}
	ms, n := protowire.ConsumeVarint(content[n:])
	if n < 0 {
		return 0
	}
	return int64(ms)
}

// encode encodes a message that this package has built, so an error is a bug.
func encode(m proto.Message) []byte {
	b, err := proto.Marshal(m)
	if err != nil {
		panic("shards: cannot encode a message that this node built: " + err.Error())
	}
	return b
}
