package room

import (
	"cmp"
	"context"
	"fmt"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// erase purges what a user has written in all rooms, or in those that match a pattern.
func (c *client) erase(ctx context.Context, args []string) error {
	req := &rpc.EraseUserRequest{User: args[0], Reason: c.Reason, Rooms: "*"}
	if len(args) == 2 {
		req.Rooms = args[1]
	}
	if err := protocol.CheckModerate(protocol.Purge, req.User, 0, 0, req.Reason); err != nil {
		return &ops.UsageError{Err: err}
	}
	rooms, searched := []string{}, uint64(0)
	for {
		page, err := c.erasePage(ctx, req)
		if err != nil {
			return fmt.Errorf("%w (done in %d rooms so far; it is safe to repeat the command)", err, len(rooms))
		}
		rooms, searched = append(rooms, page.GetRooms()...), searched+page.GetSearched()
		if code := protocol.Code(page.GetCode()); code != protocol.OK {
			return &protocol.Error{Code: code, Message: fmt.Sprintf("%s (done in %d rooms so far; it is safe to repeat the command)", cmp.Or(page.GetMessage(), "core refused this"), len(rooms))}
		}
		if req.Cursor = page.GetCursor(); req.Cursor == "" {
			break
		}
	}
	if c.Output == "json" {
		return ops.WriteJSON(c.stdout, map[string]any{"user": req.User, "rooms": rooms, "searched": searched})
	}
	for _, room := range rooms {
		if _, err := fmt.Fprintln(c.stdout, operator.Printable(room)); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(c.stdout, "everything that %s wrote was retracted in %d rooms; %d were searched\n", operator.Printable(req.User), len(rooms), searched)
	return err
}

func (c *client) erasePage(ctx context.Context, req *rpc.EraseUserRequest) (*rpc.EraseUserResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return c.rpc.EraseUser(ctx, req)
}
