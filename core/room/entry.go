package room

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barrage-im/barrage/core/machine"
)

// An entry is an rpc.Entry between machine.BeginEntry and EndEntry. Its edge batches were encoded by their authors; the
// leader only concatenates them.

// Errors of Apply. Both stop the replica, because it must not skip an entry.
var (
	ErrNewer   = machine.ErrNewer
	ErrCorrupt = machine.ErrCorrupt
)

// AppendEntry encodes edge batches, each made by AppendEdgeBatch, as one log entry. timeMS is the shard's time.
func AppendEntry(dst []byte, timeMS int64, batches []byte) []byte {
	start := len(dst)
	dst = machine.BeginEntry(dst)
	dst = protowire.AppendTag(dst, 1, protowire.VarintType) // the entry's time
	dst = protowire.AppendVarint(dst, uint64(timeMS))
	dst = append(dst, batches...)
	return machine.EndEntry(dst, start)
}

// AppendEdgeBatch appends one rpc.Section with its field tag in rpc.Entry, so that concatenated edge batches make an entry.
// commands have the format of rpc.Proposal.
func AppendEdgeBatch(dst []byte, edge, generation, first uint64, commands []byte) []byte {
	// Each of the three fields has a tag of one byte.
	size := 1 + 8 + 1 + protowire.SizeVarint(generation) + 1 + protowire.SizeVarint(first) + len(commands)
	dst = slices.Grow(dst, size+1+protowire.SizeVarint(uint64(size)))

	dst = protowire.AppendTag(dst, 2, protowire.BytesType)
	dst = protowire.AppendVarint(dst, uint64(size))

	// Fields 1 to 3 of the edge batch precede its commands.
	dst = protowire.AppendTag(dst, 1, protowire.Fixed64Type)
	dst = protowire.AppendFixed64(dst, edge)
	dst = protowire.AppendTag(dst, 2, protowire.VarintType)
	dst = protowire.AppendVarint(dst, generation)
	dst = protowire.AppendTag(dst, 3, protowire.VarintType)
	dst = protowire.AppendVarint(dst, first)
	return append(dst, commands...)
}
