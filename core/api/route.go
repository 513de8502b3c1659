package api

import (
	"context"
	"errors"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// rerouteTimeout is how long a call waits for newer routes, or for a replica or a leader to become known. A split or a
// change of leader is over sooner.
const rerouteTimeout = 3 * time.Second

// errReroute says that a read may have gone to the wrong shard, and must be repeated with newer routes.
var errReroute = status.Error(codes.Aborted, "rooms are being moved between shards; try again")

// replicaReads are the calls that one replica serves, with their empty responses. Their handlers read from this node;
// route makes sure that they run on a node that serves the shard.
var replicaReads = map[string]proto.Message{
	rpc.Core_ReadHistory_FullMethodName:   &rpc.HistoryPage{},
	rpc.Core_ListMembers_FullMethodName:   &rpc.MembersResponse{},
	rpc.Core_ReadSettings_FullMethodName:  &rpc.SettingsResponse{},
	rpc.Core_ReadReview_FullMethodName:    &rpc.ReviewResponse{},
	rpc.Core_ReadSanctions_FullMethodName: &rpc.SanctionsResponse{},
	rpc.Core_ReadTrack_FullMethodName:     &rpc.TrackPage{},

	rpc.Operator_ShowRoom_FullMethodName:       &rpc.RoomDetail{},
	rpc.Operator_RoomHistory_FullMethodName:    &rpc.HistoryPage{},
	rpc.Operator_RoomMembers_FullMethodName:    &rpc.MembersResponse{},
	rpc.Operator_RoomModeration_FullMethodName: &rpc.Moderation{},
	rpc.Operator_KnowsUser_FullMethodName:      &rpc.KnowsUserResponse{},
	rpc.Operator_ReadSettings_FullMethodName:   &rpc.SettingsResponse{},
	rpc.Operator_ReadReview_FullMethodName:     &rpc.ReviewResponse{},
	rpc.Operator_Audit_FullMethodName:          &rpc.AuditResponse{},
}

// route runs the handler of one of replicaReads here, or passes the call on to the nearest replica.
func (s *Server) route(ctx context.Context, method string, req any, handle grpc.UnaryHandler) (res any, err error) {
	err = s.reroute(ctx, func(state *rpc.ControlState) (err error) {
		id, ok := shardOfRequest(state, req)
		if !ok {
			res, err = handle(ctx, req) // it refuses the request, or needs no room shard
			return err
		}

		return s.atReplica(ctx, state, id, func(*replica.Shard) (err error) {
			res, err = handle(ctx, req)
			// The handler looks up the shard by itself, so after a split it may have read another one.
			if rpc.NewestReshard(s.shards.State()) != rpc.NewestReshard(state) {
				return errReroute
			}
			return err
		}, func(ctx context.Context, conn *grpc.ClientConn) error {
			res = replicaReads[method].ProtoReflect().New().Interface()
			return conn.Invoke(call.Forwarding(ctx, call.Actor(ctx)), method, req, res)
		})
	})

	if status.Code(err) == codes.Unavailable && !call.Forwarded(ctx) && strings.HasPrefix(method, "/"+rpc.Core_ServiceDesc.ServiceName) {
		return unavailable(replicaReads[method], err), nil // a service mesh would count an error against this node
	}
	return res, err
}

// shardOfRequest returns the room shard that a request reads. ok is false if it names no valid room or room shard.
func shardOfRequest(state *rpc.ControlState, req any) (shard uint32, ok bool) {
	switch r := req.(type) {
	case *rpc.AuditRequest:
		return r.GetShard(), rpc.PlacementOf(state, r.GetShard()) != nil
	case interface{ GetRoom() string }:
		if _, err := protocol.CanonicalRoom(r.GetRoom()); err == nil && !rpc.IsPattern(r.GetRoom()) {
			return rpc.ShardOf(state, r.GetRoom())
		}
	}
	return 0, false
}

// unavailable returns a response for an edge, of the same type as empty.
func unavailable(empty proto.Message, err error) proto.Message {
	refusal := &rpc.Refusal{Code: uint32(protocol.Unavailable), Message: status.Convert(err).Message()}
	switch empty.(type) {
	case *rpc.HistoryPage:
		return &rpc.HistoryPage{Code: refusal.Code, Crc: protocol.CRC(nil)}
	case *rpc.TrackPage:
		return &rpc.TrackPage{Code: refusal.Code}
	case *rpc.MembersResponse:
		return &rpc.MembersResponse{Code: refusal.Code}
	case *rpc.SettingsResponse:
		return &rpc.SettingsResponse{Refusal: refusal}
	case *rpc.ReviewResponse:
		return &rpc.ReviewResponse{Refusal: refusal}
	}
	return &rpc.SanctionsResponse{Refusal: refusal}
}

// reroute calls read with the newest control state, and repeats that for at most rerouteTimeout while its error is Aborted or
// Unavailable. A call that another node has passed on is repeated by that node.
func (s *Server) reroute(ctx context.Context, read func(*rpc.ControlState) error) error {
	for began := time.Now(); ; {
		changed := s.directory.Changes()
		err := read(s.shards.State())
		code := status.Code(err)
		retryable := code == codes.Aborted || code == codes.Unavailable
		if !retryable || call.Forwarded(ctx) {
			return err
		}
		if time.Since(began) > rerouteTimeout || !backoff(ctx, changed) {
			return status.Error(codes.Unavailable, status.Convert(err).Message())
		}
	}
}

// backoff waits before the next attempt, at most until changed is closed. It returns false if ctx has ended.
func backoff(ctx context.Context, changed <-chan struct{}) bool {
	select {
	case <-changed:
	case <-time.After(call.RetryBackoff):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// atReplica calls local if this node serves a shard, and otherwise remote, for the nearest node that does. state has the
// routes that led to the shard.
func (s *Server) atReplica(ctx context.Context, state *rpc.ControlState, id uint32, local func(*replica.Shard) error, remote func(context.Context, *grpc.ClientConn) error) error {
	if call.Forwarded(ctx) || s.directory.Local(id) != nil {
		return s.fenced(id, rpc.NewestReshard(state), local)
	}

	other, ok := s.directory.Nearest(id, "")
	if !ok {
		return status.Errorf(codes.Unavailable, "core node %s reaches no replica of shard %d; barrage core status shows which nodes are down", s.cfg.Self.GetId(), id)
	}
	conn, err := s.peers.Conn(other.Address)
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}

	bound, cancel := other.Bind(ctx)
	defer cancel()
	err = remote(bound, conn)
	if status.Code(err) == codes.Canceled && ctx.Err() == nil {
		return status.Errorf(codes.Unavailable, "core node %s, which has shard %d, does not answer", other.ID, id)
	}
	return err
}

// fenced calls read with this node's replica of a room shard. knownSplit is the newest split in the routes that led to
// the shard. If the shard has carried out a newer one, or has left this node, the result must not be used, and fenced
// returns errReroute.
func (s *Server) fenced(id uint32, knownSplit uint64, read func(*replica.Shard) error) error {
	shard := s.shards.Serving(id)
	if shard == nil || id == shards.ControlID {
		return status.Errorf(codes.Unavailable, "core node %s does not serve shard %d", s.cfg.Self.GetId(), id)
	}
	err := read(shard)
	if shards.Closed(shard) || shards.LastSplit(shard) > knownSplit {
		return errReroute
	}
	return err
}

// coded is a response with a protocol code.
type coded interface{ GetCode() uint32 }

// atLeader asks the leader of a room's shard: this node through local, another through remote. If code is not OK, no leader has
// responded. In a cluster with a layout, it waits for a split or a move to end.
func atLeader[R coded](ctx context.Context, s *Server, room string, local func() (R, error), remote func(rpc.PeerClient) (R, error)) (res R, code protocol.Code, err error) {
	for began := time.Now(); ; {
		changed := s.directory.Changes()
		state := s.shards.State()
		id, ok := rpc.ShardOf(state, room)
		if !ok {
			return res, protocol.Unavailable, nil
		}

		res, code, err = callLeaderOnce(s, id, local, remote)
		missedLeader := code != protocol.OK || protocol.Code(res.GetCode()) == protocol.NotLeader
		if !missedLeader || state.GetLayout() == nil || time.Since(began) > rerouteTimeout || !backoff(ctx, changed) {
			return res, code, err
		}
	}
}

// callLeaderOnce calls local if this node leads the shard, and otherwise remote, with a client for the leader. code is
// NoLeader if no leader is known, and otherwise OK, even if the call fails with err.
func callLeaderOnce[R any](s *Server, shard uint32, local func() (R, error), remote func(rpc.PeerClient) (R, error)) (res R, code protocol.Code, err error) {
	if own := s.shards.Get(shard); own != nil && own.IsLeader() {
		res, err = local()
		return res, protocol.OK, err
	}

	id, address, ok := s.directory.Leader(shard)
	if !ok || id == s.cfg.Self.GetId() {
		return res, protocol.NoLeader, nil
	}
	conn, err := s.peers.Conn(address)
	if err != nil {
		return res, protocol.OK, status.Error(codes.Unavailable, err.Error())
	}
	res, err = remote(rpc.NewPeerClient(conn))
	return res, protocol.OK, err
}

// asLeader calls read if this node leads a room's shard, and has applied all that was acknowledged. The caller may use
// what was read only if code is OK and the error is nil.
func (s *Server) asLeader(ctx context.Context, room string, read func(*replica.Shard) error) (code protocol.Code, _ error) {
	state := s.shards.State()
	id, ok := rpc.ShardOf(state, room)
	if !ok {
		return protocol.Unavailable, nil
	}
	shard := s.shards.RoomShard(id)
	if shard == nil {
		return protocol.NotLeader, nil
	}

	switch err := shard.Verify(ctx); {
	case errors.Is(err, replica.ErrNotLeader):
		return protocol.NotLeader, nil
	case err != nil:
		return protocol.OK, status.Error(codes.Unavailable, err.Error())
	}

	err := read(shard)

	// The room may have left this replica during the read.
	split := rpc.NewestReshard(state)
	if shards.Closed(shard) || shards.LastSplit(shard) > split || rpc.NewestReshard(s.shards.State()) != split {
		return protocol.NotLeader, nil
	}
	return protocol.OK, err
}
