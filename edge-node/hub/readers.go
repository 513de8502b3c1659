package hub

import (
	"context"
	"errors"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A job reads from core, when the readWindow admits it.
type job func(context.Context)

// A waitingJoin is a join that waits for a read from core.
type waitingJoin struct {
	member *Member
	since  time.Time
}

// await notes that a join waits for a read. sweep ends the wait if core does not respond in time.
func (h *Hub) await(m *Member) {
	h.pendingMu.Lock()
	h.pendingJoins = append(h.pendingJoins, waitingJoin{m, h.now()})
	h.pendingMu.Unlock()
}

// takeOverdueJoins removes and returns the joins that have waited for the readers for too long. It
// does so only while reads from core fail. If they succeed, a long wait means that many
// clients rejoin at once, and each is served in order.
func (h *Hub) takeOverdueJoins(now time.Time) (list []*Member) {
	h.pendingMu.Lock()
	defer h.pendingMu.Unlock()

	kept := h.pendingJoins[:0]
	for _, waiting := range h.pendingJoins {
		switch {
		case waiting.member.responded.Load(): // already answered, so forget it
		case h.failing.Load() && now.Sub(waiting.since) >= h.cfg.JoinTimeout:
			list = append(list, waiting.member)
		default:
			kept = append(kept, waiting)
		}
	}

	clear(h.pendingJoins[len(kept):])
	h.pendingJoins = shrink.Slice(kept)
	return list
}

// retry lets a member catch up after a backoff, because core could not respond.
func (h *Hub) retry(m *Member) {
	h.pendingMu.Lock()
	h.pendingRetries = append(h.pendingRetries, m)
	h.pendingMu.Unlock()
}

func (h *Hub) queueRetries() {
	h.pendingMu.Lock()
	again := h.pendingRetries
	h.pendingRetries = nil
	h.pendingMu.Unlock()

	for _, m := range again {
		h.work.putLow(task{member: m})
	}
}

// readPage reads a page of history. It returns an error unless the page's code is about the requested position.
func (h *Hub) readPage(ctx context.Context, req *rpc.HistoryRequest) (*rpc.HistoryPage, error) {
	began := time.Now()
	h.met.reads.Inc()
	page, err := h.core.ReadHistory(ctx, req)
	h.failing.Store(err != nil)
	if err != nil {
		return nil, err
	}
	h.window.succeeded(began)

	switch code := protocol.Code(page.GetCode()); code {
	case protocol.OK:
		records, _, count, err := protocol.SplitAtSize(page.GetRecords(), pageBytes)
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

// joinAhead responds to a join whose seq is newer than the messages that this edge has received. That is common when a
// crowd moves here from an edge that is closer to the leader, so all such joins share the read of the room's head.
func (h *Hub) joinAhead(m *Member) {
	h.await(m)
	m.room.leaderHead.ask(h, m.room.readLeaderHead, func(head *rpc.HeadResponse, err error) {
		h.work.putLow(task{do: func() {
			if !m.hasResponse() { // otherwise it has waited for too long
				h.respondAhead(m, head, err)
			}
		}})
	})
}

func (r *Room) readLeaderHead(ctx context.Context) (*rpc.HeadResponse, error) {
	head, err := r.hub.core.Head(ctx, r.name)
	r.hub.failing.Store(err != nil)
	if err == nil && head.GetCode() != 0 {
		err = &protocol.Error{Code: protocol.Code(head.GetCode()), Message: "the room's newest message cannot be determined right now; join again", RetryAfter: 500}
	}
	return head, err
}

// respondAhead completes joinAhead with the result of readLeaderHead.
func (h *Hub) respondAhead(m *Member, head *rpc.HeadResponse, err error) {
	r := m.room
	req := &m.Join
	if err != nil {
		h.fail(m, refusal(err))
		return
	}

	r.mu.Lock()
	reply := r.reply()
	epoch := r.epoch
	r.mu.Unlock()

	switch {
	case head.GetEpoch() != epoch:
		h.fail(m, errRecreated)
	case req.Since > head.GetHead():
		h.fail(m, &protocol.Error{
			Code: protocol.Future, Message: "since is beyond the room's newest message; join without since",
			First: head.GetFirst(), Head: head.GetHead(), Epoch: protocol.FormatEpoch(epoch),
		})
	default:
		reply.Head = head.GetHead()
		reply.Recovered = true
		h.admit(m, epoch, req.Since, "ahead", reply, nil)
	}
}

// refusal converts an error from core to the error for the client. Codes from 300 up are not passed on to clients.
func refusal(err error) *protocol.Error {
	if e, ok := errors.AsType[*protocol.Error](err); ok && e.Code < 300 {
		return e
	}
	return errNoCore
}
