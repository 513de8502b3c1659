package track

import (
	"encoding/binary"
	"errors"
	"hash/maphash"
	"slices"
	"sort"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// segmentMS is the length of a segment. The SDK requests the same ones.
	segmentMS   = 120_000
	maxSegments = (rpc.TrackEndMS-1)/segmentMS + 1
	// maxCatchUp bounds the new messages that a catalog applies. After more, loading it again is cheaper.
	maxCatchUp = 2048

	// The memory of an empty catalog, an empty segment and an entry.
	catalogBytes, segmentBytes, entryBytes = 2560, 128, 24
)

// A Catalog is a copy in memory of the segments of one track's index that have been read. It has no texts. Each read first
// applies the messages that were appended since the last one, so a catalog may be dropped at any time without changing
// any response. It is not safe for concurrent use.
type Catalog struct {
	seed     maphash.Seed
	view     msglog.View // the state of the log that the segments reflect
	loaded   [maxSegments]bool
	segments map[uint32]*segment // the loaded ones that have entries, by number
}

// NewCatalog returns an empty catalog. The seed keeps users from choosing ids with the same hash.
func NewCatalog(seed maphash.Seed) *Catalog {
	return &Catalog{seed: seed, segments: map[uint32]*segment{}}
}

// A segment has the comments of segmentMS of video.
type segment struct {
	// Shadowed comments are shown only to their authors. Removed ones were visible, and have been retracted or purged.
	visible, shadowed, removed entries

	version uint64 // the sum of the hashed seqs in visible and removed; it does not depend on the order of loading
}

type entry struct {
	seq    uint64
	author uint64 // a hash of the sender
	at     uint32 // the position in the video, in ms
	rank   uint32 // pseudorandom; a response that cannot contain all comments prefers the lowest ranks
}

// entries are ordered by position.
type entries []entry

// before returns the number of entries before a position.
func (list entries) before(at uint32) int {
	if len(list) == 0 || list[len(list)-1].at < at {
		return len(list)
	}
	return sort.Search(len(list), func(i int) bool { return list[i].at >= at })
}

func (list entries) between(from, to uint32) entries { return list[list.before(from):list.before(to)] }

// add inserts a comment into the list for its state. hidden says that it has been retracted or purged.
func (s *segment) add(e entry, shadow, hidden bool) {
	list := &s.visible
	switch {
	case shadow && hidden:
		return
	case shadow:
		list = &s.shadowed
	case hidden:
		list = &s.removed
		s.version += mix(^e.seq) // inverted, so that removing a comment changes the version
	default:
		s.version += mix(e.seq)
	}
	*list = slices.Insert(*list, list.before(e.at+1), e)
}

// Bytes returns the catalog's memory.
func (c *Catalog) Bytes() int {
	n := catalogBytes
	for _, s := range c.segments {
		n += segmentBytes + entryBytes*(cap(s.visible)+cap(s.shadowed)+cap(s.removed))
	}
	return n
}

func (c *Catalog) add(at uint32, seq uint64, sender []byte, shadow, hidden bool) {
	s := c.segments[at/segmentMS]
	if s == nil {
		s = &segment{}
		c.segments[at/segmentMS] = s
	}
	s.add(entry{seq: seq, author: maphash.Bytes(c.seed, sender), at: at, rank: rankOf(seq)}, shadow, hidden)
}

// catchUp brings the loaded segments to the state of view. It inserts new comments, and unloads the segments that lose one.
func (c *Catalog) catchUp(r machine.Reader, view msglog.View) *protocol.Error {
	old := c.view
	c.view = view

	wentBack := view.Head < old.Head || view.First < old.First
	tooFarAhead := view.Head > old.Head+maxCatchUp || view.First > old.Head
	if view.Epoch != old.Epoch || wentBack || tooFarAhead {
		c.unloadAll()
		return nil
	}

	retracted := map[uint64]bool{} // by seq
	purged := map[uint64]bool{}    // by entry.author
	err := msglog.EachRecord(r, view, old.Head+1, func(seq uint64, mark protocol.RecordMark, record []byte) {
		if mark.Retracts != 0 {
			retracted[mark.Retracts] = true
		}
		if mark.Purge != "" {
			purged[maphash.String(c.seed, mark.Purge)] = true
		}

		body, _ := protocol.RecordBody(record)
		if m, ok := commentOf(seq, body); ok && m.AtMS < rpc.TrackEndMS && c.loaded[m.AtMS/segmentMS] {
			c.add(m.AtMS, seq, m.sender, mark.Shadow, false)
		}
	})
	if err != nil {
		c.unloadAll()
		return err
	}

	if len(retracted)+len(purged) == 0 && view.First == old.First {
		return nil
	}
	gone := func(e entry) bool { return e.seq < view.First || retracted[e.seq] || purged[e.author] }
	for n, s := range c.segments {
		if slices.ContainsFunc(s.visible, gone) || slices.ContainsFunc(s.shadowed, gone) || slices.ContainsFunc(s.removed, gone) {
			delete(c.segments, n)
			c.loaded[n] = false
		}
	}
	return nil
}

func (c *Catalog) unloadAll() {
	clear(c.loaded[:])
	clear(c.segments)
}

// load reads the missing segments with from <= number < to from the stored index.
func (c *Catalog) load(r machine.Reader, from, to uint32) *protocol.Error {
	if !slices.Contains(c.loaded[from:to], false) {
		return nil
	}

	hidden, err := msglog.ReadHidden(r, c.view)
	for from < to && err == nil {
		// Adjacent missing segments are read in one scan.
		end := from
		for end < to && !c.loaded[end] {
			end++
		}
		if end > from {
			err = c.scan(r, hidden, from, end)
		}
		from = end + 1
	}
	return err
}

// scan loads adjacent segments. After an error it keeps the complete ones, so a read that has timed out was not in vain.
func (c *Catalog) scan(r machine.Reader, hidden msglog.Hidden, from, to uint32) *protocol.Error {
	// completeBefore marks the segments before n as loaded. It advances from, which is always the first incomplete segment.
	completeBefore := func(n uint32) {
		for ; from < n; from++ {
			c.loaded[from] = true
		}
	}

	path := keyspace.RoomPath(c.view.Epoch, c.view.Room)
	damaged := false
	err := r.Scan(appendPosition(nil, path, from*segmentMS), appendPosition(nil, path, to*segmentMS), false /* reverse */, func(key, value []byte) bool {
		value, err := machine.OpenValue(key, value)
		damaged = err != nil || len(value) == 0 || len(key) != 1+len(path)+commentKey
		if damaged {
			return false
		}

		at := binary.BigEndian.Uint32(key[len(key)-commentKey:])
		seq := binary.BigEndian.Uint64(key[len(key)-8:])
		completeBefore(at / segmentMS)
		shadow := value[0] != 0
		sender := value[1:]
		if seq >= c.view.First && seq <= c.view.Head {
			c.add(at, seq, sender, shadow, hidden.Has(seq, sender))
		}
		return true
	})
	if err == nil && !damaged {
		completeBefore(to)
		return nil
	}

	// The segment in which the scan has stopped is incomplete.
	delete(c.segments, from)
	if damaged || errors.Is(err, machine.ErrCorrupt) {
		return c.view.Damaged(c.view.First)
	}
	return protocol.Errorf(protocol.Unavailable, "read comments: %v", err)
}
