package webhook

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// defaultReplayMS is how long the events of a new webhook can be replayed: long enough to
// notice a broken release of a receiver, and to roll it back.
const defaultReplayMS = uint64(time.Hour / time.Millisecond)

const (
	// replayTimeout is how long a replay waits for a shard without a leader: longer than an election, and
	// shorter than the timeout of a command.
	replayTimeout       = 8 * time.Second
	replayRetryInterval = 250 * time.Millisecond
)

// Replay lets a webhook receive the events of the last lastMS milliseconds again, with the
// same ids. It returns when all shards have stored that; the events follow.
func (s *Service) Replay(ctx context.Context, name string, lastMS uint64) (*service.WebhookReplay, error) {
	if lastMS == 0 || lastMS > rpc.MaxEventAgeMS {
		return nil, protocol.Errorf(protocol.BadArgument, "last_ms: use 1 to %d; no event is kept for more than %.0f hours", rpc.MaxEventAgeMS, rpc.MaxEventAge.Hours())
	}

	state := s.cluster.Refresh(ctx) // for the current leaders
	if state.View == nil {
		return nil, stateUnknownError(state)
	}
	w, err := s.find(ctx, name)
	if err != nil {
		return nil, err
	}
	if w.GetOff() != "" {
		return nil, protocol.Errorf(protocol.BadArgument, "webhook %s is off; switch it on first", name)
	}

	since, complete, err := s.rewind(ctx, state, name, lastMS)
	if err != nil {
		return nil, err
	}
	if t := s.target(name); t != nil {
		t.resume()
	}

	out := &service.WebhookReplay{Since: time.UnixMilli(since).UTC(), Complete: complete}
	if !complete {
		out.Missing = fmt.Sprintf("Earlier events cannot be replayed: the webhook did not exist or had another filter, or they are deleted. "+
			"It keeps delivered events for %s, up to %s in a shard. Read earlier messages from the history of the rooms.",
			time.Duration(w.GetReplayMs())*time.Millisecond, config.Bytes(w.EventBytes()))
	}
	return out, nil
}

// rewind requests the replay from the leader of every shard. It returns the time from which all of them have the events, and
// whether that is all that was requested. A shard whose leader is changing is retried.
func (s *Service) rewind(ctx context.Context, state cluster.Status, name string, lastMS uint64) (sinceMS int64, complete bool, err error) {
	began := time.Now()
	complete = true
	confirmed := map[uint32]bool{0: true} // control has no rooms
	for {
		var shards []uint32
		for _, shard := range state.View.Shards {
			if !confirmed[shard.Shard] {
				shards = append(shards, shard.Shard)
			}
		}
		if len(shards) == 0 {
			return sinceMS, complete, nil
		}

		// A shard that is retried later goes back to the same moment.
		backMS := min(lastMS+uint64(time.Since(began).Milliseconds()), rpc.MaxEventAgeMS)
		responses := make([]*rpc.ReplayResponse, len(shards))
		errs := make([]error, len(shards))
		var wg sync.WaitGroup
		for i, shard := range shards {
			wg.Go(func() {
				responses[i], errs[i] = s.streams.Replay(ctx, &rpc.ReplayRequest{Webhook: name, Shard: shard, LastMs: backMS})
			})
		}
		wg.Wait()

		retry := false
		for i, response := range responses {
			switch {
			case errs[i] == nil:
				confirmed[shards[i]] = true
				sinceMS = max(sinceMS, response.GetSinceMs())
				complete = complete && response.GetComplete()
			case isLeaderChange(errs[i]) && time.Since(began) < replayTimeout && ctx.Err() == nil:
				retry = true
			default:
				return 0, false, protocol.Errorf(protocol.Unavailable, "shard %d has not confirmed the replay: %s. Some events may already have been resent; it is safe to retry", shards[i], rpc.Detail(errs[i]))
			}
		}

		if retry {
			sleep(ctx, replayRetryInterval)
		}
		if retry || state.State.GetLayout() != nil { // a shard may have been split before the request
			state = s.cluster.Refresh(ctx)
		}
	}
}

// isLeaderChange reports whether err is what a call gets while the leader of a shard changes. An error without
// a code is from this process, which knows no leader.
func isLeaderChange(err error) bool {
	code := status.Code(err)
	return code == codes.Unknown || code == codes.Unavailable || code == codes.Aborted
}
