package webhook

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/barrage-im/barrage/federation/view"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// defaultReplayMS is how long the events of a new webhook can be replayed: long enough to
// notice a broken release of a receiver, and to roll it back.
const defaultReplayMS = uint64(time.Hour / time.Millisecond)

// Replay lets a webhook receive the events of the last lastMS milliseconds again, with the
// same ids. It returns when all shards have stored that; the events follow.
func (s *Service) Replay(ctx context.Context, name string, lastMS uint64) (*view.WebhookReplay, error) {
	if lastMS == 0 || lastMS > rpc.MaxEventAgeMS {
		return nil, protocol.Errorf(protocol.BadArgument, "last_ms: use 1 to %d; no event is kept for more than %.0f hours", rpc.MaxEventAgeMS, rpc.MaxEventAge.Hours())
	}
	state := s.cluster.Refresh(ctx) // for the current leaders
	if state.View == nil {
		return nil, unknown(state)
	}
	w, err := s.find(ctx, name)
	if err != nil {
		return nil, err
	}
	if w.GetOff() != "" {
		return nil, protocol.Errorf(protocol.BadArgument, "webhook %s is off; switch it on first", name)
	}
	since, complete := int64(0), true
	asked := map[uint32]bool{0: true} // control has no rooms
	for {
		var shards []uint32
		for _, shard := range state.View.Shards {
			if !asked[shard.Shard] {
				shards, asked[shard.Shard] = append(shards, shard.Shard), true
			}
		}
		if len(shards) == 0 {
			break
		}
		answers, errs := make([]*rpc.ReplayResponse, len(shards)), make([]error, len(shards))
		var asking sync.WaitGroup
		for i, shard := range shards {
			asking.Go(func() {
				answers[i], errs[i] = s.streams.Replay(ctx, &rpc.ReplayRequest{Webhook: name, Shard: shard, LastMs: lastMS})
			})
		}
		asking.Wait()
		for i, a := range answers {
			if errs[i] != nil {
				return nil, protocol.Errorf(protocol.Unavailable, "shard %d has not confirmed the replay: %s. Some events may come already; it is safe to ask again", shards[i], rpc.Detail(errs[i]))
			}
			since, complete = max(since, a.GetSinceMs()), complete && a.GetComplete()
		}
		if state.State.GetLayout() != nil {
			state = s.cluster.Refresh(ctx) // a shard may have been split before it was asked
		}
	}
	if t := s.target(name); t != nil {
		t.resume()
	}
	out := &view.WebhookReplay{Since: time.UnixMilli(since).UTC(), Complete: complete}
	if !complete {
		out.Missing = fmt.Sprintf("Earlier events cannot be replayed: the webhook did not exist or had another filter, or they are deleted. "+
			"It keeps delivered events for %s, up to %s in a shard. Read earlier messages from the history of the rooms.",
			time.Duration(w.GetReplayMs())*time.Millisecond, config.Bytes(w.EventBytes()))
	}
	return out, nil
}
