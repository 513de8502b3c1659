package cmd

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/barrage-im/barrage/fleet/rollout"
	"github.com/barrage-im/barrage/fleet/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// A watcher rolls out every new description in the repository.
type watcher struct {
	o       rolloutFlags
	repo    *rollout.Repo
	logf    func(format string, args ...any)
	metrics *metrics

	runner  *runner // of the current description
	settled string  // head at which there was nothing left to do
	lastErr string  // the last error, so that it is logged only once
}

// watch runs until ctx ends. It logs errors and retries.
func (o rolloutFlags) watch(ctx context.Context, repo *rollout.Repo, c *cli.Call) error {
	ops.StayUp() // SIGHUP needs no action: all files are read again anyway
	log := ops.DefaultLog()
	if c.JSON {
		log.Format = "json"
	}
	status, err := ops.Start(o.Ops, ops.NewLogger(c.Out, log))
	if err != nil {
		return err
	}
	defer func() { _ = status.Close() }() // a scrape may be running
	w := &watcher{o: o, repo: repo, logf: logf(c), metrics: &metrics{}}
	status.Registry().MustRegister(w.metrics)
	status.SetReady("rollout", nil)
	defer w.closeRunner()
	for ctx.Err() == nil {
		err := w.step(ctx)
		lastErr := ""
		if err != nil && ctx.Err() == nil {
			lastErr = err.Error()
		}
		if lastErr != "" && lastErr != w.lastErr {
			w.logf("%s", lastErr)
		}
		w.lastErr = lastErr
		select {
		case <-ctx.Done():
		case <-time.After(o.Every):
		}
	}
	return nil
}

func (w *watcher) closeRunner() {
	if w.runner != nil {
		w.runner.close()
	}
}

func (w *watcher) step(ctx context.Context) error {
	if err := w.repo.Fetch(ctx); err != nil {
		return err
	}
	if err := w.load(ctx); err != nil {
		return err
	}
	head, err := w.repo.Head(ctx)
	if err != nil {
		return err
	}
	if head != w.settled {
		var waits string
		waits, err = w.runner.step(ctx)
		if errors.Is(err, rollout.ErrReverted) || errors.Is(err, rollout.ErrLevel) || err == nil && waits == "" {
			w.settled = head // a commit by this step changes the head, so one more step follows
		}
	}
	rows := w.runner.rows(ctx)
	records, e := w.repo.Rollouts(ctx)
	w.metrics.show(rows, records, w.repo.Paused() != "")
	return errors.Join(err, e)
}

// load reads the description to roll out. While a rollout is under way, that is the
// rollout's own description, so that there are never two at once. Otherwise it is the
// repository's newest one.
func (w *watcher) load(ctx context.Context) error {
	records, err := w.repo.Rollouts(ctx)
	if err != nil {
		return err
	}
	at := "HEAD"
	if len(records) > 0 && records[0].UnderWay() && !records[0].Reshapes {
		at = records[0].Moved[0].Commit
	}
	text, err := w.repo.Show(ctx, at, rollout.Description)
	if err != nil {
		return err
	}
	if w.runner != nil && bytes.Equal(text, w.runner.text) {
		return nil
	}
	f, err := spec.Parse(rollout.Description, text)
	if err != nil {
		return err
	}
	w.closeRunner()
	w.runner, w.settled = &runner{o: w.o, repo: w.repo, f: f, text: text, logf: w.logf, pushed: true}, ""
	return nil
}
