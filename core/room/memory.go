package room

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// roomBytes is the memory of an idle room with a name of ordinary length.
const roomBytes = 1500

// fieldNoNewRooms is the field number in rpc.Section.
const fieldNoNewRooms = 6

// noNewRoomsDetail is what a client is told about a room that the shard cannot create.
const noNewRoomsDetail = "this room does not exist yet, and the core nodes have no space for new rooms; try again later, or ask the operator"

// Memory estimates the bytes that the shard's rooms and message keys need. Members are left out, because they come and
// go with the clients.
func (s *Shard) Memory() int64 { return int64(s.Len())*roomBytes + int64(s.logs.Memory()) }

// AppendNoNewRooms marks the commands for AppendSection, so that they create no rooms. It needs rpc.LevelMemory, and
// does not change the bytes of commands.
//
// Memory differs between replicas, so the state machine cannot look at it. The leader does, and writes the outcome into
// the log.
func AppendNoNewRooms(commands []byte) []byte {
	commands = protowire.AppendTag(slices.Clip(commands), fieldNoNewRooms, protowire.VarintType)
	return protowire.AppendVarint(commands, 1)
}
