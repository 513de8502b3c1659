package feed

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/room/msglog"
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
	page    msglog.Page
	refusal *protocol.Error
	err     error
}

// readNext starts reads for the next cursors that are behind their tails: one from the store, and some from other nodes.
func (w *feedWriter) readNext(ctx context.Context) {
	for !w.readingStore && len(w.storeQueue) > 0 {
		if c := w.storeQueue.pop(); !w.feed.isGone(c) {
			w.readingStore = true
			epoch, next := c.epoch, c.next
			w.s.wg.Go(func() { w.finishedReads <- w.s.readStore(ctx, c, epoch, next) })
		}
	}

	for w.remoteReads < maxRemoteReads && len(w.remoteQueue) > 0 {
		if c := w.remoteQueue.pop(); !w.feed.isGone(c) {
			w.remoteReads++
			epoch, next := c.epoch, c.next
			w.s.wg.Go(func() { w.finishedReads <- w.s.readRemote(ctx, c, epoch, next) })
		}
	}
}

// readStore reads the page that begins at seq next from this node's replica. The page is empty if the room has been
// dropped or moved meanwhile.
func (s *Server) readStore(ctx context.Context, c *cursor, epoch, next uint64) storeRead {
	r := storeRead{cursor: c}
	split := shards.LastSplit(c.shard)
	if info, _ := c.lookup(c.room, split, memoryOnly); info.exists && info.Epoch == epoch {
		const reverse = false
		r.page, r.refusal, r.err = shards.ReadHistory(ctx, s.reads, c.shard, info.Info, next, protocol.MaxHistory, feedRound, reverse)
	}
	if shards.Closed(c.shard) || shards.LastSplit(c.shard) != split { // messages that have moved would look trimmed
		return storeRead{cursor: c}
	}
	return r
}

// readRemote returns an empty page if no replica has the messages at the moment.
func (s *Server) readRemote(ctx context.Context, c *cursor, epoch, next uint64) storeRead {
	r := storeRead{cursor: c}
	if _, ok := s.cfg.Directory.Nearest(c.mirror.shard, ""); !ok {
		return r // do not wait for a replica, because rooms of other shards need this read slot
	}

	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	page, err := s.cfg.History(ctx, &rpc.HistoryRequest{Room: c.room, Epoch: epoch, From: next, Limit: protocol.MaxHistory, MaxBytes: feedRound})
	switch code := protocol.Code(page.GetCode()); {
	case err != nil:
		// The page stays empty, so the cursor tries again later.
	case code == protocol.OK:
		r.page = msglog.Page{Start: page.GetStart(), Count: page.GetCount(), Records: page.GetRecords(), CRC: page.GetCrc(), First: page.GetFirst()}
	case code == protocol.Trimmed:
		r.refusal = &protocol.Error{Code: code, First: page.GetFirst()}
		c.mirror.trimmed(c.room, epoch, page.GetFirst())
	case code == protocol.Corrupt:
		r.refusal = &protocol.Error{Code: code}
	}
	return r
}

// sendHistory sends a page from a store, and lets its cursor continue.
func (w *feedWriter) sendHistory(r storeRead) error {
	c := r.cursor
	c.behind = false
	if c.mirror == nil {
		w.readingStore = false
	} else {
		w.remoteReads--
		if r.page.Count == 0 && r.refusal == nil {
			// No replica has the messages at the moment, so try again later.
			c.delayedUntil = time.Now().Add(updateEvery)
			w.delayed = append(w.delayed, c)
			return nil
		}
	}

	// Whatever the outcome, the sender serves the cursor again. That also retries an empty or damaged read.
	w.feed.mark(c)
	switch {
	case r.err != nil:
		return r.err
	case w.feed.isGone(c):
		return nil
	case r.refusal != nil && r.refusal.Code == protocol.Trimmed:
		return w.skipTrimmed(c, r.refusal.First)
	case r.refusal != nil:
		c.corruptReads++
		if c.corruptReads >= maxCorruptReads {
			return status.Errorf(codes.DataLoss, "feed of a room from %d: %v", c.next, r.refusal)
		}
		return nil
	case r.page.Count == 0:
		return nil
	}

	c.corruptReads = 0
	w.s.metrics.fedFromStore.Add(float64(r.page.Count))
	return w.sendBlock(c, &rpc.Block{
		Room: c.room, Epoch: c.epoch, First: r.page.Start, Count: r.page.Count, Records: r.page.Records, Crc: r.page.CRC, RetainedFrom: r.page.First,
	})
}

// skipTrimmed moves a cursor forward to where the history begins, and sends the gap.
func (w *feedWriter) skipTrimmed(c *cursor, first uint64) error {
	from := c.next
	c.tails.advance(c, first)
	return w.sendGap(c, c.epoch, from, first-1, "trimmed")
}
