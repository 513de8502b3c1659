package admin

import (
	"context"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type eraseIn struct {
	User   string `path:"user"`
	Rooms  string `json:"rooms,omitempty" doc:"pattern of the rooms; absent: all rooms"`
	Reason string `json:"reason,omitempty" doc:"shown to users"`
	Cursor string `json:"cursor,omitempty" doc:"cursor of the previous answer"`
}

type erased struct {
	Rooms    []string `json:"rooms" doc:"rooms where the user had written something"`
	Searched uint64   `json:"searched" doc:"number of rooms that were searched"`
	Cursor   string   `json:"cursor,omitempty" doc:"there are more rooms: send the request again with this cursor"`
	Note     string   `json:"note,omitempty" doc:"what could not be erased, and why"`
}

// erase purges what a user has written in one page of rooms. A cluster may have more rooms
// than one request can search, so the caller continues with the cursor.
func (a *API) erase(ctx context.Context, in *eraseIn) (*erased, error) {
	if err := protocol.CheckModerate(protocol.Purge, in.User, 0, 0, in.Reason); err != nil {
		return nil, err
	}
	res, err := a.core.EraseUser(ctx, &rpc.EraseUserRequest{User: in.User, Rooms: in.Rooms, Reason: in.Reason, Cursor: in.Cursor})
	if err := failure(res, err); err != nil {
		return nil, err
	}
	return &erased{append([]string{}, res.GetRooms()...), res.GetSearched(), res.GetCursor(), res.GetMessage()}, nil
}
