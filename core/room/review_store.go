package room

import (
	"encoding/binary"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// This file stores the items of review queues together with their indexes, and removes their texts in time.

// sweepItems bounds the items whose text one entry removes because it is too old.
const sweepItems = 64

// reviewTotals is what memory has of all review queues.
type reviewTotals struct {
	number uint64 // counts the changes; ids, the order of decisions and versions come from it
	bytes  uint64 // of the items that have their text
	due    int64  // when the next text is too old; 0: there is none
}

// queueCounts is the record of one name's queue.
type queueCounts struct{ held, reports, decided, version uint64 }

func (q *queueCounts) waiting(source string) *uint64 {
	if source == protocol.SourceHeld {
		return &q.held
	}
	return &q.reports
}

func (q queueCounts) state() *wire.ReviewState {
	return &wire.ReviewState{Waiting: uint32(q.held + q.reports), Version: q.version}
}

func decodeCounts(content []byte) queueCounts {
	f := fields{b: content}
	return queueCounts{f.optional(), f.optional(), f.optional(), f.optional()}
}

func countsKey(name string) []byte { return append([]byte{keyQueue}, name...) }

func numberKey(kind byte, name string, n uint64) []byte {
	return binary.BigEndian.AppendUint64(nameKey(kind, name), n)
}

func identityKey(name string, identity []byte) []byte {
	return append(nameKey(keyIdentity, name), identity...)
}

// shareKey counts the waiting items that one user has put into a queue.
func shareKey(name string, item *wire.ReviewItem) []byte {
	return append(append(nameKey(keyShare, name), item.Source[0]), submitter(item)...)
}

func submitter(item *wire.ReviewItem) string {
	if len(item.Reporters) > 0 {
		return item.Reporters[0]
	}
	return item.Message.Sender
}

// indexes returns the keys that refer to an item in its present state. The content of each is its id.
func indexes(name string, x *rpc.StoredReview) (keys [][]byte) {
	item := x.Item
	if item.State == protocol.StateWaiting {
		keys = append(keys, numberKey(keyWaiting, name, item.Id))
	} else {
		keys = append(keys, numberKey(keyDecided, name, x.Decision))
	}
	if x.TextUntil == 0 {
		return keys
	}
	expiry := binary.BigEndian.AppendUint64([]byte{keyTextUntil}, uint64(x.TextUntil))
	keys = append(keys, identityKey(name, x.Identity), append(binary.BigEndian.AppendUint64(expiry, item.Id), name...))
	for _, user := range slices.Compact([]string{item.Message.Sender, submitter(item)}) {
		keys = append(keys, binary.BigEndian.AppendUint64(appendText(nameKey(keyTextOf, user), name), item.Id))
	}
	return keys
}

func (s *Shard) countsOf(name string) queueCounts {
	if s.reviews.number == 0 {
		return queueCounts{}
	}
	return decodeCounts(s.read(countsKey(name)))
}

// itemOf returns an item of a name's queue, or nil.
func (s *Shard) itemOf(name string, id uint64) *rpc.StoredReview {
	x := &rpc.StoredReview{}
	if id == 0 || !s.readMessage(numberKey(keyItem, name, id), x) {
		return nil
	}
	return x
}

func (s *Shard) readCount(key []byte) uint64 {
	n, _ := binary.Uvarint(s.read(key))
	return n
}

// replaceItem adds, changes or removes an item. was is nil for a new one, and is for one that goes.
func (s *Shard) replaceItem(name string, was, is *rpc.StoredReview) {
	counts := s.countsOf(name)
	if was != nil {
		s.countItem(name, &counts, was, -1)
		s.remove(numberKey(keyItem, name, was.Item.Id))
		for _, key := range indexes(name, was) {
			s.remove(key)
		}
	}
	if is != nil {
		s.countItem(name, &counts, is, +1)
		s.writeMessage(numberKey(keyItem, name, is.Item.Id), is)
		for _, key := range indexes(name, is) {
			s.write(key, uvarint(is.Item.Id))
		}
		if is.TextUntil != 0 && (s.reviews.due == 0 || is.TextUntil < s.reviews.due) {
			s.reviews.due = is.TextUntil
		}
	}
	s.reviews.number++
	s.storeReviewTotals()
	empty := counts.held+counts.reports+counts.decided == 0
	if counts.version = s.reviews.number; empty {
		counts.version = 0
		s.remove(countsKey(name))
	} else {
		s.write(countsKey(name), uvarints(counts.held, counts.reports, counts.decided, counts.version))
	}
	if r := s.rooms[name]; r != nil {
		s.touch(r)
		r.reviewed, r.entry.review = !empty, counts.state()
	}
}

// countItem adds an item to all counts, or subtracts it.
func (s *Shard) countItem(name string, counts *queueCounts, x *rpc.StoredReview, sign int) {
	if x.TextUntil != 0 {
		s.reviews.bytes += uint64(sign * proto.Size(x))
	}
	if x.Item.State != protocol.StateWaiting {
		counts.decided += uint64(sign)
		return
	}
	*counts.waiting(x.Item.Source) += uint64(sign)
	key := shareKey(name, x.Item)
	if share := s.readCount(key) + uint64(sign); share > 0 {
		s.write(key, uvarint(share))
	} else {
		s.remove(key)
	}
}

func (s *Shard) storeReviewTotals() {
	s.write(countsKey(""), uvarints(s.reviews.number, s.reviews.bytes, uint64(s.reviews.due)))
}

func uvarints(numbers ...uint64) (content []byte) {
	for _, n := range numbers {
		content = binary.AppendUvarint(content, n)
	}
	return content
}

// withoutText returns a copy of an item with nothing that a user has written. gone says why.
func withoutText(x *rpc.StoredReview, gone string) *rpc.StoredReview {
	item := proto.CloneOf(x.Item)
	item.Message = &wire.Message{Seq: item.Message.Seq, Sender: item.Message.Sender, Gone: gone}
	item.Match, item.Reason = "", ""
	return &rpc.StoredReview{Item: item, Decision: x.Decision}
}

// expireTexts applies the rooms' retention. A decision stays; an item that nobody has decided goes with its text.
func (s *Shard) expireTexts() {
	if s.reviews.due == 0 || s.time < s.reviews.due {
		return
	}
	s.reviews.due = 0
	for i, key := range s.keysAfter([]byte{keyTextUntil}, sweepItems+1) {
		until, id, name := int64(binary.BigEndian.Uint64(key)), binary.BigEndian.Uint64(key[8:]), string(key[16:])
		if until > s.time || i == sweepItems {
			s.reviews.due = until
			break
		}
		if x := s.itemOf(name, id); x.GetItem().GetState() == protocol.StateWaiting {
			s.replaceItem(name, x, nil)
		} else if x != nil {
			s.replaceItem(name, x, withoutText(x, protocol.GoneExpired))
		}
	}
	s.storeReviewTotals()
}

// eachTextOf visits the items that have a text of a user: those of one room, or of all if onlyRoom is empty.
func (s *Shard) eachTextOf(user, onlyRoom string, visit func(name string, x *rpc.StoredReview)) {
	if s.reviews.bytes == 0 {
		return
	}
	prefix := nameKey(keyTextOf, user)
	if onlyRoom != "" {
		prefix = appendText(prefix, onlyRoom)
	}
	for _, key := range s.keysAfter(prefix, math.MaxInt) {
		f, name := fields{b: key}, onlyRoom
		if name == "" {
			name = f.text()
		}
		if x := s.itemOf(name, binary.BigEndian.Uint64(f.b)); x != nil {
			visit(name, x)
		}
	}
}

// loadQueue marks a room that has a queue. The empty name has the totals.
func (s *Shard) loadQueue(k, v []byte) bool {
	f := fields{b: v}
	if len(k) == 0 {
		s.reviews = reviewTotals{f.uvarint(), f.uvarint(), int64(f.uvarint())}
	} else if r := s.rooms[string(k)]; r != nil {
		r.reviewed = true
	}
	return !f.bad
}
