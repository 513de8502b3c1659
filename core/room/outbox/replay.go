package outbox

import (
	"fmt"
	"sort"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Replay moves the cursors of a webhook back, so that it receives recent events again. The records keep their
// numbers, so the events have the same ids. No cursor moves forward.
func (o *Outbox) Replay(body []byte, res *rpc.Result) protocol.Code {
	in := &rpc.ReplayEvents{}
	if o.tx.Level < rpc.LevelWebhooks || proto.Unmarshal(body, in) != nil || in.LastMs > rpc.MaxEventAgeMS {
		return protocol.BadCommand
	}
	h := o.hook(in.Webhook)
	if h == nil {
		return protocol.NotFound
	}

	requested := o.tx.Time - int64(in.LastMs)
	since := max(requested, h.enabledAt, o.completeSince)
	for q := range o.queues {
		queue := &o.queues[q]
		older := sort.Search(queue.refs.Len(), func(i int) bool { return queue.refs.At(i).time >= since })
		if o.tx.Level >= rpc.LevelModeration {
			h.acknowledged[q] = max(h.acknowledged[q], h.cursors[q])
		}
		h.cursors[q] = min(h.cursors[q], queue.first+uint64(older)-1)
	}

	h.replays++
	o.storeCursors(h)
	o.updateDelivered()
	o.effects.Queues = 1<<rpc.EventQueues - 1 // readers must begin again
	o.audit.AddStaff(in.Actor, "replay_webhook", fmt.Sprintf("%s: the last %d s of shard %d", h.Name, (o.tx.Time-since)/1000, o.tx.Shard))

	since = max(since, h.widenedAt) // earlier events were stored for another filter, so some may be missing
	res.TimeMs = o.tx.Clock.WallTimeMS(since)
	if since == requested {
		// This tells the caller that the replay covers all of the requested time.
		res.Seq = 1
	}
	return protocol.OK
}

// Replays returns how often the cursors of a webhook were moved back. A cursor counts only together with this number.
func (o *Outbox) Replays(webhook string) uint64 {
	if h := o.hook(webhook); h != nil {
		return h.replays
	}
	return 0
}
