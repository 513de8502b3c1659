package cmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/core/backup/job"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/recovery"
	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

func recoverCommand() *cli.Command {
	return &cli.Command{
		Name: "recover", Args: "SHARD", Summary: "Replace a room shard that has lost its quorum",
		About: `
The command shows what will be lost, and asks for confirmation. Then it replaces the shard,
while the other shards keep serving. By default, the source is the newest replica that still
runs, such as a learner. The rooms get a new shard number and new epochs. --timeout does not
limit the copy. Follow the runbook lost-zone.`,
		Examples: "barrage core recover 2 --dry-run\nbarrage core recover 2 --from backups/\nbarrage core recover 2 --empty",
		Action:   cli.Do(func() recoverOptions { return recoverOptions{Options: operator.Defaults()} }, recoverShard),
	}
}

type recoverOptions struct {
	From  []string `yaml:"from" value:"SOURCE,SOURCE" help:"use backups or the data directories of stopped nodes, as restore does"`
	Empty bool     `yaml:"empty" help:"give up all data of the shard"`

	SourceOptions `yaml:",inline"`

	DryRun bool `yaml:"dry_run" help:"only show what would be lost"`
	Yes    bool `yaml:"yes" help:"do not ask for confirmation"`

	operator.Options `yaml:",inline"`
}

func (o *recoverOptions) Validate() error {
	if o.Empty && len(o.From) > 0 {
		return errors.New("use either --from or --empty")
	}
	return o.Options.Validate()
}

// recoverShard is "barrage core recover".
func recoverShard(ctx context.Context, c *cli.Call, o *recoverOptions) error {
	shard, err := strconv.ParseUint(c.Args[0], 10, 32)
	if err != nil {
		return ops.Usagef("shard %.40q: use a number from barrage core status", c.Args[0])
	}

	conn, err := o.Connect(ctx, c.Err)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()

	req := &rpc.RecoveryRequest{Shard: uint32(shard), Source: rpc.FromReplica}
	if len(o.From) > 0 {
		return job.InScratch("", func(scratch string) error { return rpc.Explain(o.fromBackup(ctx, c, conn, req, scratch), o.Server) })
	}
	if o.Empty {
		req.Source = rpc.FromEmpty
	}
	return rpc.Explain(o.run(ctx, c, conn, req, nil), o.Server)
}

func (o *recoverOptions) fromBackup(ctx context.Context, c *cli.Call, conn *grpc.ClientConn, req *rpc.RecoveryRequest, scratch string) error {
	callCtx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	st, err := rpc.NewOperatorClient(conn).ClusterStatus(callCtx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	if err := control.CheckRecovery(st.GetState(), req.Shard); err != nil {
		return err
	}

	sources, err := o.newSources(c, scratch)
	if err != nil {
		return err
	}
	defer func() { _ = sources.Close() }() // only copies were written to
	for _, name := range o.From {
		c.Progressf("checking %s", location.Public(name))
		if err := sources.Add(ctx, name); err != nil {
			return err
		}
	}
	c.Progressf("")

	if err := checkCopy(ctx, c, conn, sources, o.Timeout); err != nil {
		return err
	}
	data, err := restore.ChooseShard(ctx, st.GetState(), req.Shard, sources.List)
	if err != nil {
		return err
	}
	for _, warning := range data.Warnings {
		fmt.Fprintln(c.Err, "Warning:", warning)
	}

	req.Source, req.Backup = rpc.FromBackup, data.Info
	return o.run(ctx, c, conn, req, func(send func(*rpc.RecoveryChunk) error) error { return recovery.Send(data, send) })
}

// checkCopy compares the sources with the history of the running cluster, unless its version is too old to tell.
func checkCopy(ctx context.Context, c *cli.Call, conn *grpc.ClientConn, sources *restore.Sources, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	history, err := job.ReadHistory(ctx, rpc.NewBackupsClient(conn))
	if history == nil {
		return err
	}

	warnings, err := sources.CheckCopy(history.Cluster, history.Trail)
	for _, warning := range warnings {
		fmt.Fprintln(c.Err, "Warning:", warning)
	}
	return err
}

// run shows the plan, asks for confirmation, and recovers the shard. sendBackup is nil unless the source is a backup.
func (o *recoverOptions) run(ctx context.Context, c *cli.Call, conn *grpc.ClientConn, req *rpc.RecoveryRequest, sendBackup func(func(*rpc.RecoveryChunk) error) error) error {
	callCtx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	client := rpc.NewRecoveryClient(conn)
	plan, err := rpc.DescribeRecovery(client.Plan(callCtx, req))
	if err != nil {
		return err
	}

	text := fmt.Sprintf("Shard %d of placement %s will be recovered on %s (source: %s, %s).\nWhat will be lost:\n  - %s\nIts rooms get new epochs, so clients get a gap.",
		plan.Shard, plan.Placement, plan.Node, plan.Source, human.Count(plan.Rooms, "room", "rooms"), strings.Join(plan.Lost, "\n  - "))
	if o.DryRun {
		return c.Printf(plan, "%s", text)
	}
	if _, err := io.WriteString(c.Err, text+"\n"); err != nil {
		return err
	}

	if !o.Yes {
		if err := c.Confirm(ctx, "Recover?"); err != nil {
			return fmt.Errorf("nothing was recovered, because %w", err)
		}
	}

	req.Node = plan.Node
	if plan, err = rpc.DescribeRecovery(rpc.Recover(ctx, client, req, sendBackup)); err != nil {
		return err
	}
	return c.Printf(plan, "shard %d has replaced shard %d, with %s as its only voter so far; barrage placement show %s says when it has the others",
		plan.NewShard, plan.Shard, plan.Node, plan.Placement)
}
