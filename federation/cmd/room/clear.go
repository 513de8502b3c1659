package room

import (
	"context"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

type clearOptions struct {
	reasonOptions `yaml:",inline"`

	Yes bool `yaml:"yes" help:"do not ask before a clearing that deletes"`
}

// clearRoom is "barrage room clear".
func clearRoom(ctx context.Context, c *cli.Call, o *clearOptions) error {
	room := operator.Printable(c.Args[0])
	return o.Call(ctx, c.Err, func(ctx context.Context, core rpc.OperatorClient) error {
		if clearingDeletes(ctx, core, o.Timeout) {
			c.Warnf("until the cluster's upgrade is complete, this deletes the history and the moderation feed of %s; to keep its messages, first run: barrage room export %[1]s", room)

			// Scripts are not asked, because they have never needed --yes.
			if !o.Yes && c.Interactive() {
				if err := c.Confirm(ctx, fmt.Sprintf("Delete the messages of %s? This cannot be undone.", room)); err != nil {
					return fmt.Errorf("nothing was cleared: %w", err)
				}
			}
		}

		ctx, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		return sendClear(ctx, operator.Call{Call: c, Core: core}, o.Reason)
	})
}

// clearingDeletes reports whether the cluster is known to be at the level at which a clearing is a deletion. If core does
// not respond, the clearing itself reports the cause.
func clearingDeletes(ctx context.Context, core rpc.OperatorClient, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	status, err := core.ClusterStatus(ctx, &rpc.StatusRequest{})
	level := status.GetState().GetLevel()
	return err == nil && level >= rpc.LevelClear && level < addition.LevelFloor
}

func sendClear(ctx context.Context, c operator.Call, reason string) error {
	m := &rpc.Moderate{Room: c.Args[0], Action: protocol.Clear, Reason: reason}
	res, err := moderate(ctx, c, m)
	if err != nil {
		return err
	}
	result := outcome{Room: m.Room, Action: m.Action, Seq: res.GetSeq()}

	// Below level 6, a clearing deletes.
	if deletion := res.GetDeletion(); deletion != nil {
		return c.Printf(result, "removed %s from %s", human.Count(deletion.GetMessages(), "message", "messages"), operator.Printable(m.Room))
	}
	return c.Printf(result, "the chat of %s is empty for its viewers; barrage room history still has its messages", operator.Printable(m.Room))
}
