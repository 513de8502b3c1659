package cmd

import (
	"context"
	"fmt"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// remove implements "barrage filter remove": it removes a set from all regions.
func remove(ctx context.Context, s streams, args []string) error {
	o := operator.Defaults()
	rest, err := ops.Arguments("filter remove [flags] NAME", &o, args, 1, 1)
	if err != nil {
		return err
	}
	return o.Call(ctx, s.err, func(ctx context.Context, core rpc.OperatorClient) error {
		ctx, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		res, err := core.DropFilter(ctx, &rpc.RemoveFilter{Name: rest[0]})
		if err != nil {
			return err
		}
		switch code := protocol.Code(res.GetCode()); code {
		case protocol.OK:
		case protocol.NotFound:
			return protocol.Errorf(code, "%s; to list the sets, run barrage filter status", res.GetMessage())
		default:
			return res.Err()
		}
		_, err = fmt.Fprintf(s.out, "%s is removed; edges stop using it within seconds\n", operator.Printable(rest[0]))
		return err
	})
}
