package msglog

import (
	"fmt"
	"iter"
	"slices"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// CheckInvariants is for tests. It compares the memory of all logs with the set's count.
func (s *Set) CheckInvariants(logs iter.Seq[*Log]) error {
	window, outlines := 0, 0
	for l := range logs {
		window += l.blocks.Len()*blockMemory + l.keys.len()*keyMemory
		outlines += l.cooled.memory()
	}

	if outlines != s.outlineBytes {
		return fmt.Errorf("the outlines have %d bytes, counted %d", s.outlineBytes, outlines)
	}
	if window != s.windowBytes {
		return fmt.Errorf("the key window has %d bytes, counted %d", s.windowBytes, window)
	}
	return nil
}

// CheckInvariants is for tests. It compares the log with its policy, which may be nil, and with the store.
func (l *Log) CheckInvariants(store machine.Reader, p *rpc.Policy) error {
	if l.first < 1 || l.first > l.head+1 || l.keys.first < 1 || l.keys.first > l.head+1 {
		return fmt.Errorf("first %d, keyFirst %d, head %d", l.first, l.keys.first, l.head)
	}
	if l.Created > l.Active || l.Active > l.tx.Time {
		return fmt.Errorf("created %d, active %d, time %d", l.Created, l.Active, l.tx.Time)
	}

	if l.sizes.Len() != l.keys.len() || uint64(l.keys.len()) != l.head+1-l.keys.first || l.keys.used > l.keys.len() {
		return fmt.Errorf("%d sizes, %d keys, %d slots; first %d, keys.first %d, head %d",
			l.sizes.Len(), l.keys.len(), l.keys.used, l.first, l.keys.first, l.head)
	}
	if l.keys.len() > l.set.KeyLimit {
		return fmt.Errorf("%d keys", l.keys.len())
	}

	if p != nil && !l.kept && (l.head+1-l.first > uint64(p.RetainMessages) || l.bytes > p.RetainBytes) {
		return fmt.Errorf("retains %d messages, %d bytes", l.head+1-l.first, l.bytes)
	}
	if l.pins > 0 && (l.oldest == 0 || l.oldest > l.pinnedFrom) {
		return fmt.Errorf("the pinned message %d is not stored", l.pinnedFrom)
	}
	if l.entry != (pending{}) {
		return fmt.Errorf("the entry's state was not reset: %+v", l.entry)
	}
	return l.checkStored(store)
}

// checkStored compares the stored blocks and tombstones with the memory.
func (l *Log) checkStored(store machine.Reader) error {
	var found extent
	windowBlocks := 0
	err := scanBlocks(store, l.path, 0, protocol.MaxSeq, false /* reverse */, func(b block) (bool, error) {
		if err := found.measure(b, l.first); err != nil {
			return true, err
		}

		var stored sizedBlock
		_ = stored.describe(b) // measure has checked the records
		if b.first < l.keys.first {
			return true, l.checkOutline(stored)
		}

		windowBlocks++
		if windowBlocks > l.blocks.Len() || stored.blockInfo != *l.blocks.At(windowBlocks - 1) {
			return false, fmt.Errorf("block %d of the key window is stored as %+v", windowBlocks, stored.blockInfo)
		}
		return true, nil
	})
	if err != nil {
		return err
	}

	if windowBlocks != l.blocks.Len() || found != l.extent || !l.extentFits() {
		return fmt.Errorf("%d of %d blocks of the key window are stored; the extent is %+v, want %+v", windowBlocks, l.blocks.Len(), l.extent, found)
	}
	return store.Scan(tombstoneKey(l.path, 0), tombstoneKey(l.path, l.tombstonesFrom), false /* reverse */, func(k, _ []byte) bool {
		panic(fmt.Sprintf("tombstone %q is before %d", k, l.tombstonesFrom))
	})
}

// checkOutline compares a cold block with its outline, if it has one.
func (l *Log) checkOutline(stored sizedBlock) error {
	if !l.cooled.has(stored.first) {
		return nil
	}
	o := *l.cooled // a copy, because find moves the hint
	var b sizedBlock
	if !o.find(stored.first, &b) || b.blockInfo != stored.blockInfo || !slices.Equal(b.sizes, stored.sizes) {
		return fmt.Errorf("block %+v is outlined as %+v", stored, b)
	}
	return nil
}
