package msglog

import (
	"encoding/binary"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A backlog describes the oldest messages of a room that are beyond its retention, but not trimmed yet. One log
// entry may trim only so much, and the backlog is what it had to leave. Readers skip these messages, and raising the
// retention later does not bring them back.
type backlog struct {
	// A message is in the backlog if any of these limits applies to it.
	first      uint64 // messages with a lower seq must be trimmed
	cutoffTime int64  // messages from before this shard time must be trimmed
	bytes      uint64 // this many bytes of the oldest messages must be trimmed
}

// extendBacklog adds what the room's policy no longer retains.
func (l *Log) extendBacklog(p *rpc.Policy, now int64) {
	if l.expires() {
		l.backlog.extend(p, l.head, l.bytes, now)
	}
}

func (b *backlog) extend(p *rpc.Policy, head, bytes uint64, now int64) {
	b.first = max(b.first, head+1-min(head, uint64(p.RetainMessages)))
	b.cutoffTime = max(b.cutoffTime, now-int64(p.RetainAgeMs))
	b.bytes = max(b.bytes, bytes-min(bytes, p.RetainBytes))
}

// mustTrim reports whether the oldest message is in the backlog.
func (l *Log) mustTrim() bool {
	b := &l.backlog
	return l.first <= l.head && (l.first < b.first || l.frontTime < b.cutoffTime || b.bytes > 0)
}

// encode appends nothing if there is no backlog.
func (b backlog) encode(dst []byte) []byte {
	if b != (backlog{}) {
		for _, n := range []uint64{b.first, uint64(b.cutoffTime), b.bytes} {
			dst = binary.AppendUvarint(dst, n)
		}
	}
	return dst
}

func decodeBacklog(f *keyspace.Fields) backlog {
	if len(f.Rest) == 0 {
		return backlog{}
	}
	return backlog{first: f.Uvarint(), cutoffTime: int64(f.Uvarint()), bytes: f.Uvarint()}
}

// skipBacklog returns view with First moved past the backlog. To apply a limit on bytes, it reads backward from the
// newest message. It stops early at lowest, the oldest seq that the caller needs, and First may then stay too low.
func skipBacklog(r machine.Reader, view View, lowest uint64) (View, *protocol.Error) {
	b := view.backlog
	if b == (backlog{}) {
		return view, nil
	}

	// Skip the messages that are too old.
	view.backlog = backlog{}
	first, err := search(r, withStoredFirst(r, view), func(found blockInfo) bool { return found.time >= b.cutoffTime })
	view.First = first
	if err != nil || b.bytes == 0 {
		return view, err
	}

	// Go back from the newest message until the retained bytes are used up.
	bytesLeft := int64(view.Bytes - b.bytes)
	next := view.Head
	var sizes []int64
	err = scan(r, view, 0, view.Head, true /* reverse */, func(found block) (bool, *protocol.Error) {
		if found.last() != next {
			return false, view.Damaged(next)
		}

		sizes = sizes[:0]
		recordErr := found.eachRecord(func(_ uint64, _ protocol.RecordMark, record []byte) {
			sizes = append(sizes, int64(len(record)))
		})
		if recordErr != nil {
			return false, view.Damaged(next)
		}

		for ; next >= found.first; next-- {
			bytesLeft -= sizes[next-found.first]
			if bytesLeft < 0 {
				view.First = max(view.First, next+1)
				return false, nil
			}
		}
		return next >= max(view.First, lowest), nil
	})
	return view, err
}
