package room

import (
	"cmp"
	"context"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/httpapi/export"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

type exportOptions struct {
	operator.Options `yaml:",inline"`

	From   string `yaml:"from" value:"TIME" help:"begin at this time, such as 2026-05-01T20:00:00Z, or 2h for two hours ago (default: the oldest message)"`
	To     string `yaml:"to" value:"TIME" help:"end before this time (default: after the newest message)"`
	Format string `yaml:"format" value:"FORMAT" help:"jsonl or csv"`
}

func exportRoom(ctx context.Context, c *cli.Call, o *exportOptions) error {
	now := time.Now()
	from, badFrom := parseTime("--from", o.From, now)
	to, badTo := parseTime("--to", o.To, now)
	q := export.Query{Room: c.Args[0], FromMS: from, ToMS: to, Format: o.Format}
	if err := cmp.Or(badFrom, badTo, q.Check()); err != nil {
		return &ops.UsageError{Err: err}
	}
	if c.JSON && o.Format == export.CSV {
		return ops.Usagef("give either --format csv or -o json, not both")
	}
	return o.Call(ctx, c.Err, func(ctx context.Context, core rpc.OperatorClient) error {
		e, err := export.Open(ctx, service.ExportPages(core, o.Timeout), q)
		if err != nil {
			return err
		}
		if e.MissingBefore != 0 {
			c.Warnf("the beginning may be missing: the messages before %d are no longer in the history", e.MissingBefore)
		}
		return e.Write(ctx, c.Out)
	})
}
