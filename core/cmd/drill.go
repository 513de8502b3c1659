package cmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/backup/job"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

const (
	drillNode = "drill"
	// drillReady bounds the wait for the restored node's elections, once it has loaded its data.
	drillReady = time.Minute
)

type drillOptions struct {
	From []string `yaml:"from" machine:"backup.to" value:"SOURCE,SOURCE" help:"backups to restore; empty: this machine's backup.to"`

	SourceOptions `yaml:",inline"`

	Scratch  string        `yaml:"scratch" value:"DIR" help:"folder with space for the restored data; empty: TMPDIR"`
	Time     string        `yaml:"time" value:"TIME" help:"time at which the cluster resumes, as for barrage core restore"`
	Recovery time.Duration `yaml:"recovery" help:"fail if it takes longer until the node serves; 0: no limit"`
}

func (o *drillOptions) Validate() error {
	if len(o.From) == 0 {
		return errors.New("--from is required")
	}
	return nil
}

// DrillCommand returns the command "barrage drill restore".
func DrillCommand() *cli.Command {
	return &cli.Command{
		Name: "restore", Summary: "Rehearse a restore, and measure how long it takes",
		About: `
Restores into a scratch directory, compares every message and setting with the sources, starts
a node on the result, and removes it again. It needs no cluster and no certificate, and the
node connects to nothing.
` + aboutSources,
		Examples: "barrage drill restore --from backups/ --recovery 5m",
		Action:   cli.Do(nil, drillRestore),
	}
}

func drillRestore(ctx context.Context, c *cli.Call, o *drillOptions) error {
	return job.InScratch(o.Scratch, func(scratch string) error {
		ln, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		defer func() { _ = ln.Close() }()

		request := newRestore(c, o.From, filepath.Join(scratch, "data"))
		if err := o.apply(&request); err != nil {
			return err
		}
		request.Time = o.Time
		request.Node = drillNode
		request.Advertise = ln.Addr().String()

		// A drill displaces nobody. A probe of its own port would wait for a timeout, which would count as time to restore.
		request.Dial = dialNothing

		began := time.Now()
		r, err := request.Run(ctx)
		if err != nil {
			return err
		}
		restoreTime := time.Since(began)

		c.Progressf("starting a node")
		ready, err := serveOnce(ctx, r.Data, ln)
		if err != nil {
			return fmt.Errorf("start a node on the restored data: %w", err)
		}

		totalTime := ready.Sub(began)
		err = reportDrill(c, r, restoreTime, totalTime)
		if err == nil && o.Recovery > 0 && totalTime > o.Recovery {
			err = fmt.Errorf("the restore took longer than --recovery %s", o.Recovery)
		}
		return err
	})
}

// reportDrill prints the result of a drill. totalTime includes both restoreTime and the start of the node.
func reportDrill(c *cli.Call, r *job.Restored, restoreTime, totalTime time.Duration) error {
	var rooms, messages uint64
	for _, s := range r.Plan.Shards {
		rooms += s.Rooms
		messages += s.Messages
	}

	// The restore compares its result with the sources before it removes anything, so the removals are listed separately.
	removals := describeRemovals(r)
	if expired := r.Plan.Expired; expired.Messages+expired.Sanctions > 0 {
		removals += fmt.Sprintf("let %s and %s expire\n", human.Count(expired.Messages, "message", "messages"), human.Count(expired.Sanctions, "sanction", "sanctions"))
	}
	outcome := "are the same as in the sources\n"
	if removals != "" {
		outcome = "were the same as in the sources, before these steps:\n" + removals
	}

	result := map[string]any{
		"rooms": rooms, "messages": messages, "retractions_repeated": r.Repeated, "room_deletions_repeated": r.Deleted,
		"restore_seconds": restoreTime.Seconds(), "seconds": totalTime.Seconds(), "plan": r.Plan,
	}
	return c.Printf(result, "%s, %s and all settings %sa node served the result after %s: %s to restore, %s to start",
		human.Count(rooms, "room", "rooms"), human.Count(messages, "message", "messages"), outcome, seconds(totalTime), seconds(restoreTime), seconds(totalTime-restoreTime))
}

func dialNothing(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported }

// serveOnce starts a node that no other process can talk to, and stops it again. It returns the time at which the node
// became ready.
func serveOnce(ctx context.Context, dir string, ln net.Listener) (ready time.Time, _ error) {
	ca, err := pki.NewCA(drillNode, time.Now())
	if err != nil {
		return ready, err
	}
	certificate, err := ca.Issue(pki.Core, drillNode, nil, 24*time.Hour)
	if err != nil {
		return ready, err
	}

	opts := core.Options{Listener: ln, Dial: dialNothing}
	if opts.Credentials, err = certificate.Credentials(); err != nil {
		return ready, err
	}

	cfg := core.Default()
	cfg.Node, cfg.Data = drillNode, dir
	node, err := core.Start(ctx, cfg, opts)
	if err != nil {
		return ready, err
	}

	ctx, cancel := context.WithTimeout(ctx, drillReady)
	defer cancel()
	err = node.WaitReady(ctx)
	ready = time.Now()
	return ready, errors.Join(err, node.Kill())
}
