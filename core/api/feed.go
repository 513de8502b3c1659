package api

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A cursor is one subscription: it holds the position of one edge in one room.
type cursor struct {
	// Set when made, never changed.
	feed  *feed
	tails *tailCache
	shard *replica.Shard
	room  string

	// Owned by the feed's sender.
	ask         rpc.Subscribe // the edge's request
	answered    bool          // whether Subscribed was sent for epoch
	early       bool          // subscribed before the room existed: send all messages
	origin      origin        // whether the epoch in ask belongs to this cluster
	originAsked time.Time     // when origin was first needed
	updated     time.Time     // when the last update was sent
	heldUntil   time.Time     // do not send an update before this time
	corrupt     int           // consecutive reads that found damaged records

	// Guarded by tails.mu. The sender writes epoch and next, the tail cache writes update.
	epoch  uint64
	next   uint64 // the seq to be sent next
	update update

	// Guarded by feed.mu.
	dirty bool
	gone  bool // unsubscribed, or replaced by a newer subscription
}

// A feed is one edge's subscriptions. The Feed call owns it: one goroutine reads subscriptions, the handler sends. A
// slow edge blocks only its own sender, and its cursors wait.
type feed struct {
	s    *Server
	wake chan struct{} // capacity 1: dirty is not empty

	// From the hello; set before the sender starts.
	packs       bool
	incarnation uint64

	mu      sync.Mutex // guards the fields below, and dirty and gone of every cursor
	cursors map[string]*cursor
	dirty   []*cursor
}

// mark queues a cursor for the sender.
func (f *feed) mark(c *cursor) {
	f.mu.Lock()
	fresh := !c.dirty && !c.gone
	if fresh {
		c.dirty = true
		f.dirty = append(f.dirty, c)
	}
	f.mu.Unlock()
	if fresh {
		signal(f.wake)
	}
}

// Feed serves one edge's subscriptions until the stream ends.
func (c coreService) Feed(stream rpc.Core_FeedServer) error {
	s := c.s
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	f := &feed{s: s, wake: make(chan struct{}, 1), cursors: map[string]*cursor{}}
	greeted := make(chan struct{})
	broken := make(chan error, 2) // for the reader and for checkHealth
	s.wg.Go(func() {              // ends at the latest when the handler has returned
		broken <- f.read(stream.Recv, greeted)
		f.close()
	})
	select {
	case <-greeted:
	case err := <-broken:
		return streamStatus(err)
	case <-time.After(helloTimeout):
		return status.Error(codes.DeadlineExceeded, "no hello")
	case <-s.ctx.Done():
		return errClosing
	}
	if err := s.sendAway(); err != nil {
		return err
	}
	s.health.watch(f, broken)
	defer s.health.forget(f)
	// An edge that connects through a mesh cannot know which node it has reached. The header confirms that this node
	// serves the feed.
	if err := stream.SendHeader(nil); err != nil {
		return err
	}
	s.metrics.feeds.Inc()
	defer s.metrics.feeds.Dec()
	return f.send(ctx, stream, broken)
}

// read owns the receiving side of the stream.
func (f *feed) read(recv func() (*rpc.FeedRequest, error), greeted chan<- struct{}) error {
	hello := false
	for {
		m, err := recv()
		if err != nil {
			return err
		}
		switch r := m.GetFrame().(type) {
		case *rpc.FeedRequest_Hello:
			if hello || r.Hello.GetIncarnation() == 0 {
				return status.Error(codes.InvalidArgument, "send exactly one hello, with the edge's incarnation")
			}
			hello, f.packs, f.incarnation = true, r.Hello.GetPacks(), r.Hello.GetIncarnation()
			close(greeted)
		case *rpc.FeedRequest_Subscribe:
			if !hello {
				return status.Error(codes.FailedPrecondition, "the first frame must be a hello")
			}
			if err := f.subscribe(r.Subscribe); err != nil {
				return err
			}
		case *rpc.FeedRequest_Unsubscribe:
			f.unsubscribe(r.Unsubscribe.GetRoom())
		default:
			return status.Error(codes.InvalidArgument, "this version does not support the frame")
		}
	}
}

// subscribe adds a cursor. It replaces the room's previous one, if there is one.
func (f *feed) subscribe(ask *rpc.Subscribe) error {
	name := ask.GetRoom()
	if _, err := protocol.CanonicalRoom(name); err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	shard := f.s.shardOf(name)
	if shard == nil {
		return status.Error(codes.Unavailable, "this node does not know the cluster's placements yet; try another node")
	}
	c := &cursor{feed: f, shard: shard, tails: f.s.tails[shard.ID()], room: name}
	c.ask.Epoch, c.ask.After, c.ask.Recent = ask.GetEpoch(), ask.GetAfter(), min(ask.GetRecent(), protocol.MaxRecent)
	f.unsubscribe(name)
	f.mu.Lock()
	full := len(f.cursors) >= maxSubscriptions
	if !full {
		f.cursors[name] = c
	}
	f.mu.Unlock()
	if full {
		return status.Errorf(codes.ResourceExhausted, "a feed can have at most %d rooms", maxSubscriptions)
	}
	c.tails.watch(c)
	f.s.metrics.subscriptions.Inc()
	f.mark(c)
	return nil
}

func (f *feed) unsubscribe(name string) {
	f.mu.Lock()
	c := f.cursors[name]
	if c != nil {
		delete(f.cursors, name)
		c.gone = true
	}
	f.mu.Unlock()
	if c != nil {
		c.tails.unwatch(c)
		f.s.metrics.subscriptions.Dec()
	}
}

// close removes the remaining subscriptions after the reader has ended.
func (f *feed) close() {
	f.mu.Lock()
	names := slices.Collect(maps.Keys(f.cursors))
	f.mu.Unlock()
	for _, name := range names {
		f.unsubscribe(name)
	}
}

// take returns the dirty cursors, in the order in which they were marked.
func (f *feed) take(empty []*cursor) []*cursor {
	f.mu.Lock()
	defer f.mu.Unlock()
	taken := f.dirty
	f.dirty = empty[:0]
	kept := taken[:0]
	for _, c := range taken {
		c.dirty = false
		if !c.gone {
			kept = append(kept, c)
		}
	}
	return kept
}

// send owns the sending side of the stream. In each round it serves every dirty cursor once.
func (f *feed) send(ctx context.Context, stream rpc.Core_FeedServer, broken <-chan error) error {
	w := &feedWriter{s: f.s, stream: feedPacker{send: stream.Send, packs: f.packs}}
	var round []*cursor
	var later []*cursor // delayed cursors, in the order in which they were delayed; no delay is longer than updateEvery
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		now := time.Now()
		for len(later) > 0 && !later[0].heldUntil.After(now) {
			f.mark(later[0])
			later = later[1:]
		}
		round = f.take(round)
		for _, c := range round {
			again, hold, err := w.serve(ctx, c)
			if err != nil {
				return err
			}
			if again {
				f.mark(c)
			}
			if hold {
				later = append(later, c)
			}
		}
		if err := w.stream.flush(); err != nil {
			return err
		}
		if len(round) > 0 {
			clear(round)
			select {
			case err := <-broken:
				return streamStatus(err)
			case <-f.s.ctx.Done():
				return errClosing
			default:
			}
			continue
		}
		wait := time.Hour
		if len(later) > 0 {
			wait = time.Until(later[0].heldUntil)
		}
		timer.Reset(wait)
		select {
		case <-f.wake:
		case <-timer.C:
		case err := <-broken:
			return streamStatus(err)
		case <-f.s.ctx.Done():
			return errClosing
		}
	}
}

// feedWriter sends the data of one cursor at a time.
type feedWriter struct {
	s      *Server
	stream feedPacker
	blocks []room.Block
}

// serve sends the next part of one cursor's data. again: there is more to send. hold: an update has to wait until
// heldUntil.
func (w *feedWriter) serve(ctx context.Context, c *cursor) (again, hold bool, err error) {
	blocks, r := c.tails.read(c, w.blocks[:0])
	w.blocks = blocks
	if c.answered && (r == inTail || r == atHead) {
		if err := w.sendBlocks(c, blocks); err != nil {
			return false, false, err
		}
		clear(blocks)
		if r == atHead {
			hold, err = w.sendUpdate(c)
		}
		return r == inTail, hold, err
	}
	if !c.answered {
		_, _ = c.tails.takeUpdate(c) // Subscribed, below, already contains the newest values
	}
	info, exists, index := w.roomInfo(c)
	if !c.answered && c.ask.Epoch > index && c.origin == originUnknown {
		if c.origin = w.s.originOf(c); c.origin == originUnknown { //nolint:contextcheck // the request is for all feeds, so it must not end with this one
			c.heldUntil = time.Now().Add(updateEvery)
			return false, true, nil
		}
	}
	other := c.origin == otherCluster
	switch {
	case c.answered && (!exists || info.Epoch != c.epoch):
		// The room was dropped. If it was created again, it is a new room, and all of its messages are new.
		c.answered, c.early, c.ask.Epoch, c.ask.After = false, true, 0, 0
		old := c.epoch
		c.tails.place(c, 0, 0, 0)
		return exists, false, w.stream.Send(&rpc.FeedResponse{Frame: &rpc.FeedResponse_Gone{Gone: &rpc.RoomGone{Room: c.room, Epoch: old}}})
	case !c.answered && exists && (info.Epoch >= c.ask.Epoch || other):
		return true, false, w.answer(c, info)
	case !c.answered && c.ask.Epoch != 0 && (index >= c.ask.Epoch || other):
		// This replica has applied the entry that created the edge's room, and the room no longer exists. Or the
		// epoch is of another cluster, so this replica will never reach it.
		old := c.ask.Epoch
		c.early, c.ask.Epoch, c.ask.After = true, 0, 0
		return false, false, w.stream.Send(&rpc.FeedResponse{Frame: &rpc.FeedResponse_Gone{Gone: &rpc.RoomGone{Room: c.room, Epoch: old}}})
	case !c.answered:
		c.early = c.early || !exists && c.ask.Epoch == 0
		return false, false, nil // the tail cache marks the cursor when the room is created
	}
	c.tails.place(c, c.epoch, c.next, info.Head)
	if c.next > info.Head {
		return c.tails.hasUpdate(c), false, nil
	}
	return true, false, w.sendHistory(ctx, c, info)
}

// roomInfo reads the room's info from this replica.
func (w *feedWriter) roomInfo(c *cursor) (info room.Info, exists bool, index uint64) {
	viewRooms(c.shard, func(rooms *room.Shard) { info, exists = rooms.Info(c.room) })
	return info, exists, c.shard.AppliedIndex()
}

// answer sends Subscribed, and a gap if the edge has missed messages that are no longer available.
func (w *feedWriter) answer(c *cursor, info room.Info) error {
	ask := &c.ask
	start := ask.GetAfter()
	switch {
	case c.early:
		start = info.First - 1
	case ask.GetEpoch() == 0:
		start = max(info.Head-min(info.Head, uint64(ask.GetRecent())), info.First-1)
	case ask.GetEpoch() != info.Epoch, start < info.First-1:
		start = info.First - 1
	}
	c.answered, c.updated = true, time.Time{}
	c.tails.place(c, info.Epoch, start+1, info.Head)
	err := w.stream.Send(&rpc.FeedResponse{Frame: &rpc.FeedResponse_Subscribed{Subscribed: &rpc.Subscribed{
		Room: c.room, Epoch: info.Epoch, First: info.First, Head: info.Head, Members: info.Members,
		Policy: info.Policy, Survive: w.s.survives(c.shard), Start: start, Moderation: info.Moderation, Reactions: info.Reactions,
	}}})
	if err != nil || ask.GetEpoch() == 0 {
		return err
	}
	switch {
	case ask.GetEpoch() != info.Epoch:
		return w.sendGap(c, ask.GetEpoch(), ask.GetAfter()+1, 0, "epoch")
	case ask.GetAfter() < start:
		return w.sendGap(c, info.Epoch, ask.GetAfter()+1, start, "trimmed")
	}
	return nil
}

func (w *feedWriter) sendGap(c *cursor, epoch, first, last uint64, reason string) error {
	w.s.metrics.gaps.WithLabelValues(reason).Inc()
	return w.stream.Send(&rpc.FeedResponse{Frame: &rpc.FeedResponse_Gap{Gap: &rpc.FeedGap{
		Room: c.room, Epoch: epoch, First: first, Last: last, Reason: reason,
	}}})
}

// sendBlocks sends blocks from the tail, and merges small ones.
func (w *feedWriter) sendBlocks(c *cursor, blocks []room.Block) error {
	for len(blocks) > 0 {
		m, err := message(&blocks[0], c.next)
		if err != nil {
			return status.Error(codes.DataLoss, err.Error())
		}
		n, size := 1, len(m.GetRecords())
		for n < len(blocks) && size+len(blocks[n].Records) <= maxBlock {
			size += len(blocks[n].Records)
			n++
		}
		if n > 1 {
			joined := make([]byte, 0, size)
			joined = append(joined, m.GetRecords()...)
			for i := range blocks[1:n] {
				joined = append(joined, blocks[1+i].Records...)
				m.Count += blocks[1+i].Count
				m.Traces = append(m.Traces, blocks[1+i].Traces...)
			}
			m.Records, m.Crc = joined, protocol.CRC(joined)
		}
		if err := w.sendBlock(c, m); err != nil {
			return err
		}
		blocks = blocks[n:]
	}
	return nil
}

func (w *feedWriter) sendBlock(c *cursor, m *rpc.Block) error {
	if err := w.stream.Send(&rpc.FeedResponse{Frame: &rpc.FeedResponse_Block{Block: m}}); err != nil {
		return err
	}
	w.s.metrics.fed.Add(float64(m.GetCount()))
	c.tails.advance(c, m.GetFirst()+uint64(m.GetCount()))
	return nil
}

// maxCorruptReads is the number of consecutive reads that may find damaged records. Then the feed ends, so that the
// edge connects to another replica.
const maxCorruptReads = 3

// sendHistory sends messages that are older than the tail, from the store.
func (w *feedWriter) sendHistory(ctx context.Context, c *cursor, info room.Info) error {
	if c.next < info.First {
		first := c.next
		c.tails.advance(c, info.First)
		return w.sendGap(c, info.Epoch, first, info.First-1, "trimmed")
	}
	if err := w.stream.flush(); err != nil { // other rooms do not wait for the disk
		return err
	}
	page, perr, err := w.s.readHistory(ctx, w.s.feedReads, c.shard, info, c.next, protocol.MaxHistory, feedRound, false)
	switch {
	case err != nil:
		return err
	case perr != nil && perr.Code == protocol.Trimmed:
		return nil // trimmed meanwhile; the next round sends the gap
	case perr != nil:
		if c.corrupt++; c.corrupt >= maxCorruptReads {
			return status.Errorf(codes.DataLoss, "feed of a room from %d: %v", c.next, perr)
		}
		return nil
	case page.Count == 0:
		return nil
	}
	c.corrupt = 0
	w.s.metrics.fedFromStore.Add(float64(page.Count))
	return w.sendBlock(c, &rpc.Block{
		Room: c.room, Epoch: info.Epoch, First: page.Start, Count: page.Count, Records: page.Records, Crc: page.CRC,
	})
}

// sendUpdate sends member counts, policy, moderation and reactions, at most once per updateEvery.
func (w *feedWriter) sendUpdate(c *cursor) (hold bool, err error) {
	if !c.tails.hasUpdate(c) {
		return false, nil
	}
	now := time.Now()
	if due := c.updated.Add(updateEvery); due.After(now) {
		hold = c.heldUntil.Before(now) // otherwise the cursor is already in the list of delayed ones
		if hold {
			c.heldUntil = due
		}
		return hold, nil
	}
	u, ok := c.tails.takeUpdate(c)
	if !ok {
		return false, nil
	}
	if u.all {
		info, exists, _ := w.roomInfo(c)
		if !exists || info.Epoch != c.epoch {
			return false, nil // the room was dropped meanwhile; the tail cache has marked the cursor
		}
		u.epoch, u.members, u.policy, u.reactions = info.Epoch, info.Members, info.Policy, info.Reactions
		u.moderation = cmp.Or(info.Moderation, &rpc.Moderation{})
	}
	c.updated = now
	return false, w.stream.Send(&rpc.FeedResponse{Frame: &rpc.FeedResponse_Update{Update: &rpc.RoomUpdate{
		Room: c.room, Epoch: u.epoch, Members: u.members, Joined: u.joined, Left: u.left, Policy: u.policy,
		Survive: w.s.survives(c.shard), Moderation: u.moderation, Reactions: u.reactions,
	}}})
}
