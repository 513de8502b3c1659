package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// catchUp waits until this node has everything that the leaders of some shards have acknowledged. It also waits
// for elections to end.
func (s *Server) catchUp(ctx context.Context, list []*replica.Shard) error {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout/2)
	defer cancel()

	for _, shard := range list {
		for {
			applied, err := s.appliedByLeader(ctx, shard)
			if err == nil && shard.AppliedIndex() >= applied {
				break
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("this node may not have the newest messages of shard %d: try again, or ask another node: %w", shard.ID(), cmp.Or(err, errBehind))
			case <-time.After(call.RetryBackoff):
			}
		}
	}
	return nil
}

var errBehind = errors.New("it is behind the shard's leader")

// appliedByLeader asks the leader of a shard how far it has applied the log. Everything that was acknowledged before the
// call is included.
func (s *Server) appliedByLeader(ctx context.Context, shard *replica.Shard) (uint64, error) {
	_, address, ok := shard.Leader()
	if !ok {
		return 0, errors.New("the shard has no leader")
	}

	var head *rpc.HeadResponse
	var err error
	if shard.IsLeader() {
		head, err = appliedHere(ctx, shard)
	} else {
		conn, dialErr := s.peers.Conn(address)
		if dialErr != nil {
			return 0, dialErr
		}
		head, err = rpc.NewPeerClient(conn).Head(ctx, &rpc.HeadRequest{Shard: shard.ID()})
	}
	if err != nil {
		return 0, fmt.Errorf("the leader does not respond: %w", err)
	}

	if code := protocol.Code(head.GetCode()); code != protocol.OK {
		return 0, errors.New("the shard's leader has just changed")
	}
	return head.GetIndex(), nil
}

// appliedHere returns the log index that this node has applied, if it leads the shard. Otherwise the response has an
// error code. shard is nil if this node has no replica.
func appliedHere(ctx context.Context, shard *replica.Shard) (*rpc.HeadResponse, error) {
	if shard == nil {
		return &rpc.HeadResponse{Code: uint32(protocol.Unavailable)}, nil
	}
	switch err := shard.Verify(ctx); {
	case errors.Is(err, replica.ErrNotLeader):
		return &rpc.HeadResponse{Code: uint32(protocol.NotLeader)}, nil
	case err != nil:
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &rpc.HeadResponse{Index: shard.AppliedIndex()}, nil
}
