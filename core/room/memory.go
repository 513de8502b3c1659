package room

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// roomBytes is the memory of an idle room with a name of ordinary length.
const roomBytes = 1500

// fieldShortage is the field number in rpc.Section.
const fieldShortage = 6

// What a client is told about a room that the shard cannot create, and about a message whose key it cannot keep.
const (
	noNewRoomsDetail = "this room does not exist yet, and the core nodes have no space for new rooms; try again later, or ask the operator"
	noNewKeysDetail  = "the core nodes have no memory for this many messages; try again later, or ask the operator"
)

// Memory estimates the bytes that the shard needs for its rooms, and for the keys of recent messages. Members are left
// out, because they come and go with the clients.
func (s *Shard) Memory() (rooms, keys int64) {
	outlines, windows := s.logs.Memory()
	return int64(s.Len())*roomBytes + int64(outlines), int64(windows)
}

// AppendShortage marks the commands for AppendEdgeBatch, so that the shard refuses what there is no memory for. It needs
// rpc.LevelMemory, and does not change the bytes of commands.
//
// Memory differs between replicas, so the state machine cannot look at it. The leader does, and writes the outcome into
// the log.
func AppendShortage(commands []byte, shortage rpc.Shortage) []byte {
	commands = protowire.AppendTag(slices.Clip(commands), fieldShortage, protowire.VarintType)
	return protowire.AppendVarint(commands, uint64(shortage))
}
