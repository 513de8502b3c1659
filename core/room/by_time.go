package room

import (
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
)

// A TimeQuery selects a page of history by time.
type TimeQuery struct {
	TimeMS          uint64 // time of day
	Earlier         uint32 // the page begins this many messages before the time, as far as the history goes
	Reverse         bool   // the page ends before the time
	Limit, MaxBytes int    // as for History
}

// HistoryAt is History for a time in place of a seq. It also returns the seq of the first message at or after that time,
// or Head+1. The time of day can step back; near such a step, the result is approximate.
func HistoryAt(r machine.Reader, info Info, q TimeQuery) (page Page, seq uint64, err *protocol.Error) {
	// The caller names no seq, so it must not get Trimmed because the store is newer than info.
	if info, err = skipBacklog(r, withStoredFirst(r, info), 0); err != nil {
		return Page{}, 0, err
	}
	if seq, err = search(r, info, func(b blockInfo) bool { return b.day >= int64(min(q.TimeMS, maxTime)) }); err != nil {
		return Page{}, 0, err
	}
	switch {
	case !q.Reverse:
		page, err = History(r, info, seq-min(uint64(q.Earlier), seq-info.First), q.Limit, q.MaxBytes, false)
	case seq > info.First:
		page, err = History(r, info, seq-1, q.Limit, q.MaxBytes, true)
	default:
		page = Page{Start: seq, First: info.First, CRC: protocol.CRC(nil)}
	}
	return page, seq, err
}

// withStoredFirst advances info.First if the store is newer than info.
func withStoredFirst(r machine.Reader, info Info) Info {
	key := append([]byte{keyRoom}, info.Room...)
	if value, ok, _ := r.Get(key); ok { // the next read reports any error
		if now, err := openRoom(key, value); err == nil && now.epoch == info.Epoch {
			info.First = min(max(info.First, now.first), info.Head+1)
		}
	}
	return info
}

// search returns the first seq in the history whose block is late enough, or Head+1. It is a binary search, so it reads at
// most 20 blocks.
func search(r machine.Reader, info Info, lateEnough func(blockInfo) bool) (uint64, *protocol.Error) {
	low, high := info.First, info.Head+1
	for low < high {
		middle := low + (high-low)/2
		var found blockInfo
		err := scan(r, info, 0, middle, true, func(b block) (bool, *protocol.Error) {
			found = b.blockInfo
			return false, nil
		})
		switch {
		case err != nil:
			return 0, err
		case found.count == 0 || found.last() < middle:
			return 0, missing(r, info, middle)
		case lateEnough(found):
			high = max(found.first, low)
		default:
			low = min(found.last()+1, high)
		}
	}
	return low, nil
}
