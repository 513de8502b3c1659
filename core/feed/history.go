package feed

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxCorruptReads is the number of consecutive reads that may find damaged records. Then the feed ends, so that the
// edge connects to another replica.
const maxCorruptReads = 3

// A storeRead is the outcome of reading the page at a cursor's position.
type storeRead struct {
	cursor  *cursor
	page    room.Page
	refusal *protocol.Error
	err     error
}

// readNext starts the read for the next cursor that is behind its tail, unless a read is under way.
func (w *feedWriter) readNext(ctx context.Context) {
	for !w.reading && len(w.behind) > 0 {
		c := w.behind.pop()
		if w.feed.isGone(c) {
			continue
		}
		w.reading = true
		epoch, next := c.epoch, c.next
		w.s.wg.Go(func() {
			r := storeRead{cursor: c}
			if info, exists, _ := roomInfo(c); exists && info.Epoch == epoch {
				r.page, r.refusal, r.err = shards.ReadHistory(ctx, w.s.reads, c.shard, info, next, protocol.MaxHistory, feedRound, false)
			}
			w.read <- r
		})
	}
}

// sendHistory sends a page from the store, and lets its cursor continue.
func (w *feedWriter) sendHistory(r storeRead) error {
	c := r.cursor
	w.reading, c.behind = false, false
	w.feed.mark(c)
	switch {
	case r.err != nil:
		return r.err
	case w.feed.isGone(c):
		return nil
	case r.refusal != nil && r.refusal.Code == protocol.Trimmed:
		return w.skipTrimmed(c, r.refusal.First)
	case r.refusal != nil:
		if c.corrupt++; c.corrupt >= maxCorruptReads {
			return status.Errorf(codes.DataLoss, "feed of a room from %d: %v", c.next, r.refusal)
		}
		return nil
	case r.page.Count == 0:
		return nil
	}
	c.corrupt = 0
	w.s.metrics.fedFromStore.Add(float64(r.page.Count))
	return w.sendBlock(c, &rpc.Block{
		Room: c.room, Epoch: c.epoch, First: r.page.Start, Count: r.page.Count, Records: r.page.Records, Crc: r.page.CRC,
	})
}

// skipTrimmed moves a cursor forward to where the history begins, and sends the gap.
func (w *feedWriter) skipTrimmed(c *cursor, first uint64) error {
	from := c.next
	c.tails.advance(c, first)
	return w.sendGap(c, c.epoch, from, first-1, "trimmed")
}
