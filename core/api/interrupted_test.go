package api

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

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

	publishThrough(t, shard, 1)
	if info, code := infoIn(shard, "lobby"); info.Head != 1 {
		t.Fatalf("the message was not stored: %v", code)
	}
	return s, shard
}

// publishThrough publishes a message in the room lobby, as the first one of an edge.
func publishThrough(t *testing.T, shard *replica.Shard, edge uint64) {
	t.Helper()
	publish := &rpc.Publish{Room: "lobby", User: "ann", Key: strconv.FormatUint(edge, 10), Body: protocol.AppendBody(nil, "ann", "", "", "hello", nil)}
	commands := rpc.PackCommands(
		keyspace.Encode(&rpc.Command{Op: &rpc.Command_Lease{Lease: &rpc.Lease{}}}),
		keyspace.Encode(&rpc.Command{Op: &rpc.Command_Publish{Publish: publish}}),
	)
	applied := make(chan error, 1)
	shard.Submit(room.AppendEdgeBatch(nil, edge, 1, 1, commands), func(_ int, _ any, err error) { applied <- err })
	if err := <-applied; err != nil {
		t.Fatal(err)
	}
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

// The shard has carried out a split that the node's routes do not have yet.
func TestCallsWithOutdatedRoutesAreRefused(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s, shard := startWithMessage(t)
	split := &rpc.Cut{Id: 1, From: 1, To: 2, Rules: []*rpc.CutRule{{Pattern: "moved", Moves: true}}}
	submit(t, shard, &rpc.Command{Op: &rpc.Command_CutShard{CutShard: &rpc.CutShard{Cut: split}}})

	t.Run("list rooms", func(t *testing.T) {
		for callersSplit := range uint64(2) {
			query := &rpc.ShardQuery{Shard: 1, Cut: callersSplit, Query: &rpc.ShardQuery_Names{Names: &rpc.ListRoomsRequest{Pattern: "*", Limit: 1}}}
			if _, err := (peerService{s: s}).QueryShard(t.Context(), query); !errors.Is(err, errReroute) {
				t.Errorf("the caller knows split %d: got %v, want %v", callersSplit, err, errReroute)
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
		res, err := s.moderateHere(t.Context(), &rpc.Moderate{Room: "moved", Action: protocol.Report, Seq: 1, Actor: "bob", Cut: split.Id})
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

// registerSelf adds the node to control, and waits until the cluster uses the newest level.
func registerSelf(t *testing.T, s *Server) {
	t.Helper()
	propose(t, s, &rpc.ControlCommand{Op: &rpc.ControlCommand_PutNode{PutNode: &rpc.PutNode{Node: s.cfg.Self}}})
	propose(t, s, &rpc.ControlCommand{Op: &rpc.ControlCommand_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: rpc.Level}}})
	await.True(t, "the level has risen", func() bool { return s.shards.State().GetLevel() == rpc.Level })
}

func propose(t *testing.T, s *Server, cmd *rpc.ControlCommand) {
	t.Helper()
	if _, err := s.control.Propose(t.Context(), cmd); err != nil {
		t.Fatalf("%v: %v", cmd, err)
	}
}

// callLeader sends its command again if the leader is lost after the entry was committed.
func TestRetriedClearTakesEffectOnce(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s, shard := startWithMessage(t)
	registerSelf(t, s)
	command := &rpc.Moderate{Room: "lobby", Action: protocol.Clear, Actor: "sam", Rank: uint32(rpc.Rank_OPERATOR)}
	first := s.moderate(t.Context(), command)
	purge := &rpc.Moderate{Room: "lobby", Action: protocol.Purge, User: "eve", Actor: "sam", Rank: uint32(rpc.Rank_OPERATOR)}
	submit(t, shard, &rpc.Command{Op: &rpc.Command_Moderate{Moderate: purge}}) // appends a newer message

	retry := s.callLeader(t.Context(), command)

	if first.GetResult().GetSeq() != 2 || retry.GetResult().GetSeq() != 2 {
		t.Errorf("got %v and then %v, want seq 2 in both", first, retry)
	}
	if next := s.moderate(t.Context(), command); next.GetResult().GetSeq() != 4 {
		t.Errorf("a new request gets %v, want seq 4", next)
	}
}

func TestRetriedDeletionTakesEffectOnce(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s, shard := startWithMessage(t)
	registerSelf(t, s)
	command := &rpc.Moderate{Room: "lobby", Action: rpc.ActionDeleteRoom, Actor: "sam", Rank: uint32(rpc.Rank_OPERATOR)}
	first := roomDeleter{s: s, command: command, done: "deleted"}.run(t.Context())
	if got := first.GetResult().GetDeletion().GetMessages(); got != 1 {
		t.Fatalf("the first attempt has deleted %d messages, want 1: %v", got, first)
	}
	publishThrough(t, shard, 2)

	retry := s.callLeader(t.Context(), command)

	if !retry.GetResult().GetDuplicate() {
		t.Errorf("the retry gets %v, want a duplicate", retry)
	}
	if next := s.deleteRoom(t.Context(), &rpc.DeleteRoomRequest{Room: "lobby"}, "sam", rpc.Rank_OPERATOR); next.GetMessages() != 1 {
		t.Errorf("a new request gets %v, want 1 deleted message", next)
	}
}

// Without the record in control, a restore would bring the removed messages back.
func TestUnrecordedRemovalIsReported(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	healthy, _ := startWithMessage(t)
	registerSelf(t, healthy)

	// This server has the same rooms, but proposes to a control shard that is not initialized and so refuses.
	s := &Server{
		cfg: healthy.cfg, log: healthy.log, metrics: healthy.metrics,
		shards: healthy.shards, directory: healthy.directory, historyReads: healthy.historyReads,
		control: startAlone(t, prometheus.NewRegistry()).control,
	}

	t.Run("erasure", func(t *testing.T) {
		res := userEraser{s, "sam", rpc.Rank_OPERATOR}.run(t.Context(), &rpc.EraseUserRequest{User: "ann"})
		if res.GetCode() == 0 || !strings.Contains(res.GetMessage(), "record the erasure") {
			t.Errorf("got %v, want an error about the record", res)
		}
	})

	t.Run("room deletion", func(t *testing.T) {
		res := s.deleteRoom(t.Context(), &rpc.DeleteRoomRequest{Room: "lobby"}, "sam", rpc.Rank_OPERATOR)
		if res.GetCode() == 0 || !strings.Contains(res.GetMessage(), "may not be recorded") {
			t.Errorf("got %v, want an error about the record", res)
		}
	})
}

func TestReadIsDiscardedIfRoutesChangeMeanwhile(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s, _ := startWithMessage(t)
	registerSelf(t, s)

	split := func(t *testing.T, shard uint32) {
		t.Helper()
		before := rpc.NewestReshard(s.shards.State())
		propose(t, s, &rpc.ControlCommand{Op: &rpc.ControlCommand_SplitShard{SplitShard: &rpc.SplitShard{Shard: shard}}})
		await.True(t, "the routes have the split", func() bool { return rpc.NewestReshard(s.shards.State()) > before })
	}

	// The reads go to shard 1 while shard 2 is split, so only the routes show the change.
	split(t, 1)
	name := "lobby"
	for s.shards.OfRoom(name) != s.shards.RoomShard(1) {
		name += "x"
	}

	t.Run("on a replica", func(t *testing.T) {
		reads := 0
		res, err := s.route(t.Context(), rpc.Operator_ShowRoom_FullMethodName, &rpc.HeadRequest{Room: name}, func(context.Context, any) (any, error) {
			reads++
			if reads > 1 {
				return "current", nil
			}
			split(t, 2)
			return "outdated", nil
		})

		// After a slow split, no time is left to repeat the read.
		if res != "current" && status.Code(err) != codes.Unavailable {
			t.Errorf("got %v, %v; want the repeated read, or unavailable", res, err)
		}
	})

	t.Run("on the leader", func(t *testing.T) {
		code, err := s.asLeader(t.Context(), name, func(*replica.Shard) error {
			split(t, 2)
			return nil
		})
		if code != protocol.NotLeader {
			t.Errorf("got %v, %v; want not_leader", code, err)
		}
	})
}

// The replica of a node that has just joined is empty, so it has level 1. Every shard also reaches a level shortly after control.
func TestReplicaBelowTheClusterLevelDecidesNothing(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startAlone(t, prometheus.NewRegistry())
	placements := []*rpc.Placement{{Name: "default", Shards: []uint32{1}, Survive: "zone"}}
	if err := s.members.Init(t.Context(), &rpc.Init{Cluster: "c", Placements: placements}); err != nil {
		t.Fatal(err)
	}
	shard := s.shards.RoomShard(1)
	await.True(t, "the shard has a route and a leader", func() bool { return s.shards.OfRoom("lobby") != nil && shard.IsLeader() })

	purge := &rpc.Moderate{Room: "lobby", Action: protocol.Purge, User: "eve", Actor: "sam", Rank: uint32(rpc.Rank_OPERATOR)}
	if res := s.callLeader(t.Context(), purge); !strings.Contains(res.GetMessage(), "which uses level 1") {
		t.Errorf("in a cluster at level 1, got %v, want a refusal that names the level", res)
	}

	s.Close() // its tasks would raise the shard's level
	propose(t, s, &rpc.ControlCommand{Op: &rpc.ControlCommand_PutNode{PutNode: &rpc.PutNode{Node: s.cfg.Self}}})
	propose(t, s, &rpc.ControlCommand{Op: &rpc.ControlCommand_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: rpc.Level}}})
	await.True(t, "the level has risen", func() bool { return s.shards.Control().Level() == rpc.Level })

	if res := s.callLeader(briefly(t), purge); protocol.Code(res.GetResult().GetCode()) != protocol.Unavailable {
		t.Errorf("a purge gets %v, want unavailable", res)
	}
	if _, err := s.eraseName(briefly(t), &rpc.EraseName{User: "ann", Rooms: "*"}); err == nil || err.Code != protocol.Unavailable {
		t.Errorf("an erasure gets %v, want unavailable", err)
	}

	publishThrough(t, shard, 1)
	submit(t, shard, &rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: rpc.Level}}})
	if res := s.callLeader(t.Context(), purge); res.GetResult().GetCode() != 0 {
		t.Errorf("once the replica has the level, a purge gets %v", res)
	}
}
