package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
)

type eraseIn struct {
	User   string  `path:"user"`
	Rooms  *string `json:"rooms,omitempty" doc:"pattern of the rooms; absent: all rooms"`
	Reason string  `json:"reason,omitempty" doc:"shown to users"`
	Cursor string  `json:"cursor,omitempty" doc:"cursor from the previous response"`
}

// erase purges what a user has written in one page of rooms. A cluster may have more rooms
// than one request can search, so the caller continues with the cursor.
func (a *API) erase(ctx context.Context, in *eraseIn) (*service.Erased, error) {
	pattern := ""
	if in.Rooms != nil {
		pattern = *in.Rooms
		if pattern == "" { // a caller's unset variable must not widen the erasure
			return nil, rest.Invalid("rooms is empty, so nothing was erased; to erase in every room, leave it out")
		}
	}

	erased, err := service.EraseUser(ctx, a.core, service.Erasure{User: in.User, Rooms: pattern, Reason: in.Reason, Cursor: in.Cursor})
	return &erased, err
}
