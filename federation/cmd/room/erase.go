package room

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// erase purges what a user has written in all rooms, or in those that match a pattern.
func erase(ctx context.Context, c *cli.Call, o *reasonOptions) error {
	req := &rpc.EraseUserRequest{User: c.Args[0], Reason: o.Reason, Rooms: "*"}
	if len(c.Args) == 2 {
		req.Rooms = c.Args[1]
	}
	if err := protocol.CheckModerate(protocol.Purge, req.User, 0, 0, req.Reason); err != nil {
		return &ops.UsageError{Err: err}
	}
	rooms, searched := []string{}, uint64(0)
	err := o.Call(ctx, c.Err, func(ctx context.Context, core rpc.OperatorClient) error {
		for {
			c.Progressf("searched %s, and removed messages from %d", roomCount(searched), len(rooms))
			asking, cancel := context.WithTimeout(ctx, o.Timeout)
			page, err := core.EraseUser(asking, req)
			cancel()
			if err != nil {
				return err
			}
			rooms, searched = append(rooms, page.GetRooms()...), searched+page.GetSearched()
			if code := protocol.Code(page.GetCode()); code != protocol.OK {
				return &protocol.Error{Code: code, Message: cmp.Or(page.GetMessage(), "core refused the request")}
			}
			if req.Cursor = page.GetCursor(); req.Cursor == "" {
				if note := page.GetMessage(); note != "" {
					c.Warnf("%s", operator.Printable(note))
				}
				return nil
			}
		}
	})
	if err != nil {
		return fmt.Errorf("%w (done in %s so far; it is safe to repeat the command)", err, roomCount(len(rooms)))
	}
	var names strings.Builder
	for _, room := range rooms {
		fmt.Fprintln(&names, operator.Printable(room))
	}
	return c.Printf(map[string]any{"user": req.User, "rooms": rooms, "searched": searched},
		"%severything that %s wrote was retracted in %s; %s searched", &names, operator.Printable(req.User),
		roomCount(len(rooms)), human.Count(searched, "was", "were"))
}

func roomCount[N int | uint64](n N) string { return human.Count(n, "room", "rooms") }
