package room

import (
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

type auditOptions struct {
	limitOptions `yaml:",inline"`

	Room   string `yaml:"room" value:"ROOM" help:"show only the records about this room"`
	User   string `yaml:"user" value:"USER" help:"show only the records about this user"`
	Actor  string `yaml:"actor" value:"NAME" help:"show only what this person or process did"`
	Action string `yaml:"action" value:"ACTION" help:"show only this action, such as ban"`
}

// audit merges the audit logs of control and of the shards, by time. With --room it
// only reads the shard of that room.
func audit(ctx context.Context, c operator.Call, o *auditOptions) error {
	q := service.AuditQuery{Room: o.Room, User: o.User, Actor: o.Actor, Actions: strings.Fields(o.Action), Limit: int(o.Limit)}
	if err := q.Check(); err != nil {
		return &ops.UsageError{Err: err}
	}
	status, err := c.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	records, more, err := service.ReadAudit(ctx, c.Core, status.GetState(), q)
	if err != nil {
		return err
	}
	return writeList(c, records, more, writeAudit)
}

func writeAudit(w io.Writer, views []service.Audit) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "TIME\tWHERE\tACTOR\tACTION\tDETAIL") // Flush returns any error
	for _, v := range views {
		where := "control"
		if v.Shard != 0 {
			where = fmt.Sprint("shard ", v.Shard)
		}
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", human.Time(v.Time), where, operator.Printable(v.Actor), operator.Printable(v.Action), operator.Printable(v.Detail))
	}
	return t.Flush()
}
