package api

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// maxSoughtKeys bounds the keys of one search: a back end's largest request.
	maxSoughtKeys = 1000
	// maxLookedAt bounds the rooms that an edge may ask for at once.
	maxLookedAt = 500
)

// FindKeys searches the history of the room's leader, on this node or another one. A replica may lack the newest
// messages, and a message that is missing there would be published twice.
func (c coreService) FindKeys(ctx context.Context, req *rpc.FindKeysRequest) (*rpc.FindKeysResponse, error) {
	s := c.s
	if _, err := protocol.CanonicalRoom(req.GetRoom()); err != nil || len(req.GetKeys()) > maxSoughtKeys {
		return &rpc.FindKeysResponse{Code: uint32(protocol.BadArgument)}, nil
	}
	shard := s.shards.OfRoom(req.GetRoom())
	if shard == nil {
		return &rpc.FindKeysResponse{Code: uint32(protocol.Unavailable)}, nil
	}
	if shard.IsLeader() {
		return s.findKeysHere(ctx, shard, req)
	}
	id, address, ok := shard.Leader()
	if !ok || id == s.cfg.Self.GetId() {
		return &rpc.FindKeysResponse{Code: uint32(protocol.NoLeader)}, nil
	}
	conn, err := s.peers.Conn(address)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return rpc.NewPeerClient(conn).FindKeys(ctx, req)
}

// FindKeys answers only if this node leads the room's shard. It does not forward the request.
func (p peerService) FindKeys(ctx context.Context, req *rpc.FindKeysRequest) (*rpc.FindKeysResponse, error) {
	shard := p.s.shards.OfRoom(req.GetRoom())
	if shard == nil {
		return &rpc.FindKeysResponse{Code: uint32(protocol.Unavailable)}, nil
	}
	return p.s.findKeysHere(ctx, shard, req)
}

func (s *Server) findKeysHere(ctx context.Context, shard *replica.Shard, req *rpc.FindKeysRequest) (*rpc.FindKeysResponse, error) {
	switch err := shard.Verify(ctx); {
	case errors.Is(err, replica.ErrNotLeader):
		return &rpc.FindKeysResponse{Code: uint32(protocol.NotLeader)}, nil
	case err != nil:
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	if _, _, code := s.info(req.GetRoom()); code != protocol.OK {
		return &rpc.FindKeysResponse{Code: uint32(code)}, nil
	}
	if err := s.historyReads.Acquire(ctx); err != nil { // a search costs as much as a page of history, or more
		return nil, err
	}
	defer s.historyReads.Release()
	sought := make([]room.SoughtKey, len(req.GetKeys()))
	for i, k := range req.GetKeys() {
		sought[i] = room.SoughtKey{User: k.GetUser(), Key: k.GetKey(), SinceMS: k.GetSinceMs(), Seq: k.GetSeq()}
	}
	reader, closer := shard.Reader()
	// The info must not be older than the reader. Otherwise a message that was trimmed in between would count as new.
	_, info, code := s.info(req.GetRoom())
	found, failed := room.FindKeys(reader, info, sought)
	if err := closer.Close(); err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	if failed != nil {
		code = failed.Code
	}
	if code != protocol.OK {
		return &rpc.FindKeysResponse{Code: uint32(code)}, nil
	}
	out := &rpc.FindKeysResponse{Epoch: info.Epoch}
	for _, f := range found {
		out.Keys = append(out.Keys, &rpc.FoundKey{Seq: f.Seq, TimeMs: f.TimeMS, Body: f.Body, Lost: f.Lost, Masked: f.Masked})
	}
	return out, nil
}

// LookAtRooms reads from this node's own replica.
func (c coreService) LookAtRooms(_ context.Context, req *rpc.LookAtRoomsRequest) (*rpc.LookAtRoomsResponse, error) {
	if len(req.GetRooms()) > maxLookedAt {
		return nil, status.Errorf(codes.InvalidArgument, "%d rooms; the limit is %d", len(req.GetRooms()), maxLookedAt)
	}
	out := &rpc.LookAtRoomsResponse{}
	for _, name := range req.GetRooms() {
		_, info, code := c.s.info(name)
		out.Rooms = append(out.Rooms, &rpc.RoomGlance{
			Code: uint32(code), Epoch: info.Epoch, First: info.First, Head: info.Head, Members: info.Members,
		})
	}
	return out, nil
}
