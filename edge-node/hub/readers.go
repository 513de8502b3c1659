package hub

import (
	"context"
	"errors"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// pageMessages is the largest number of messages on a page of history; maxBatch bounds
// its bytes.
const pageMessages = protocol.MaxHistory

// A job is a read from core for a member: a page of history after its cursor or, if ahead
// is set, the newest seq of the room. A job with a room reads the messages before its tail.
type job struct {
	room   *Room
	member *Member
	ahead  bool
}

// A waitingJoin is a join that waits for a read from core.
type waitingJoin struct {
	member *Member
	since  time.Time
}

// readFor queues a read for a join.
func (h *Hub) readFor(j job) {
	h.await(j.member)
	h.reads.put(j)
}

// await notes that a join waits for a read. sweep ends the wait if core does not answer in time.
func (h *Hub) await(m *Member) {
	h.lateMu.Lock()
	h.asking = append(h.asking, waitingJoin{m, h.now()})
	h.lateMu.Unlock()
}

// overdue removes and returns the joins that have waited for the readers for too long. It
// does so only while reads from core fail. If they succeed, a long wait means that many
// clients rejoin at once, and each is served in its turn.
func (h *Hub) overdue(now time.Time) (list []*Member) {
	h.lateMu.Lock()
	defer h.lateMu.Unlock()
	kept := h.asking[:0]
	for _, a := range h.asking {
		switch {
		case a.member.answered.Load():
		case h.failing.Load() && now.Sub(a.since) >= h.cfg.JoinTimeout:
			list = append(list, a.member)
		default:
			kept = append(kept, a)
		}
	}
	clear(h.asking[len(kept):])
	h.asking = shrink.Slice(kept)
	return list
}

// retry queues another read after a pause, because core could not answer.
func (h *Hub) retry(m *Member) {
	h.lateMu.Lock()
	h.again = append(h.again, m)
	h.lateMu.Unlock()
}

func (h *Hub) readAgain() {
	h.lateMu.Lock()
	again := h.again
	h.again = nil
	h.lateMu.Unlock()
	for _, m := range again {
		h.reads.put(job{member: m})
	}
}

func (h *Hub) serve(ctx context.Context, j job) {
	switch m := j.member; {
	case j.room != nil:
		h.readEarlier(ctx, j.room)
	case m.answered.Load() && m.group == nil: // the join was refused, because it had waited for too long
	case j.ahead:
		h.joinAhead(ctx, m)
	case m.group == nil:
		h.joinBehind(ctx, m)
	default:
		h.catchUp(ctx, m)
	}
}

// page reads at most limit messages of the history after seq.
func (h *Hub) page(ctx context.Context, room string, epoch, seq uint64, limit uint32) (*rpc.HistoryPage, error) {
	began := time.Now()
	h.met.reads.Inc()
	page, err := h.core.ReadHistory(ctx, &rpc.HistoryRequest{Room: room, Epoch: epoch, From: seq + 1, Limit: limit, MaxBytes: maxBatch})
	h.failing.Store(err != nil)
	if err != nil {
		return nil, err
	}
	h.window.succeeded(began)
	switch code := protocol.Code(page.GetCode()); code {
	case protocol.OK:
		records, _, count, err := protocol.SplitAtSize(page.GetRecords(), maxBatch)
		if err != nil {
			return nil, err
		}
		page.Records, page.Count = records, uint32(count)
		return page, nil
	case protocol.Trimmed, protocol.EpochChanged, protocol.Future, protocol.NotFound:
		return page, nil
	default:
		return nil, &protocol.Error{Code: code, Message: "the history cannot be read at the moment", RetryAfter: 1000}
	}
}

// joinBehind answers a join whose seq is older than the tail.
func (h *Hub) joinBehind(ctx context.Context, m *Member) {
	r, req := m.room, &m.Join
	r.mu.Lock()
	epoch := r.epoch
	r.mu.Unlock()
	page, err := h.page(ctx, r.name, epoch, req.Since, pageMessages)
	if err != nil {
		h.fail(m, refusal(err))
		return
	}
	r.mu.Lock()
	reply, tailBase, flushed := r.reply(), r.tail.base, r.flushed
	r.mu.Unlock()
	start := req.Since
	var records []byte
	switch code := protocol.Code(page.GetCode()); {
	case code == protocol.Trimmed:
		reply.First = page.GetFirst()
		start = max(start, page.GetFirst()-1)
		reply.Gap = &wire.Gap{Room: r.name, First: req.Since + 1, Last: start, Reason: "trimmed", Epoch: reply.Epoch}
	case code == protocol.OK && h.tooFar(req.Since, flushed):
		start = tailBase
		reply.Gap = &wire.Gap{Room: r.name, First: req.Since + 1, Last: start, Reason: "slow", Epoch: reply.Epoch}
	case code == protocol.OK && m.tier() != everything: // this reply cannot report omitted messages, so a batch follows
		reply.Recovered = true
	case code == protocol.OK && page.GetCount() > 0:
		reply.Recovered, reply.First = true, page.GetFirst()
		start = page.GetStart() + uint64(page.GetCount()) - 1
		if records, err = VisibleTo(page.GetRecords(), m.user, m.view().moderates); err != nil {
			h.fail(m, refusal(err))
			return
		}
	case code == protocol.EpochChanged:
		h.fail(m, &protocol.Error{Code: protocol.Unavailable, Message: "the room is being re-created; join again", RetryAfter: 500})
		return
	default: // the tail came from a replica that is ahead of this one: the member catches up later
		reply.Recovered = true
	}
	if list := m.retractionsIn(epoch, req.Since, reply.GetGap().GetLast()); len(list) > 0 { // end the gap before the first retraction; catchUp sends the rest
		start = list[0].seq - 1
		if reply.Gap.Last = start; start == req.Since {
			reply.Gap, reply.Recovered = nil, true
		}
	}
	if reply.Gap != nil {
		h.met.gaps.WithLabelValues(reply.Gap.Reason).Inc()
	}
	h.admit(m, epoch, start, "history", reply, records)
}

// joinAhead answers a join whose seq is newer than the messages that this edge has
// received.
func (h *Hub) joinAhead(ctx context.Context, m *Member) {
	r, req := m.room, &m.Join
	head, err := h.core.Head(ctx, r.name)
	h.failing.Store(err != nil)
	if err == nil && head.GetCode() != 0 {
		err = &protocol.Error{Code: protocol.Code(head.GetCode()), Message: "the room's newest message cannot be determined right now; join again", RetryAfter: 500}
	}
	if err != nil {
		h.fail(m, refusal(err))
		return
	}
	r.mu.Lock()
	reply, epoch := r.reply(), r.epoch
	r.mu.Unlock()
	switch {
	case head.GetEpoch() != epoch:
		h.fail(m, &protocol.Error{Code: protocol.Unavailable, Message: "the room is being re-created; join again", RetryAfter: 500})
	case req.Since > head.GetHead():
		h.fail(m, &protocol.Error{
			Code: protocol.Future, Message: "since is beyond the room's newest message; join without since",
			First: head.GetFirst(), Head: head.GetHead(), Epoch: protocol.FormatEpoch(epoch),
		})
	default:
		reply.Head, reply.Recovered = head.GetHead(), true
		h.admit(m, epoch, req.Since, "ahead", reply, nil)
	}
}

// refusal converts an error from core to the error for the client.
func refusal(err error) *protocol.Error {
	if e, ok := errors.AsType[*protocol.Error](err); ok && e.Code < 300 {
		return e
	}
	return errNoCore
}

// catchUp sends the next page of history, or a gap, to a member that fell behind the
// tail.
func (h *Hub) catchUp(ctx context.Context, m *Member) {
	r := m.room
	m.group.mu.Lock()
	cursor, epoch, want := m.cursor, m.epoch, m.state == reading
	if want && r.needsNoHistory(cursor, epoch) { // the room has changed in the meantime
		m.sendBacklog()
		want = false
	}
	m.group.mu.Unlock()
	if !want {
		return
	}
	page, err := h.page(ctx, r.name, epoch, cursor, pageMessages)
	if err != nil {
		h.met.dropped.WithLabelValues("history_retry").Inc()
		h.retry(m)
		return
	}
	r.mu.Lock()
	base, flushed := r.tail.base, r.flushed
	r.mu.Unlock()

	m.group.mu.Lock()
	defer m.group.mu.Unlock()
	if m.state != reading {
		return
	}
	gap := &wire.Gap{Room: r.name, First: cursor + 1, Epoch: protocol.FormatEpoch(epoch)}
	switch code := protocol.Code(page.GetCode()); {
	case code == protocol.Trimmed && page.GetFirst() > cursor+1:
		gap.Last, gap.Reason = page.GetFirst()-1, "trimmed"
	case code == protocol.OK && h.tooFar(cursor, flushed):
		gap.Last, gap.Reason = base, "slow"
	case code == protocol.OK && page.GetCount() > 0:
		records, err := VisibleTo(page.GetRecords(), m.user, m.view().moderates)
		if err != nil {
			h.met.dropped.WithLabelValues("corrupt").Inc()
			h.retry(m)
			return
		}
		if m.sendBatch(epoch, records, page.GetStart()+uint64(page.GetCount())-1) {
			m.sendBacklog()
		}
		return
	default: // this replica is behind the one that the tail came from, or the room's epoch is changing
		h.retry(m)
		return
	}
	last := gap.Last
	for _, x := range m.retractionsIn(epoch, cursor, last) {
		if !m.skipTo(x.seq-1, gap) || !m.sendBatch(epoch, x.record, x.seq) {
			return
		}
	}
	if m.skipTo(last, gap) {
		m.sendBacklog()
	}
}

// skipTo moves the cursor forward to last, and sends gap with the range in between. It returns
// false if the connection did not accept that. Caller holds group.mu.
func (m *Member) skipTo(last uint64, gap *wire.Gap) bool {
	if last <= m.cursor {
		return true
	}
	if gap.First, gap.Last = m.cursor+1, last; !m.sendGap(gap) {
		return false
	}
	m.cursor = last
	return true
}

// needsNoHistory reports whether a cursor needs no history: the tail has all messages
// after it, or its epoch has ended.
func (r *Room) needsNoHistory(cursor, epoch uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return epoch != r.epoch || r.tail.covers(cursor)
}
