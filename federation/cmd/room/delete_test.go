package room_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
)

// removals is a core node that accepts every deletion and disconnection. Its room busy has members, and quiet has none.
type removals struct {
	rpc.UnimplementedOperatorServer
}

func (removals) ShowRoom(_ context.Context, r *rpc.HeadRequest) (*rpc.RoomDetail, error) {
	members, exists := map[string]uint64{"busy": 250, "quiet": 0}[r.GetRoom()]
	if !exists {
		return &rpc.RoomDetail{Code: uint32(protocol.NotFound)}, nil
	}
	return &rpc.RoomDetail{Room: r.GetRoom(), Members: members}, nil
}

func (removals) DeleteRoom(context.Context, *rpc.DeleteRoomRequest) (*rpc.DeleteRoomResponse, error) {
	return &rpc.DeleteRoomResponse{Found: true}, nil
}

func (removals) DropUser(context.Context, *rpc.DisconnectUser) (*rpc.ControlResult, error) {
	return &rpc.ControlResult{StaffRevoked: true}, nil
}

func TestDeleteWarnsOfMembers(t *testing.T) {
	flags := operatortest.Serve(t, removals{})
	for _, tc := range []struct {
		args        string
		wantWarning bool
		wantDeleted bool
	}{
		{"busy", true, false}, // the warning comes before the question
		{"busy --yes", true, true},
		{"quiet --yes", false, true},
		{"only-stored --yes", false, true},
	} {
		var warnings strings.Builder

		err := room.Command().Run(t.Context(), append(strings.Fields("delete "+tc.args), flags...), io.Discard, &warnings)

		if got := strings.Contains(warnings.String(), "has 250 members"); got != tc.wantWarning {
			t.Errorf("%s: got %q, want a warning: %t", tc.args, &warnings, tc.wantWarning)
		}
		if (err == nil) != tc.wantDeleted {
			t.Errorf("%s: got %v, want deleted: %t", tc.args, err, tc.wantDeleted)
		}
	}
}

func TestDisconnectDoesNotClaimThatTheUserWasConnected(t *testing.T) {
	flags := operatortest.Serve(t, removals{})
	for _, args := range []string{"disconnect annn", "disconnect annn --revoke"} {
		out, err := run(t, flags, strings.Fields(args)...)

		if err != nil || !strings.Contains(out, `cannot tell whether anybody has the id "annn"`) {
			t.Errorf("%s: got %v and %q, want success and a note that the id is not checked", args, err, out)
		}
	}
}

// revocations is a core node that passes on its requests to disconnect a user.
type revocations struct {
	rpc.UnimplementedOperatorServer
	requests chan *rpc.DisconnectUser
}

func (r revocations) DropUser(_ context.Context, req *rpc.DisconnectUser) (*rpc.ControlResult, error) {
	r.requests <- req
	return &rpc.ControlResult{StaffRevoked: true}, nil
}

func TestDisconnectRevokesRecentTokens(t *testing.T) {
	core := revocations{requests: make(chan *rpc.DisconnectUser, 1)}

	if _, err := run(t, operatortest.Serve(t, core), "disconnect", "eve", "--revoke"); err != nil {
		t.Fatal(err)
	}

	if got := (<-core.requests).GetLeewayMs(); got != 0 {
		t.Errorf("the tokens of the last %d ms stay valid, want none", got)
	}
}
