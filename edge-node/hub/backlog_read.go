package hub

import (
	"cmp"
	"context"
	"errors"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A pageRead is one read of history, shared by all that wait for it. Room.mu guards its slices.
type pageRead struct {
	room    *Room
	backlog *backlog
	epoch   uint64
	key     uint64 // in backlog.reads

	after, to uint64 // the read covers the seqs in (after, to]
	cursor    uint64 // of the member that asked first; after <= cursor < to

	// The replica that serves the read may lag behind this edge. So removals collects the retractions and purges that are
	// newer than the seq removalsAfter, and run applies them to the page.
	removalsAfter uint64
	removals      []removal

	// These wait for the read: joins that have no response yet, and members that are catching up.
	joins, members []*Member
}

// probeKey is the key of a read that only finds out where history begins.
const probeKey = 0

var (
	errRecreated     = &protocol.Error{Code: protocol.Unavailable, Message: "the room is being re-created; join again", RetryAfter: 500}
	errReplicaBehind = errors.New("the replica is behind this edge")
)

// locate finds out how a member continues after cursor. Exactly one result is not nil: the
// messages, a gap, or a read that the caller must add the member to. Caller holds mu.
func (r *Room) locate(cursor uint64) (*tail, *wire.Gap, *pageRead) {
	if r.tail.covers(cursor) {
		return &r.tail, nil, nil
	}

	b := r.ensureBacklog()
	trimmed := cursor+1 < r.first
	if trimmed || r.hub.tooFar(cursor, r.flushed) {
		// The gap depends on where history begins, so ask core unless it has just told us.
		if r.hub.now().Sub(b.checkedAt) > backlogTTL {
			return nil, nil, r.startRead(probeKey, cursor, cursor, cursor+1)
		}

		gap := &wire.Gap{Room: r.name, First: cursor + 1, Last: r.tail.base, Reason: "slow", Epoch: protocol.FormatEpoch(r.epoch)}
		if trimmed {
			gap.Last = r.first - 1
			gap.Reason = "trimmed"
		}
		return nil, gap, nil
	}

	if p := b.pageAfter(cursor); p != nil {
		return &p.tail, nil, nil
	}

	// Start at the page boundary before the cursor, so that other members can use the page too. Skip the messages that
	// have left the history or are cached already.
	end := nextBoundary(cursor, pageSpan)
	after := max(end-pageSpan, max(r.first, 1)-1)
	for p := b.pageAfter(after); p != nil; p = b.pageAfter(after) {
		after = p.head
	}

	if b.checkedAt.IsZero() || r.localMembers <= 1 { // perhaps nobody else needs the earlier messages
		after = cursor
	}

	return nil, nil, r.startRead(end, after, cursor, min(end, r.tail.head))
}

// startRead queues a read of the messages in (after, to], unless one with this key is in flight.
// Caller holds mu.
func (r *Room) startRead(key, after, cursor, to uint64) *pageRead {
	b := r.backlog
	if b.reads[key] == nil {
		b.reads[key] = &pageRead{
			room: r, backlog: b, epoch: r.epoch, key: key, after: after, to: to, cursor: cursor,
			removalsAfter: r.tail.base, removals: r.tail.removals(),
		}
		r.hub.reads.put(job{page: b.reads[key]})
	}
	return b.reads[key]
}

// run reads the page, caches it, and lets those who have waited continue. It returns after their
// turn, so the read window also bounds the pinned pages.
func (p *pageRead) run(ctx context.Context) {
	r := p.room
	b := p.backlog
	h := r.hub

	// The read may start before the cursor. If its result does not reach the cursor, read again from there.
	fetched, first, err := p.fetch(ctx, p.after)
	cursorInHistory := first <= p.cursor+1
	missesCursor := fetched == nil || fetched.head <= p.cursor
	if err == nil && p.after < p.cursor && cursorInHistory && missesCursor {
		fetched, first, err = p.fetch(ctx, p.cursor) // the earlier messages have expired, or fill a page
	}

	r.mu.Lock()
	delete(b.reads, p.key)
	if err == nil && r.backlog == b && !r.closed {
		r.first = max(r.first, first)
		b.checkedAt = h.now()
		if fetched != nil {
			fetched.apply(p.removals)
			b.addPage(fetched)
			b.evict(r.backlogLimit())
		}
	}
	r.mu.Unlock()

	if err != nil {
		p.failed(err)
		return
	}

	for _, m := range p.joins {
		h.work.putLow(task{do: func() {
			if !m.hasResponse() {
				h.respondFromTail(m)
			}
		}})
	}
	for _, m := range p.members {
		h.work.putLow(task{member: m})
	}

	if fetched == nil {
		return
	}

	// This task is queued behind those of the waiters, so it runs after their turns have begun.
	served := make(chan struct{})
	h.work.putLow(task{do: func() { close(served) }})
	select {
	case <-served:
	case <-ctx.Done():
	}

	r.mu.Lock()
	fetched.pinned = false
	r.mu.Unlock()
}

// fetch reads the page after a seq, and the oldest seq in history. The page is nil if history
// begins later.
func (p *pageRead) fetch(ctx context.Context, after uint64) (fetched *page, first uint64, err error) {
	h := p.room.hub
	resp, err := h.readPage(ctx, p.room.name, p.epoch, after, uint32(p.to-after))
	switch code := protocol.Code(resp.GetCode()); {
	case err != nil:
		return nil, 0, err
	case code == protocol.EpochChanged:
		return nil, 0, errRecreated
	case code == protocol.Trimmed && resp.GetFirst() > after+1:
		return nil, resp.GetFirst(), nil
	case code != protocol.OK || resp.GetHead() < p.removalsAfter:
		return nil, 0, errReplicaBehind
	}

	fetched = &page{tail: tail{base: after, head: after}, readAt: h.now(), pinned: true}
	added, _, err := fetched.add(resp.GetStart(), int(resp.GetCount()), resp.GetRecords())
	if added == 0 {
		return nil, 0, cmp.Or(err, errReplicaBehind)
	}
	return fetched, resp.GetFirst(), nil
}

// failed responds to the joins that have waited, and lets the members try again later.
func (p *pageRead) failed(err error) {
	r, h := p.room, p.room.hub
	h.met.dropped.WithLabelValues("history_retry").Inc()
	for _, m := range p.members {
		h.retry(m)
	}

	for _, m := range p.joins {
		r.mu.Lock()
		reply := r.reply()
		epoch := r.epoch
		r.mu.Unlock()

		// Without the page, we cannot tell how far back a user who may not read history can resume.
		canCatchUpLater := errors.Is(err, errReplicaBehind) && epoch == p.epoch && !m.Join.NoHistory
		if !canCatchUpLater {
			h.fail(m, refusal(err))
			continue
		}

		reply.Recovered = true // the member gets the missed messages once the replica has them
		h.admit(m, epoch, m.Join.Since, "history", reply, nil)
	}
}
