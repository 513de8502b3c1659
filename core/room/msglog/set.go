package msglog

import (
	"iter"

	"github.com/barrage-im/barrage/core/room/container"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Set contains what the logs of a shard share: limits, buffers, and the writes that are deferred.
type Set struct {
	KeyLimit     int // MaxKeys, except in tests
	WindowLimit  int // MaxWindowBytes, except in tests
	OutlineLimit int // MaxOutlineBytes, except in tests

	tx           *txn.Tx
	indexer      Indexer
	windowBytes  int                   // memory of all key windows
	outlineBytes int                   // memory of all Log.cooled
	oldRecords   container.Queue[*Log] // logs whose records may have the old format without an extent, sorted by name
	deferred     deferred

	appended     []*Log // by the current entry, in the order of the first append
	spare        []*blockBuilder
	spareBytes   int
	scratch      []byte
	scratchBlock sizedBlock // for decoding outlines
}

// NewSet returns a set without logs.
func NewSet(tx *txn.Tx, indexer Indexer) *Set {
	return &Set{KeyLimit: MaxKeys, WindowLimit: MaxWindowBytes, OutlineLimit: MaxOutlineBytes, tx: tx, indexer: indexer}
}

// Create makes l the empty log of a new room.
func (s *Set) Create(l *Log, name string) {
	*l = Log{
		Meta:           Meta{Created: s.tx.Time, Active: s.tx.Time, Due: txn.Never},
		tx:             s.tx,
		set:            s,
		epoch:          s.tx.Index,
		first:          1,
		keys:           keys{first: 1},
		tombstonesFrom: protocol.MaxSeq + 1,
	}
	l.setName(name)
}

// Load loads a room's record into l, and reports whether it is valid. LoadBlocks completes the log.
func (s *Set) Load(l *Log, name string, content []byte) bool {
	*l = Log{tx: s.tx, set: s}
	return l.decodeRecord(name, content)
}

// Adopt takes over a log from the set of a shard that was split. The log loses its pins.
func (s *Set) Adopt(l *Log) {
	l.tx = s.tx
	l.set = s
	l.ahead = nil
	l.pins = 0
	s.outlineBytes += l.cooled.memory()
	for _, b := range l.blocks.Items() {
		s.windowBytes += b.memory()
	}
}

// EndLoad is called after all logs are loaded or adopted. logs are sorted by name.
func (s *Set) EndLoad(logs iter.Seq[*Log]) {
	s.LevelRaised(logs)
	s.deferred.writtenAt = s.tx.Time
	plantReusedSeq(logs) // does nothing without the build tag plantedbugs
}

// CloseBlocks stores and returns the messages of the current entry: one block for each log.
func (s *Set) CloseBlocks() []Block {
	var blocks []Block
	if len(s.appended) > 0 {
		blocks = make([]Block, len(s.appended))
	}
	for i, l := range s.appended {
		blocks[i] = l.closeBlock()
	}
	s.appended = shrink.Buffer(s.appended)
	return blocks
}

// LevelRaised finds the logs whose records lack the extent, once the level allows it. logs are sorted by name.
func (s *Set) LevelRaised(logs iter.Seq[*Log]) {
	if s.tx.Level < rpc.LevelColdHistory {
		return
	}
	s.oldRecords = container.Queue[*Log]{}
	for l := range logs {
		if !l.storesExtent {
			s.oldRecords.Push(l)
		}
	}
}

// convertRooms bounds the old records to which one entry adds the extent.
const convertRooms = 256

// EndEntry converts up to convertRooms room records from the old format, in the order of their names. The new format
// includes the extent, a summary of the stored blocks. Maintain converts the rooms that are in use, so they are skipped
// here.
func (s *Set) EndEntry() {
	for left := convertRooms; left > 0 && s.oldRecords.Len() > 0; {
		l := *s.oldRecords.At(0)
		s.oldRecords.Pop(1)
		if !l.storesExtent && !l.dropped {
			l.storesExtent = true
			l.Save()
			left--
		}
	}
}
