package msglog

import (
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
)

// MaxSearched bounds the blocks that one search for keys reads, in bytes. That is sixteen times the history of the
// default policy, and takes a few milliseconds.
const MaxSearched = 16 << 20

// A SoughtKey is a publish that may be in a room's history.
type SoughtKey struct {
	User, Key string
	SinceMS   int64  // it was not published before this wall-clock time
	Seq       uint64 // if not 0, the message is read by this seq instead; it must then be the only SoughtKey
}

// A FoundKey is the result for a SoughtKey.
type FoundKey struct {
	Seq    uint64 // 0: the history does not have it
	TimeMS int64  // wall-clock time
	Body   uint64 // protocol.BodyHash of what was published
	Lost   bool   // not found, but the search could not cover all messages since SinceMS
	Masked string // the stored text, if it is not the one that was sent
	Shadow bool
}

// FindKeys searches a room's history for publishes by their keys, from the newest message backward. A shard remembers
// keys for protocol.KeyWindow; this is for publishes that are repeated later. All keys are searched for in one pass.
// view must not be older than the reader's snapshot.
func FindKeys(r machine.Reader, view View, sought []SoughtKey) ([]FoundKey, *protocol.Error) {
	if len(sought) == 1 && sought[0].Seq != 0 {
		return findSeq(r, view, sought[0].Seq)
	}

	found := make([]FoundKey, len(sought))
	wanted := make(map[KeyHash][]int, len(sought)) // the positions in sought of the keys that are not found yet
	since := int64(txn.MaxTime)
	var hasher Set
	for i, k := range sought {
		h := hasher.HashKey([]byte(k.User), []byte(k.Key))
		wanted[h] = append(wanted[h], i)
		since = min(since, k.SinceMS)
	}

	coveredSince := view.ActiveMS // the search has seen all messages from this wall-clock time on
	searchedBytes := 0
	withinLimits := true
	err := scan(r, view, 0, view.Head, true /* reverse */, func(b block) (bool, *protocol.Error) {
		for i := range b.count {
			h, _ := b.hashes(i)
			for _, at := range wanted[h] {
				found[at] = b.found(i)
			}
			delete(wanted, h)
		}

		coveredSince = b.wallMS
		searchedBytes += len(b.head) + len(b.records)
		withinLimits = b.wallMS >= since && searchedBytes < MaxSearched
		return withinLimits && len(wanted) > 0, nil
	})
	if err != nil {
		return nil, err
	}

	// If no limit has stopped the search, a key that is still missing is in no stored block. The search then also covers the
	// time before the oldest block in which no message can have been removed.
	if withinLimits && view.First == 1 {
		// Nothing was trimmed. An earlier room of this name may have had the message, but only if there was time for it to
		// expire before this room was created.
		coveredSince = view.CreatedMS - int64(view.Policy.GetRetainAgeMs())
	}
	if withinLimits && view.TrimmedMS != 0 {
		// The room may have been silent between the last trimmed message and the oldest one.
		coveredSince = min(coveredSince, view.TrimmedMS+1)
	}

	for i, k := range sought {
		found[i].Lost = found[i].Seq == 0 && coveredSince > k.SinceMS
	}
	return found, nil
}

// findSeq reads one message. Its block is kept as long as its key, even if it has left the history.
func findSeq(r machine.Reader, view View, seq uint64) ([]FoundKey, *protocol.Error) {
	found := FoundKey{Lost: true}
	err := scan(r, view, 0, min(seq, view.Head), true /* reverse */, func(b block) (bool, *protocol.Error) {
		if seq <= b.last() {
			found = b.found(uint32(seq - b.first))
		}
		return false, nil
	})
	return []FoundKey{found}, err
}

// found describes the block's message i.
func (b *block) found(i uint32) FoundKey {
	_, body := b.hashes(i)
	f := FoundKey{Seq: b.first + uint64(i), TimeMS: b.wallMS, Body: body}

	var record, message []byte
	for n, rest := uint32(0), b.records; n <= i; n++ {
		record, message, rest, _ = protocol.NextRecord(rest)
	}

	mark, _ := protocol.RecordMarkOf(message)
	f.Shadow = mark.Shadow
	if text, masked := maskedText(record, body); masked {
		f.Masked = string(text)
	}
	return f
}
