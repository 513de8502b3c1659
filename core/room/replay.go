package room

import (
	"fmt"
	"sort"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// replayEvents moves the cursors of a webhook back, so that it receives recent events again. The references keep their
// numbers, so the events have the same ids. No cursor moves forward.
func (s *Shard) replayEvents(body []byte, res *rpc.Result) {
	in := &rpc.ReplayEvents{}
	if s.Level() < rpc.LevelWebhooks || proto.Unmarshal(body, in) != nil || in.LastMs > rpc.MaxEventAgeMS {
		res.Code = uint32(protocol.BadCommand)
		return
	}
	o := s.outbox
	h := o.hook(in.Webhook)
	if h == nil {
		res.Code = uint32(protocol.NotFound)
		return
	}
	asked := s.time - int64(in.LastMs)
	since := max(asked, h.began, o.whole)
	for q := range o.queues {
		queue := &o.queues[q]
		older := sort.Search(queue.refs.len(), func(i int) bool { return queue.refs.at(i).time >= since })
		h.cursors[q] = min(h.cursors[q], queue.first+uint64(older)-1)
	}
	h.replays++
	s.storeCursors(h)
	o.pass()
	s.effects.Events = 1<<rpc.EventQueues - 1 // readers must begin again
	s.recordAction(in.Actor, "replay_webhook", fmt.Sprintf("%s: the last %d s of shard %d", h.Name, (s.time-since)/1000, s.id))
	since = max(since, h.changed) // earlier events were stored for another filter, so some may be missing
	res.TimeMs = s.day.Of(since)
	if since == asked {
		res.Seq = 1
	}
}

// Replays returns how often the cursors of a webhook were moved back. A cursor counts only together with this number.
func (s *Shard) Replays(webhook string) uint64 {
	if h := s.outbox.hook(webhook); h != nil {
		return h.replays
	}
	return 0
}
