package api

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// startWithMessage starts a server whose only room shard has a message of ann in the lobby.
func startWithMessage(t *testing.T) (*Server, *replica.Shard) {
	t.Helper()
	s := startAlone(t, prometheus.NewRegistry())
	placements := []*rpc.Placement{{Name: "default", Shards: []uint32{1}, Survive: "zone"}}
	if err := s.members.Init(t.Context(), &rpc.Init{Cluster: "c", Placements: placements}); err != nil {
		t.Fatal(err)
	}
	shard := s.shards.RoomShard(1)
	await.True(t, "the shard has a route and a leader", func() bool { return s.shards.OfRoom("lobby") != nil && shard.IsLeader() })
	submit(t, shard, &rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: rpc.Level}}})

	publish := &rpc.Publish{Room: "lobby", User: "ann", Key: "k", Body: protocol.AppendBody(nil, "ann", "", "", "hello", nil)}
	commands := rpc.PackCommands(
		keyspace.Encode(&rpc.Command{Op: &rpc.Command_Lease{Lease: &rpc.Lease{}}}),
		keyspace.Encode(&rpc.Command{Op: &rpc.Command_Publish{Publish: publish}}),
	)
	applied := make(chan error, 1)
	shard.Submit(room.AppendSection(nil, 1, 1, 1, commands), func(_ int, _ any, err error) { applied <- err })
	if err := <-applied; err != nil {
		t.Fatal(err)
	}
	if info, code := infoIn(shard, "lobby"); info.Head != 1 {
		t.Fatalf("the message was not stored: %v", code)
	}
	return s, shard
}

func submit(t *testing.T, shard *replica.Shard, cmd *rpc.Command) {
	t.Helper()
	if res, err := shards.SubmitHere(t.Context(), shard, cmd); err != nil || res.GetCode() != 0 {
		t.Fatalf("%v: got %v, %v", cmd, res, err)
	}
}

// briefly limits a call that retries until its context ends. The result is the same whenever that happens.
func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

// The shard has carried out a reshard that the node's routes do not have yet.
func TestCallsWithOutdatedRoutesAreRefused(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s, shard := startWithMessage(t)
	reshard := &rpc.Cut{Id: 1, From: 1, To: 2, Rules: []*rpc.CutRule{{Pattern: "moved", Moves: true}}}
	submit(t, shard, &rpc.Command{Op: &rpc.Command_CutShard{CutShard: &rpc.CutShard{Cut: reshard}}})

	t.Run("list rooms", func(t *testing.T) {
		for callersReshard := range uint64(2) {
			query := &rpc.ShardQuery{Shard: 1, Cut: callersReshard, Query: &rpc.ShardQuery_Names{Names: &rpc.ListRoomsRequest{Pattern: "*", Limit: 1}}}
			if _, err := (peerService{s: s}).QueryShard(t.Context(), query); !errors.Is(err, errReroute) {
				t.Errorf("the caller knows reshard %d: got %v, want %v", callersReshard, err, errReroute)
			}
		}
	})

	t.Run("find keys", func(t *testing.T) {
		res, err := peerService{s: s}.FindKeys(t.Context(), &rpc.FindKeysRequest{Room: "moved"})
		if protocol.Code(res.GetCode()) != protocol.NotLeader {
			t.Errorf("got %v, %v; want not_leader", res, err)
		}
	})

	t.Run("moderate", func(t *testing.T) {
		res, err := s.moderateHere(t.Context(), &rpc.Moderate{Room: "moved", Action: protocol.Report, Seq: 1, Actor: "bob", Cut: reshard.Id})
		if protocol.Code(res.GetCode()) != protocol.Fenced {
			t.Errorf("got %v, %v; want fenced", res, err)
		}
	})

	t.Run("erase messages", func(t *testing.T) {
		eraser := userEraser{s, "sam", rpc.Rank_OPERATOR}
		refusal := eraser.erasePage(briefly(t), &rpc.EraseUserRequest{User: "ann"}, []*rpc.RoomDetail{{Room: "moved"}}, &rpc.EraseUserResponse{})
		if protocol.Code(refusal.GetCode()) != protocol.Unavailable {
			t.Errorf("got %v, want unavailable", refusal)
		}
	})

	t.Run("erase a name", func(t *testing.T) {
		if _, err := s.eraseName(briefly(t), &rpc.EraseName{User: "ann", Rooms: "*"}); err == nil || err.Code != protocol.Unavailable {
			t.Errorf("got %v, want unavailable", err)
		}
	})
}

func TestIncompleteErasureIsReported(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s, _ := startWithMessage(t)

	t.Run("a refused purge", func(t *testing.T) {
		req := &rpc.EraseUserRequest{User: "ann", Cursor: "hall"}
		res := userEraser{s, "bob", rpc.Rank_MEMBER}.run(t.Context(), req)
		if protocol.Code(res.GetCode()) != protocol.Forbidden {
			t.Errorf("got %v, want forbidden", res)
		}
		if res.GetCursor() != req.GetCursor() {
			t.Errorf("the cursor has moved to %q, so the next call would skip the room", res.GetCursor())
		}
	})

	t.Run("a shard without a leader", func(t *testing.T) {
		req := &rpc.EraseNameRequest{Shard: 2, Erase: &rpc.EraseName{User: "ann", Rooms: "*"}}
		if err := s.eraseNameIn(briefly(t), req); err == nil || err.Code != protocol.Unavailable {
			t.Errorf("got %v, want unavailable", err)
		}
	})
}
