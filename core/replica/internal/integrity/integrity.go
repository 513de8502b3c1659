// Package integrity has the checksum and the errors that all stored formats of a replica share.
package integrity

import (
	"errors"
	"hash/crc32"

	"github.com/barrage-im/barrage/core/machine"
)

var (
	// ErrCorrupt means that stored bytes differ from those that were written.
	ErrCorrupt = errors.New("stored bytes are damaged")
	// ErrNewerSchema means that the bytes were written by a newer version.
	ErrNewerSchema error = machine.NewerError("written by a newer version")
)

// Castagnoli is CRC-32C, for which CPUs have an instruction.
var Castagnoli = crc32.MakeTable(crc32.Castagnoli)
