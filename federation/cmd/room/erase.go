package room

import (
	"context"
	"fmt"
	"strings"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// erase purges what a user has written in all rooms, or in those that match a pattern.
func erase(ctx context.Context, c *cli.Call, o *reasonOptions) error {
	req := service.Erasure{User: c.Args[0], Reason: o.Reason, Rooms: "*"}
	if len(c.Args) == 2 {
		req.Rooms = c.Args[1]
	}
	if req.Rooms == "" { // an unset shell variable must not widen the erasure
		return ops.Usagef("PATTERN is empty, so nothing was erased; to erase in every room, leave it out")
	}
	if err := req.Check(); err != nil {
		return err
	}

	rooms := []string{}
	var searched uint64
	err := o.Call(ctx, c.Err, func(ctx context.Context, core rpc.OperatorClient) error {
		for {
			c.Progressf("searched %s, and removed messages from %d", roomCount(searched), len(rooms))
			pageCtx, cancel := context.WithTimeout(ctx, o.Timeout)
			page, err := service.EraseUser(pageCtx, core, req)
			cancel()

			// A page that has failed may still have erased some rooms.
			rooms = append(rooms, page.Rooms...)
			searched += page.Searched
			if err != nil {
				return err
			}

			req.Cursor = page.Cursor
			if req.Cursor == "" {
				if page.Note != "" {
					c.Warnf("%s", operator.Printable(page.Note))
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
