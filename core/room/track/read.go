package track

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// maxTrackBytes bounds the comments of one response, below the 4 MiB of a gRPC message. Only very long texts reach it.
	maxTrackBytes = 3 << 20
	// maxStretches bounds the parts of a segment that are thinned out each by itself.
	maxStretches = 1024
)

// Version returns TrackPage.version.
func Version(view msglog.View) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(keyspace.Uvarints(view.Epoch, view.First, view.Head)) // a hash returns no error
	return h.Sum64() | 1
}

// Read reads comments by their position. It visits the index of the requested part of the video twice, to count
// and to choose, and then only the blocks of the chosen comments. view is as for msglog.History.
//
// Errors: BadArgument (more than protocol.MaxCounts counts), Corrupt and Unavailable.
func Read(r machine.Reader, view msglog.View, req *rpc.TrackRequest) (*rpc.TrackPage, *protocol.Error) {
	page := &rpc.TrackPage{Version: Version(view), Epoch: view.Epoch, Head: view.Head}
	t, err := newReader(r, view, req)
	if err != nil || t.from >= t.to {
		return page, err
	}
	limit, step := int(min(req.GetMax(), protocol.MaxSegment)), req.GetStepMs()
	width := (t.to-t.from-1)/uint32(min(max(limit, 1), maxStretches)) + 1
	stretches := make([]int, (t.to-t.from-1)/width+1)
	if step > 0 {
		if (t.to-t.from-1)/step >= protocol.MaxCounts {
			return nil, protocol.Errorf(protocol.BadArgument, "the step is too short")
		}
		page.Counts = make([]uint32, (t.to-t.from-1)/step+1)
	}
	err = t.each(func(at uint32, _ uint64) {
		page.Total++
		stretches[(at-t.from)/width]++
		if step > 0 {
			page.Counts[(at-t.from)/step]++
		}
	})
	for len(page.Counts) > 0 && page.Counts[len(page.Counts)-1] == 0 {
		page.Counts = page.Counts[:len(page.Counts)-1]
	}
	if err != nil || limit == 0 {
		return page, err
	}
	var chosen []uint64
	shares, seen := shareOut(stretches, limit), make([]int, len(stretches))
	err = t.each(func(at uint32, seq uint64) {
		i := (at - t.from) / width
		seen[i]++
		if takes(seen[i]-1, shares[i], stretches[i]) {
			chosen = append(chosen, seq)
		}
	})
	if err == nil {
		page.Comments, err = t.read(chosen)
	}
	return page, err
}

// shareOut returns how many comments each stretch may show. Quiet stretches keep all of theirs, and the busy ones get
// equal parts of the rest.
func shareOut(stretches []int, limit int) []int {
	sorted := slices.Sorted(slices.Values(stretches))
	for len(sorted) > 0 && sorted[0]*len(sorted) <= limit {
		limit, sorted = limit-sorted[0], sorted[1:]
	}
	shares, busy := slices.Clone(stretches), 0
	for i, n := range stretches {
		if len(sorted) == 0 || n < sorted[0] {
			continue
		}
		shares[i] = limit / len(sorted)
		if takes(busy, limit%len(sorted), len(sorted)) {
			shares[i]++
		}
		busy++
	}
	return shares
}

// takes reports whether element i is one of some that are spread evenly over all.
func takes(i, some, all int) bool { return ((i+1)*some+all/2)/all > (i*some+all/2)/all }

// A reader reads a part of a room's index.
type reader struct {
	store    machine.Reader
	view     msglog.View
	path     string
	from, to uint32 // to is after the last comment; 0: there is none
	hidden   msglog.Hidden
}

func newReader(r machine.Reader, view msglog.View, req *rpc.TrackRequest) (t *reader, err *protocol.Error) {
	t = &reader{store: r, path: keyspace.RoomPath(view.Epoch, view.Room), from: req.GetFromMs()}
	if t.view, err = view.Exact(r); err != nil {
		return nil, err
	}
	if to := cmp.Or(req.GetToMs(), math.MaxUint32); t.from < to {
		err = t.scan(to, true, func(at uint32, _ uint64, _ []byte) bool {
			t.to = at + 1
			return false
		})
	}
	if err != nil || t.to == 0 {
		return t, err
	}
	t.hidden, err = msglog.ReadHidden(r, t.view)
	return t, err
}

// scan verifies and visits the index from the position t.from up to to.
func (t *reader) scan(to uint32, reverse bool, visit func(at uint32, seq uint64, value []byte) bool) *protocol.Error {
	var bad error
	err := t.store.Scan(appendPosition(nil, t.path, t.from), appendPosition(nil, t.path, to), reverse, func(key, value []byte) bool {
		value, bad = machine.OpenValue(key, value)
		if bad != nil || len(value) == 0 || len(key) != 1+len(t.path)+commentKey {
			bad = machine.ErrCorrupt
			return false
		}
		return visit(binary.BigEndian.Uint32(key[len(key)-commentKey:]), binary.BigEndian.Uint64(key[len(key)-8:]), value)
	})
	switch {
	case bad != nil || errors.Is(err, machine.ErrCorrupt):
		return t.view.Damaged(t.view.First)
	case err != nil:
		return protocol.Errorf(protocol.Unavailable, "read comments: %v", err)
	}
	return nil
}

// each visits the comments that everybody may see.
func (t *reader) each(visit func(at uint32, seq uint64)) *protocol.Error {
	return t.scan(t.to, false, func(at uint32, seq uint64, value []byte) bool {
		shadow, sender := value[0] != 0, value[1:]
		if seq >= t.view.First && seq <= t.view.Head && !shadow && !t.hidden.Has(seq, sender) {
			visit(at, seq)
		}
		return true
	})
}

// read returns comments in the order of their positions, and then of their seqs. It reads each block once.
func (t *reader) read(seqs []uint64) ([]*wire.Message, *protocol.Error) {
	slices.Sort(seqs)
	comments, size := make([]*wire.Message, 0, len(seqs)), 0
	err := msglog.EachMessage(t.store, t.view, seqs, func(m *wire.Message) {
		m = &wire.Message{Seq: m.Seq, TimeMs: m.TimeMs, Sender: m.Sender, Text: m.Text, Danmaku: m.Danmaku}
		comments, size = append(comments, m), size+proto.Size(m)
	})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(comments, func(a, b *wire.Message) int { return cmp.Compare(a.GetDanmaku().GetAtMs(), b.GetDanmaku().GetAtMs()) })
	return fitTrack(comments, size), nil
}

// fitTrack thins out comments of a total size until they fit into a response.
func fitTrack(comments []*wire.Message, size int) []*wire.Message {
	for size > maxTrackBytes {
		all, some := comments, len(comments)*maxTrackBytes/size
		comments, size = nil, 0
		for i, m := range all {
			if takes(i, some, len(all)) {
				comments, size = append(comments, m), size+proto.Size(m)
			}
		}
	}
	return comments
}
