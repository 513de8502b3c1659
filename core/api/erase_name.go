package api

import (
	"cmp"
	"context"
	"sync"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// EraseName handles the command only if this node leads the shard. It does not forward it.
func (p peerService) EraseName(ctx context.Context, req *rpc.EraseNameRequest) (*rpc.Result, error) {
	shard := p.s.shards.RoomShard(req.GetShard())
	if shard == nil || !shard.Allows(rpc.LevelEraseName) {
		return &rpc.Result{Code: uint32(protocol.Unavailable)}, nil
	}
	// A shard reaches a level shortly after control. Until then it would not store the event, so the sender must retry.
	if req.GetErase().GetAnnounceBy() != "" && !shard.Allows(rpc.LevelUserErased) {
		return &rpc.Result{Code: uint32(protocol.Unavailable)}, nil
	}
	return shards.SubmitHere(ctx, shard, &rpc.Command{Op: &rpc.Command_EraseName{EraseName: req.GetErase()}})
}

// eraseName erases a user's name from the webhook events of some rooms, and the user's texts from their pins and review
// queues. One shard stores the event user.erased. If a level is too low for any of that,
// note has a warning for the caller.
func (s *Server) eraseName(ctx context.Context, erase *rpc.EraseName) (note string, _ *protocol.Error) {
	// Without webhooks no warning is needed, because a webhook that is added later gets no earlier events.
	hasWebhooks := len(s.shards.State().GetWebhooks().GetWebhooks()) > 0

	announceBy := erase.GetAnnounceBy()
	if err := rpc.FeatureUserErased.Require(s.shards.State().GetLevel()); err != nil {
		announceBy = ""
		if hasWebhooks {
			note = "webhooks are not told of this erasure, so erase your own copies yourself: " + err.Message
		}
	}

	ctx, cancel := context.WithTimeout(ctx, call.Timeout/2)
	defer cancel()

	for {
		changed := s.directory.Changes()
		state := s.shards.State()
		shardIDs := plan.ShardsFor(state, erase.GetRooms())

		refusals := make([]*protocol.Error, len(shardIDs))
		var calls sync.WaitGroup
		for i, id := range shardIDs {
			command := &rpc.EraseName{User: erase.GetUser(), Rooms: erase.GetRooms(), Cut: rpc.NewestReshard(state)}
			if i == 0 { // every shard has all webhooks, so one shard's event reaches them all
				command.AnnounceBy = announceBy
			}

			// A replica that is below control's level is only behind, and must not make the erasure skip its shard.
			switch level, known := s.directory.Level(id); {
			case !known || max(level, s.shards.Control().Level()) >= rpc.LevelEraseName:
				calls.Go(func() { refusals[i] = s.eraseNameIn(ctx, &rpc.EraseNameRequest{Shard: id, Erase: command}) })
			case hasWebhooks:
				note = "webhooks are not told of this erasure, and their events may still have the user's name: " + rpc.FeatureEraseName.Refusal().Message
			}
		}
		calls.Wait()

		// Fenced means that a split has happened meanwhile. A shard that was not asked may now have some of the events,
		// so start again with the new routes. Every other outcome is final.
		if refusal := cmp.Or(refusals...); refusal == nil || refusal.Code != protocol.Fenced {
			return note, refusal
		}
		if !backoff(ctx, changed) {
			return note, protocol.Errorf(protocol.Unavailable, "rooms are being moved between shards, so the user's name may not be erased everywhere; try again")
		}
	}
}

// eraseNameIn retries until the shard's leader has decided, because applying the command twice is harmless.
func (s *Server) eraseNameIn(ctx context.Context, req *rpc.EraseNameRequest) *protocol.Error {
	for {
		res, code, err := callLeaderOnce(s, req.GetShard(),
			func() (*rpc.Result, error) { return peerService{s: s}.EraseName(ctx, req) },
			func(peer rpc.PeerClient) (*rpc.Result, error) { return peer.EraseName(ctx, req) })
		code = cmp.Or(code, protocol.Code(res.GetCode()))
		if err == nil && code == protocol.OK {
			return nil
		}

		retryable := code == protocol.NotLeader || code == protocol.NoLeader || code == protocol.Unavailable
		if err == nil && !retryable {
			return protocol.Errorf(code, "shard %d cannot erase the name in the events for webhooks now; try again later", req.GetShard())
		}
		if !backoff(ctx, nil) {
			return protocol.Errorf(protocol.Unavailable, "%s has no leader that responds, so events for webhooks, pins and review queues may still have the user's name or texts; %s",
				nameShard(s.shards.State(), req.GetShard()), shardDownRemedy)
		}
	}
}
