package cmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// A historyRow is one rollout in the output.
type historyRow struct {
	ID       string      `json:"id"`
	Version  string      `json:"version"`
	Outcome  string      `json:"outcome"`         // see controller.Outcome
	Cause    string      `json:"cause,omitempty"` // see controller.Cause
	Waves    []time.Time `json:"waves"`           // when each wave began
	Of       int         `json:"of"`              // the number of planned waves
	Ended    *time.Time  `json:"ended,omitempty"`
	Commit   string      `json:"commit"` // newest commit of the rollout
	Evidence []string    `json:"evidence,omitempty"`
}

func history(ctx context.Context, c *cli.Call, o *remote) error {
	f, err := o.readOrRunning(ctx, c)
	if err != nil {
		return err
	}

	return o.withRepo(ctx, f, func(repo *rollout.Repo) error {
		records, err := repo.Rollouts()
		if err != nil {
			return err
		}
		rows := historyRows(records)
		return c.Print(rows, func(w io.Writer) error { return timeline(w, rows, repo.Paused()) })
	})
}

func historyRows(records []*rollout.Record) []historyRow {
	list := make([]historyRow, 0, len(records))
	for i, record := range records {
		entry := historyRow{ID: record.ID, Version: record.Title, Outcome: controller.Outcome(record), Waves: record.WaveTimes(), Of: record.Waves, Commit: record.Newest}
		entry.Cause = controller.Cause(record)

		// Records are sorted newest first. If an older one is still rolling back, a later rollout has replaced it.
		if i > 0 && entry.Outcome == controller.RollingBack {
			entry.Outcome = controller.Superseded
		}
		if !record.UnderWay() {
			entry.Ended = &record.Updated
		}
		if record.Evidence != "" {
			entry.Evidence = strings.Split(record.Evidence, "\n")
		}
		list = append(list, entry)
	}
	return list
}

func timeline(stdout io.Writer, list []historyRow, pauseReason string) error {
	w := tabwriter.NewWriter(stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "BEGAN\tVERSION\tWAVES\tOUTCOME\tCAUSE\tTOOK\tEVIDENCE")

	for _, entry := range list {
		took, evidence := "-", "-"
		if entry.Ended != nil {
			took = human.Duration(entry.Ended.Sub(entry.Waves[0]))
		}
		if len(entry.Evidence) > 0 {
			evidence = entry.Evidence[0]
		}
		if len(entry.Evidence) > 1 {
			evidence += fmt.Sprintf(" (and %d more lines: git show %s)", len(entry.Evidence)-1, entry.Commit[:12])
		}
		fmt.Fprintf(w, "%s\t%s\t%d/%d\t%s\t%s\t%s\t%s\n",
			human.Time(entry.Waves[0]), entry.Version, len(entry.Waves), entry.Of, entry.Outcome, cmp.Or(entry.Cause, "-"), took, evidence)
	}

	err := w.Flush()
	if err == nil && pauseReason != "" {
		_, err = fmt.Fprintf(stdout, "\npaused: %s\n", pauseReason)
	}
	return err
}

// readWithReason returns the fleet file, and the reason in the arguments after it.
func (o remote) readWithReason(ctx context.Context, c *cli.Call) (f *spec.Fleet, reason string, err error) {
	reason = strings.TrimSpace(strings.Join(c.Args[1:], " "))
	if reason == "" {
		return nil, "", ops.Usagef("REASON is empty; say why, for the commit message")
	}
	f, err = o.readOrRunning(ctx, c)
	return f, reason, err
}

func pause(ctx context.Context, c *cli.Call, o *remote) error {
	f, why, err := o.readWithReason(ctx, c)
	if err != nil {
		return err
	}
	return o.withRepo(ctx, f, func(repo *rollout.Repo) error {
		commit, err := repo.Pause(ctx, why)
		return printResult(c, commit, err, "rollouts are already paused for this reason", "rollouts are paused by %s; nothing is moved or rolled back until: barrage fleet resume")
	})
}

func resume(ctx context.Context, c *cli.Call, o *remote) error {
	f, err := o.readOrRunning(ctx, c)
	if err != nil {
		return err
	}
	return o.withRepo(ctx, f, func(repo *rollout.Repo) error {
		commit, err := repo.Resume(ctx)
		return printResult(c, commit, err, "rollouts are not paused", "rollouts are resumed by %s")
	})
}

// printResult prints what a commit has done, or that there was nothing to do.
func printResult(c *cli.Call, commit string, err error, unchangedText, doneFormat string) error {
	switch {
	case errors.Is(err, rollout.ErrNothing):
		return c.Printf(map[string]any{"commit": nil}, "%s", unchangedText)
	case errors.Is(err, gitrepo.ErrRefused):
		return fmt.Errorf("%w\nIf the branch requires pull requests, add or remove the file fleet/paused with one", err)
	case err != nil:
		return err
	}
	return c.Printf(map[string]any{"commit": commit}, doneFormat, commit[:12])
}
