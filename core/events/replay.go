package events

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Replay moves the cursors of a webhook back, in a shard that this node leads.
func (s *Server) Replay(ctx context.Context, req *rpc.ReplayRequest) (*rpc.ReplayResponse, error) {
	if err := s.checkLocal(req.GetShard()); err != nil {
		return nil, err
	}
	shard := s.shards.RoomShard(req.GetShard())
	switch {
	case shard == nil:
		return nil, status.Errorf(codes.InvalidArgument, "there is no shard %d with rooms", req.GetShard())
	case req.GetLastMs() > rpc.MaxEventAgeMS:
		return nil, status.Errorf(codes.InvalidArgument, "a replay goes back at most %.0f hours", rpc.MaxEventAge.Hours())
	}

	// A shard that has a webhook is at a level at which all replicas know the command.
	f := &eventStream{s: s, shard: shard, webhook: req.GetWebhook(), at: eventQueue{shard: req.GetShard()}}
	if err := f.awaitWebhook(ctx); err != nil {
		return nil, err
	}

	// The latest acknowledgements go into the log first. Otherwise their events would count as never delivered.
	_, _, replays := f.hook()
	submitCursors(shard, s.readers.cursors(shard.ID(), round{f.webhook, replays}))

	replay := &rpc.ReplayEvents{Webhook: req.GetWebhook(), LastMs: req.GetLastMs(), Actor: call.Actor(ctx)}
	res, err := shards.SubmitHere(ctx, shard, &rpc.Command{Op: &rpc.Command_ReplayEvents{ReplayEvents: replay}})
	switch code := protocol.Code(res.GetCode()); {
	case err != nil:
		return nil, err
	case code == protocol.NotFound:
		return nil, f.notFoundError()
	case code != protocol.OK:
		return nil, status.Errorf(codes.Unavailable, "%s cannot write to shard %d: %s", s.shards.Self().GetId(), req.GetShard(), code)
	}
	// The result of a replay uses Seq as a flag: 1 means that the replay is complete.
	return &rpc.ReplayResponse{SinceMs: res.GetTimeMs(), Complete: res.GetSeq() == 1}, nil
}
