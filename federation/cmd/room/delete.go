package room

import (
	"context"
	"fmt"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

type deleteOptions struct {
	operator.Options `yaml:",inline"`

	Reason string `yaml:"reason" value:"TEXT" help:"for the audit log, and shown to the room's members"`
	Yes    bool   `yaml:"yes" help:"do not ask"`
}

// deleteRoom is "barrage room delete".
func deleteRoom(ctx context.Context, c *cli.Call, o *deleteOptions) error {
	req := &rpc.DeleteRoomRequest{Room: protocol.Canonical(c.Args[0]), Reason: o.Reason}
	if err := req.Check(); err != nil {
		return &ops.UsageError{Err: err}
	}
	if !o.Yes {
		if err := c.Confirm(ctx, fmt.Sprintf("Delete %s with all its messages and settings? This cannot be undone.", req.Room)); err != nil {
			return fmt.Errorf("nothing was deleted: %w", err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	return o.Call(ctx, c.Err, func(ctx context.Context, core rpc.OperatorClient) error {
		res, err := core.DeleteRoom(ctx, req)
		switch code := protocol.Code(res.GetCode()); {
		case err != nil:
			return err
		case code != protocol.OK:
			return &protocol.Error{Code: code, Message: res.GetMessage()}
		case !res.GetFound():
			return protocol.Errorf(protocol.NotFound, "nothing is stored under the name %s; check it with barrage room list", req.Room)
		}
		return c.Printf(roomjson.DeletedRoom{Room: req.Room, Found: true, Messages: res.GetMessages()},
			"deleted %s with %s", req.Room, human.Count(res.GetMessages(), "message", "messages"))
	})
}
