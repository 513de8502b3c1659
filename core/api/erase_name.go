package api

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/replica"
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
	return shards.SubmitHere(ctx, shard, &rpc.Command{Op: &rpc.Command_EraseName{EraseName: req.GetErase()}})
}

// eraseName erases a user's name in the events of all shards, and the user's pinned and reviewed texts. note says why
// the name remains in some.
func (s *Server) eraseName(ctx context.Context, erase *rpc.EraseName) (note string, _ *protocol.Error) {
	hooked := len(s.shards.State().GetWebhooks().GetWebhooks()) > 0 // a later webhook gets no earlier events
	ctx, cancel := context.WithTimeout(ctx, call.Timeout/2)
	defer cancel()
	all := s.shards.All()
	refusals := make([]*protocol.Error, len(all))
	var asking sync.WaitGroup
	for i, shard := range all {
		switch {
		case shard.ID() == shards.ControlID, !hooked && !shard.Allows(rpc.LevelEraseName):
		case !shard.Allows(rpc.LevelEraseName):
			note = "events for webhooks may still have the user's name: " + tooEarly("erasing it", rpc.LevelEraseName, shard.Level())
		default:
			asking.Go(func() { refusals[i] = s.eraseNameIn(ctx, shard, erase) })
		}
	}
	asking.Wait()
	return note, cmp.Or(refusals...)
}

// eraseNameIn retries until the shard's leader has decided, because applying the command twice is harmless.
func (s *Server) eraseNameIn(ctx context.Context, shard *replica.Shard, erase *rpc.EraseName) *protocol.Error {
	for {
		res, err := s.eraseNameOnce(ctx, shard, &rpc.EraseNameRequest{Shard: shard.ID(), Erase: erase})
		code := protocol.Code(res.GetCode())
		if err == nil && code == protocol.OK {
			return nil
		}
		if err == nil && code != protocol.NotLeader && code != protocol.NoLeader && code != protocol.Unavailable {
			return protocol.Errorf(code, "shard %d cannot erase the name in the events for webhooks now; try again later", shard.ID())
		}
		select {
		case <-time.After(call.RetryPause):
		case <-ctx.Done():
			return protocol.Errorf(protocol.Unavailable, "shard %d has no leader that responds, so events for webhooks, pins and review queues may still have the user's name or texts; try again", shard.ID())
		}
	}
}

func (s *Server) eraseNameOnce(ctx context.Context, shard *replica.Shard, req *rpc.EraseNameRequest) (*rpc.Result, error) {
	if shard.IsLeader() {
		return peerService{s: s}.EraseName(ctx, req)
	}
	_, address, ok := shard.Leader()
	if !ok {
		return &rpc.Result{Code: uint32(protocol.NoLeader)}, nil
	}
	conn, err := s.peers.Conn(address)
	if err != nil {
		return nil, err
	}
	return rpc.NewPeerClient(conn).EraseName(ctx, req)
}
