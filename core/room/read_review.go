package room

import (
	"cmp"
	"encoding/binary"
	"strconv"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// reviewPageBytes ends a page early. In JSON one byte can become six, and the page must fit into a frame.
const reviewPageBytes = 96 << 10

// ReadReviewState returns how many items wait in the queue of a room's name, and the queue's version.
func ReadReviewState(r machine.Reader, name string) (*wire.ReviewState, error) {
	content, err := readContent(r, countsKey(name))
	return decodeCounts(content).state(), err
}

// ReadReview reads a page of a review queue. Errors: BadArgument; Unavailable (the reader's own error, or damage).
func ReadReview(r machine.Reader, req *rpc.RoomRequest) (*wire.ReviewPage, *protocol.Error) {
	name, decided := req.GetRoom(), req.GetState() == protocol.StateDecided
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
	lo, hi := numberKey(keyWaiting, name, cursor+1), numberKey(keyWaiting, name, protocol.MaxSeq)
	if decided {
		lo, hi = nameKey(keyDecided, name), numberKey(keyDecided, name, cmp.Or(cursor, protocol.MaxSeq))
	}
	state, bad := ReadReviewState(r, name)
	page := &wire.ReviewPage{Room: name, Waiting: state.GetWaiting()}
	limit, size := cmp.Or(int(req.GetLimit()), protocol.MaxReviewPage), 0
	err = r.Scan(lo, hi, decided, func(key, value []byte) bool {
		if len(page.Items) == limit || size > reviewPageBytes {
			page.Cursor = strconv.FormatUint(cursor, 10)
			return false
		}
		item, bytes, err := readIndexed(r, name, key, value)
		page.Items, size, cursor, bad = append(page.Items, item), size+bytes, binary.BigEndian.Uint64(key[len(key)-8:]), cmp.Or(bad, err)
		return bad == nil
	})
	if err = cmp.Or(err, bad); err != nil {
		return nil, protocol.Errorf(protocol.Unavailable, "read the review queue: %v", err)
	}
	return page, nil
}

// readIndexed reads the item to which a pair of an index refers.
func readIndexed(r machine.Reader, name string, key, value []byte) (_ *wire.ReviewItem, bytes int, _ error) {
	content, err := machine.OpenValue(key, value)
	if err != nil {
		return nil, 0, err
	}
	id, _ := binary.Uvarint(content)
	key = numberKey(keyItem, name, id)
	if content, err = readContent(r, key); content == nil {
		return nil, 0, cmp.Or(err, ErrCorrupt)
	}
	x := &rpc.StoredReview{}
	err = decode(key, content, x)
	return x.GetItem(), len(content), err
}
