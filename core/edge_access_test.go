package core_test

import (
	"crypto/sha256"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Edges rely on core for these checks. The subtests share one node.
func TestCoreChecksCallsOfEdges(t *testing.T) {
	t.Parallel()
	c := startRegions(t, "eu")
	n := c.nodes[0]
	edge := rpc.NewCoreClient(c.dial(n, pki.Edge, "edge"))

	c.say(n, "lobby", "hello")
	for _, rooms := range []string{"lobby", "empty", "app:*"} {
		c.operate(n, &rpc.Moderate{Room: rooms, Action: protocol.Ban, User: "eve"})
	}

	t.Run("a ban stops every read, even without a room", func(t *testing.T) {
		for _, room := range []string{"lobby", "empty", "app:1"} {
			for user, want := range map[string]bool{"eve": true, "ann": false} {
				for read, ban := range bansOfReads(t, edge, room, user) {
					if got := ban != nil; got != want {
						t.Errorf("%s of %s, read by %s: banned is %t, want %t", read, room, user, got, want)
					}
				}
			}
		}
	})

	t.Run("an application sees only the sanctions of its users", func(t *testing.T) {
		for prefix, want := range map[string]int{"": 1, "app:": 0} {
			res, err := edge.ReadSanctions(t.Context(), &rpc.RoomRequest{Room: "app:1", Prefix: prefix})
			if got := res.GetPage().GetSanctions(); err != nil || len(got) != want {
				t.Errorf("prefix %q: got %v, %v; want %d sanctions", prefix, got, err, want)
			}
		}
	})

	t.Run("an edge has no rights of an operator", func(t *testing.T) {
		for _, m := range []*rpc.Moderate{
			{Room: "lobby", Action: protocol.Report, Seq: 1, Actor: "bob", Rank: uint32(rpc.Rank_OPERATOR)},
			{Room: "*", Action: protocol.Ban, User: "ann", Actor: "bob", Rank: uint32(rpc.Rank_OWNER)},
		} {
			if _, err := edge.ModerateRoom(t.Context(), m); status.Code(err) != codes.InvalidArgument {
				t.Errorf("%v: got %v, want InvalidArgument", m, err)
			}
		}
	})

	t.Run("core looks up the author of a message itself", func(t *testing.T) {
		claimed := &wire.Message{Seq: 1, Sender: "bob"}
		res, err := edge.ModerateRoom(t.Context(), &rpc.Moderate{Room: "lobby", Action: rpc.ActionRetractOwn, Seq: 1, Actor: "bob", Message: claimed})
		if protocol.Code(res.GetResult().GetCode()) != protocol.Forbidden {
			t.Errorf("got %v, %v; want forbidden", res, err)
		}
	})

	t.Run("malformed removals are refused", func(t *testing.T) {
		deleted, err := edge.DeleteRoom(t.Context(), &rpc.DeleteRoomRequest{Room: protocol.FeedRoom("lobby"), Actor: "app"})
		if deleted.GetCode() == 0 {
			t.Errorf("deleting a moderation feed: got %v, %v; want a refusal", deleted, err)
		}

		erased, err := edge.EraseUser(t.Context(), &rpc.EraseUserRequest{User: "ann", Rooms: "lob by*", Actor: "app"})
		if protocol.Code(erased.GetCode()) != protocol.BadArgument {
			t.Errorf("erasing with a bad pattern: got %v, %v; want bad_argument", erased, err)
		}
	})

	t.Run("a removed machine is locked out", func(t *testing.T) {
		machine := &rpc.Machine{Name: "old", Key: make([]byte, sha256.Size), Token: "token", TokenExpiresMs: time.Now().Add(time.Hour).UnixMilli()}
		read := func() error {
			_, err := rpc.NewCoreClient(c.dial(n, pki.Edge, "old")).Head(t.Context(), &rpc.HeadRequest{Room: "lobby"})
			return err
		}
		c.must(c.operator(n).SetMachine(t.Context(), &rpc.ChangeMachine{Op: &rpc.ChangeMachine_Join{Join: machine}}))
		if err := read(); err != nil {
			t.Fatal(err)
		}

		c.must(c.operator(n).SetMachine(t.Context(), &rpc.ChangeMachine{Op: &rpc.ChangeMachine_Remove{Remove: "old"}}))

		if read() == nil {
			t.Error("its certificate is still accepted")
		}
	})
}

// bansOfReads returns the ban with which each kind of read is answered.
func bansOfReads(t *testing.T, edge rpc.CoreClient, room, user string) map[string]*rpc.Sanction {
	t.Helper()
	req := &rpc.RoomRequest{Room: room, User: user}
	settings, errSettings := edge.ReadSettings(t.Context(), req)
	review, errReview := edge.ReadReview(t.Context(), req)
	sanctions, errSanctions := edge.ReadSanctions(t.Context(), req)
	members, errMembers := edge.ListMembers(t.Context(), &rpc.MembersRequest{Room: room, User: user})
	track, errTrack := edge.ReadTrack(t.Context(), &rpc.TrackRequest{Room: room, User: user})
	if err := errors.Join(errSettings, errReview, errSanctions, errMembers, errTrack); err != nil {
		t.Fatal(err)
	}

	return map[string]*rpc.Sanction{
		"settings":  settings.GetRefusal().GetBan(),
		"review":    review.GetRefusal().GetBan(),
		"sanctions": sanctions.GetRefusal().GetBan(),
		"members":   members.GetBan(),
		"track":     track.GetBan(),
	}
}
