package msglog

import (
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
)

// A TimeQuery selects a page of history by time.
type TimeQuery struct {
	TimeMS          uint64 // wall-clock time
	Earlier         uint32 // the page begins this many messages before the time, as far as the history goes
	Reverse         bool   // the page ends before the time
	Limit, MaxBytes int    // as for History
}

// HistoryAt is History for a time in place of a seq. It also returns the seq of the first message at or after that time,
// or Head+1. The wall clock can step back; near such a step, the result is approximate.
func HistoryAt(r machine.Reader, view View, q TimeQuery) (page Page, seq uint64, err *protocol.Error) {
	// The caller names no seq, so it must not get Trimmed because the store is newer than view.
	if view, err = skipBacklog(r, withStoredFirst(r, view), 0); err != nil {
		return Page{}, 0, err
	}

	lateEnough := func(b blockInfo) bool { return b.wallMS >= int64(min(q.TimeMS, txn.MaxTime)) }
	if seq, err = search(r, view, lateEnough); err != nil {
		return Page{}, 0, err
	}

	switch {
	case !q.Reverse:
		page, err = History(r, view, seq-min(uint64(q.Earlier), seq-view.First), q.Limit, q.MaxBytes, false)
	case seq > view.First:
		page, err = History(r, view, seq-1, q.Limit, q.MaxBytes, true)
	default:
		page = Page{Start: seq, First: view.First, CRC: protocol.CRC(nil)}
	}
	return page, seq, err
}

// withStoredFirst advances view.First if the store is newer than view.
func withStoredFirst(r machine.Reader, view View) View {
	key := append([]byte{keyspace.Room}, view.Room...)
	if value, ok, _ := r.Get(key); ok { // the next read reports any error
		if stored, err := Open(key, value); err == nil && stored.epoch == view.Epoch {
			view.First = min(max(view.First, stored.first), view.Head+1)
		}
	}
	return view
}

// search returns the first seq in the history whose block is late enough, or Head+1. It is a binary search, so it reads at
// most 20 blocks.
func search(r machine.Reader, view View, lateEnough func(blockInfo) bool) (uint64, *protocol.Error) {
	low, high := view.First, view.Head+1
	for low < high {
		middle := low + (high-low)/2
		var found blockInfo
		err := scan(r, view, 0, middle, true /* reverse */, func(b block) (bool, *protocol.Error) {
			found = b.blockInfo
			return false, nil
		})

		switch {
		case err != nil:
			return 0, err
		case found.count == 0 || found.last() < middle:
			return 0, missing(r, view, middle)
		case lateEnough(found):
			high = max(found.first, low)
		default:
			low = min(found.last()+1, high)
		}
	}
	return low, nil
}

// Search returns the first stored seq whose block is late enough, or Head+1. The log must have blocks, all written.
func (l *Log) Search(lateEnough func(time, wallMS int64) bool) (uint64, *protocol.Error) {
	stored := View{Room: l.name, Epoch: l.epoch, First: l.oldest, Head: l.head}
	return search(l.tx.Store, stored, func(b blockInfo) bool { return lateEnough(b.time, b.wallMS) })
}
