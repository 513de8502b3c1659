package review

import (
	"cmp"
	"encoding/binary"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// pageBytes ends a page early. In JSON one byte can become six, and the page must fit into a frame.
const pageBytes = 96 << 10

// ReadState returns how many items wait in the queue of a room's name, and the queue's version.
func ReadState(r machine.Reader, name string) (*wire.ReviewState, error) {
	content, err := keyspace.Read(r, countsKey(name))
	return decodeCounts(content).state(), err
}

// ItemFor returns an item as a reader of some rank sees it. Only operators see which of them has decided.
func ItemFor(stored *rpc.StoredReview, reader rpc.Rank) *wire.ReviewItem {
	if reader != rpc.Rank_OPERATOR || stored.GetOperator() == "" {
		return stored.GetItem()
	}
	item := proto.CloneOf(stored.Item)
	item.DecidedBy = stored.Operator
	return item
}

// ReadPage reads a page of a review queue. Errors: BadArgument; Unavailable (the reader's own error, or damage).
func ReadPage(r machine.Reader, req *rpc.RoomRequest, reader rpc.Rank) (*wire.ReviewPage, *protocol.Error) {
	name := req.GetRoom()
	decided := req.GetState() == protocol.StateDecided
	if !decided && cmp.Or(req.GetState(), protocol.StateWaiting) != protocol.StateWaiting {
		return nil, protocol.Errorf(protocol.BadArgument, "state %.40q: use waiting or decided", req.GetState())
	}
	if req.GetLimit() > protocol.MaxReviewPage {
		return nil, protocol.Errorf(protocol.BadArgument, "limit must be at most %d", protocol.MaxReviewPage)
	}
	cursor, err := strconv.ParseUint(cmp.Or(req.GetCursor(), "0"), 10, 53)
	if err != nil {
		return nil, protocol.Errorf(protocol.BadArgument, "the cursor is not that of an earlier page; leave it out to begin")
	}

	// Waiting items are listed from the oldest, and decided ones from the newest.
	lo := numberKey(keyspace.Waiting, name, cursor+1)
	hi := numberKey(keyspace.Waiting, name, protocol.MaxSeq)
	if decided {
		lo = keyspace.NameKey(keyspace.Decided, name)
		hi = numberKey(keyspace.Decided, name, cmp.Or(cursor, protocol.MaxSeq))
	}

	state, readErr := ReadState(r, name)
	page := &wire.ReviewPage{Room: name, Waiting: state.GetWaiting()}
	limit := cmp.Or(int(req.GetLimit()), protocol.MaxReviewPage)
	size := 0
	err = r.Scan(lo, hi, decided, func(key, value []byte) bool {
		if len(page.Items) == limit || size > pageBytes {
			page.Cursor = strconv.FormatUint(cursor, 10)
			return false
		}

		stored, bytes, err := readIndexed(r, name, key, value)
		readErr = cmp.Or(readErr, err)
		page.Items = append(page.Items, ItemFor(stored, reader))
		size += bytes
		cursor = binary.BigEndian.Uint64(key[len(key)-8:])
		return readErr == nil
	})
	if err = cmp.Or(err, readErr); err != nil {
		return nil, protocol.Errorf(protocol.Unavailable, "read the review queue: %v", err)
	}
	return page, nil
}

// readIndexed reads the item to which an entry of an index refers.
func readIndexed(r machine.Reader, name string, key, value []byte) (_ *rpc.StoredReview, bytes int, _ error) {
	content, err := machine.OpenValue(key, value)
	if err != nil {
		return nil, 0, err
	}

	id, _ := binary.Uvarint(content)
	key = numberKey(keyspace.Item, name, id)
	content, err = keyspace.Read(r, key)
	if content == nil {
		return nil, 0, cmp.Or(err, machine.ErrCorrupt)
	}

	stored := &rpc.StoredReview{}
	err = keyspace.Decode(key, content, stored)
	return stored, len(content), err
}
