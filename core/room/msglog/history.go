package msglog

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
)

// maxPageBytes bounds a page's records, so that a page fits into a frame to a client.
const maxPageBytes = protocol.MaxServerFrame - 4<<10

// Page contains consecutive records of a room's history, in ascending order.
type Page struct {
	Start   uint64 // seq of the first record, or of the next possible one if Count is 0
	Count   uint32
	Records []byte // as in Block
	CRC     uint32 // CRC-32C of Records
	More    bool   // whether there are more records in the direction of reading
	First   uint64 // as in View, or later if the read has found that
}

// History reads a page that begins at from (0: at the oldest message) or, in reverse, ends at from (0: at the
// newest). limit and maxBytes are reduced to what fits into a frame. A page has at least one record if there is one.
// For a retracted message, it has the tombstone (protocol.AppendTombstone). view is the result of Log.View, at the time
// of the reader's snapshot or earlier.
//
// Errors: Trimmed (from is before First) and Future (from is after Head+1), both with First and Head; NotFound and
// EpochChanged (the room was dropped between view and the snapshot); Corrupt; Unavailable (the reader's own error).
func History(r machine.Reader, view View, from uint64, limit, maxBytes int, reverse bool) (Page, *protocol.Error) {
	if limit <= 0 || limit > protocol.MaxHistory {
		limit = protocol.MaxHistory
	}
	if maxBytes <= 0 || maxBytes > maxPageBytes {
		maxBytes = maxPageBytes
	}

	// Messages that wait to be trimmed must not be returned. They matter only down to the lowest seq of the page.
	lowest := from
	if reverse {
		lowest = cmp.Or(from, view.Head)
		lowest -= min(lowest, uint64(limit)+1)
	}
	view, err := skipBacklog(r, view, lowest)
	if err != nil {
		return Page{}, err
	}

	empty := view.First > view.Head
	switch {
	case from == 0 && reverse:
		from = view.Head
	case from == 0:
		from = view.First
	case from > view.Head+1:
		return Page{}, outside(protocol.Future, view, "message %d does not exist yet", from)
	case from < view.First:
		return Page{}, outside(protocol.Trimmed, view, "message %d is no longer in the room's history", from)
	}
	if reverse && from > view.Head {
		from = view.Head
	}
	if empty || from > view.Head {
		return Page{Start: view.Head + 1, First: view.First, CRC: protocol.CRC(nil)}, nil
	}

	read := readForward
	if reverse {
		read = readBackward
	}
	page, err := read(r, view, from, limit, maxBytes)
	if err == nil {
		err = applyTombstones(r, view, &page)
	}
	if err != nil {
		return Page{}, err
	}

	page.First = view.First
	page.CRC = protocol.CRC(page.Records)
	return page, nil
}

func outside(code protocol.Code, view View, message string, from uint64) *protocol.Error {
	err := protocol.Errorf(code, message, from)
	err.First = view.First
	err.Head = view.Head
	err.Epoch = protocol.FormatEpoch(view.Epoch)
	return err
}

// readForward reads forward from a seq that is in the history.
func readForward(r machine.Reader, view View, from uint64, limit, maxBytes int) (Page, *protocol.Error) {
	start, err := blockAt(r, view, from)
	if err != nil {
		return Page{}, err
	}
	return readFromBlock(r, view, start, from, limit, maxBytes)
}

// Blocks reads the messages view.First … view.Head, with tombstones as History does. A block must begin at view.First.
// The caller bounds their size.
func Blocks(r machine.Reader, view View) ([]byte, *protocol.Error) {
	page, err := readFromBlock(r, view, view.First, view.First, math.MaxInt, math.MaxInt)
	if err != nil {
		return nil, err
	}
	if page.More {
		return nil, view.Damaged(page.Start + uint64(page.Count))
	}
	if err := applyTombstones(r, view, &page); err != nil {
		return nil, err
	}
	return page.Records, nil
}

// readFromBlock reads a page forward from the seq from. blockStart is the first seq of the block that contains it.
func readFromBlock(r machine.Reader, view View, blockStart, from uint64, limit, maxBytes int) (Page, *protocol.Error) {
	page := Page{Start: from}
	next := from
	err := scan(r, view, blockStart, view.Head, false /* reverse */, func(b block) (bool, *protocol.Error) {
		if page.Count > 0 && b.first != next {
			return false, view.Damaged(next)
		}
		if page.Count == 0 && b.first > from {
			// The block with the first message is gone. The call of missing below finds out why.
			return false, nil
		}

		seq := b.first
		for run := b.records; len(run) > 0; seq++ {
			record, _, rest, ok := protocol.NextRecord(run)
			if !ok {
				return false, view.Damaged(seq)
			}
			run = rest
			if seq < from {
				continue
			}

			pageFull := int(page.Count) == limit || page.Count > 0 && len(page.Records)+len(record) > maxBytes
			if seq > view.Head || pageFull {
				return false, nil
			}
			page.Records = append(page.Records, record...)
			page.Count++
			next = seq + 1
		}
		return true, nil
	})
	if err != nil {
		return Page{}, err
	}

	if page.Count == 0 {
		return Page{}, missing(r, view, from)
	}
	page.More = next <= view.Head
	return page, nil
}

// readBackward reads backward from a seq that is in the history.
func readBackward(r machine.Reader, view View, from uint64, limit, maxBytes int) (Page, *protocol.Error) {
	var runs [][]byte // newest first, each ascending
	var page Page
	size := 0
	next := from // the next seq to read
	err := scan(r, view, 0, from, true /* reverse */, func(b block) (bool, *protocol.Error) {
		if b.last() < next {
			return false, missing(r, view, next)
		}

		// Records can only be parsed forward. So split the block first, and then take them from its end.
		var records [][]byte
		seq := b.first
		for run := b.records; len(run) > 0 && seq <= next; seq++ {
			record, _, rest, ok := protocol.NextRecord(run)
			if !ok {
				return false, view.Damaged(seq)
			}
			records = append(records, record)
			run = rest
		}

		more := true
		firstTaken := len(records)
		for ; firstTaken > 0; firstTaken-- {
			record := records[firstTaken-1]
			pageFull := int(page.Count) == limit || page.Count > 0 && size+len(record) > maxBytes
			if next < view.First || pageFull {
				more = false
				break
			}
			size += len(record)
			page.Count++
			next--
		}
		runs = append(runs, slices.Concat(records[firstTaken:]...))
		return more, nil
	})
	if err != nil {
		return Page{}, err
	}
	if page.Count == 0 {
		return Page{}, missing(r, view, from)
	}

	slices.Reverse(runs)
	page.Records = slices.Concat(runs...)
	page.Start = next + 1
	page.More = page.Start > view.First
	return page, nil
}

// missing returns the reason why the block of a seq was not found: the store is newer than view, or damaged.
func missing(r machine.Reader, view View, seq uint64) *protocol.Error {
	k := append([]byte{keyspace.Room}, view.Room...)
	value, ok, err := r.Get(k)
	switch {
	case err != nil:
		return protocol.Errorf(protocol.Unavailable, "read history: %v", err)
	case !ok:
		return protocol.Errorf(protocol.NotFound, "the room was idle and has been removed")
	}

	stored, err := Open(k, value)
	if err != nil {
		return view.Damaged(seq)
	}
	switch {
	case stored.epoch != view.Epoch:
		return outside(protocol.EpochChanged, View{First: stored.first, Head: stored.head, Epoch: stored.epoch},
			"the room has been re-created since message %d", seq)
	case stored.first > seq:
		return outside(protocol.Trimmed, View{First: stored.first, Head: stored.head, Epoch: stored.epoch},
			"message %d is no longer in the room's history", seq)
	}
	return view.Damaged(seq)
}

// blockAt returns the first seq of the block that contains seq.
func blockAt(r machine.Reader, view View, seq uint64) (uint64, *protocol.Error) {
	first := seq
	err := scan(r, view, 0, seq, true /* reverse */, func(b block) (bool, *protocol.Error) {
		first = b.first
		return false, nil
	})
	return first, err
}

// scan verifies and visits the blocks that begin in lo … hi.
func scan(r machine.Reader, view View, lo, hi uint64, reverse bool, visit func(block) (bool, *protocol.Error)) *protocol.Error {
	var visitErr *protocol.Error
	err := scanBlocks(r, keyspace.RoomPath(view.Epoch, view.Room), lo, hi, reverse, func(b block) (more bool, _ error) {
		more, visitErr = visit(b)
		// Follow the position, so that an error can name the message.
		if reverse {
			hi = b.first - 1
		} else {
			lo = b.last() + 1
		}
		return more && visitErr == nil, nil
	})

	switch {
	case errors.Is(err, machine.ErrCorrupt) && reverse:
		return view.Damaged(hi)
	case errors.Is(err, machine.ErrCorrupt):
		return view.Damaged(lo)
	case err != nil:
		return protocol.Errorf(protocol.Unavailable, "read history: %v", err)
	}
	return visitErr
}
