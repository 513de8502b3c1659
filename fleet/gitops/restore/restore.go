// Package restore brings back the core of a fleet or of a Helm release. It stops the nodes, runs
// "barrage core restore" on the volume of one, and starts them again. It deletes no data, and a run
// completes the work of one that was killed.
package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// A Restore is one run.
type Restore struct {
	Clusters []*Cluster
	Sources  Sources
	DryRun   bool
	Timeout  time.Duration               // for pods to start, to stop, or to serve
	Out      io.Writer                   // gets the steps, and what will be missing
	Confirm  func(question string) error // returns nil if the operator agrees

	nodes         []*node
	target        *node // gets the restored data
	journal       journal
	helpers       []*helper
	backups       *helper // on the volume of the scheduled backups, if that is used
	chosenBackups Files   // on that volume
}

// Run restores, and returns when the service works again.
func (r *Restore) Run(ctx context.Context) error {
	if err := r.survey(ctx); err != nil {
		return err
	}
	if r.journal.step == restored && r.DryRun {
		return errors.New("a restore has written its data, but has not finished; run the command without --dry-run")
	}

	err := r.run(ctx)
	if err != nil && r.journal.step != notBegun {
		return fmt.Errorf("%w\nThe restore is not finished, and core may be stopped. No data was deleted. Run the command again to go on", err)
	}
	return err
}

func (r *Restore) run(ctx context.Context) error {
	if err := r.removeOldHelpers(ctx); err != nil {
		return err
	}

	if r.journal.step != restored {
		err := r.replaceData(ctx)
		r.removeHelpers(ctx)
		// No data has changed in this step, so after a failure the nodes can just start again.
		if err != nil && r.journal.step == stopping && !r.DryRun && ctx.Err() == nil {
			return errors.Join(err, r.undo(ctx))
		}
		if err != nil || r.DryRun {
			return err
		}
	}

	if err := r.start(ctx); err != nil {
		return err
	}
	if err := r.awaitService(ctx); err != nil {
		return err
	}

	r.sayf("Each node's earlier data is in %s.", r.journal.asideDir())
	return r.journal.remove(ctx)
}

// survey finds the nodes, and what an earlier run has done. It changes nothing.
func (r *Restore) survey(ctx context.Context) error {
	for _, c := range r.Clusters {
		nodes, err := c.findNodes(ctx)
		if err != nil {
			return fmt.Errorf("cluster %s: %w", c.Name, err)
		}
		r.nodes = append(r.nodes, nodes...)
	}

	survivor := r.Sources.Survivor
	i := slices.IndexFunc(r.nodes, func(n *node) bool { return n.votes() && (survivor == "" || n.name == survivor) })
	switch {
	case i < 0 && survivor != "":
		return fmt.Errorf("--survivor %s: there is no such voter; use the name of its pod", survivor)
	case i < 0:
		return errors.New("the clusters have no voter to restore on; bring back a cluster that has one")
	}

	r.target = r.nodes[i]
	if r.target.address() == "" {
		return fmt.Errorf("the fleet file has no address of %s; use the fleet file that was rolled out last", r.target.name)
	}
	return r.readJournal(ctx)
}

func (r *Restore) replaceData(ctx context.Context) error {
	if err := r.prepare(ctx); err != nil {
		return err
	}
	if err := r.stopSurvivor(ctx); err != nil {
		return err
	}

	// A dry run checks the sources, and shows the operator what will be missing.
	err := r.withSources(ctx, func(stdin io.Reader, args []string) error {
		return r.target.helper.run(ctx, stdin, r.Out, append(args, "--dry-run", "--data="+volumeDir)...)
	})
	if err != nil {
		return r.explainSources(err)
	}
	r.warnIfHealthy()
	if r.DryRun {
		return nil
	}

	if err := r.Confirm("Stop all core nodes, set their data aside, and restore on " + r.target.name + "?"); err != nil {
		return err
	}
	if err := r.stop(ctx); err != nil {
		return err
	}
	if err := r.setAside(ctx); err != nil {
		return err
	}

	r.sayf("Restoring on %s.", r.target.name)
	err = r.withSources(ctx, func(stdin io.Reader, args []string) error {
		return r.target.helper.call(ctx, stdin, new(any), append(args, "--yes", "--data="+dataDir)...)
	})
	if err != nil {
		return err
	}
	return r.record(ctx, restored)
}

// prepare starts the helpers before anything is stopped. So a missing volume or right does no harm.
func (r *Restore) prepare(ctx context.Context) (err error) {
	r.sayf("Starting a pod on each volume.")
	if r.Sources.onVolume() {
		if r.backups, err = r.backupHelper(ctx); err != nil {
			return err
		}
	}
	for _, n := range r.nodes {
		if n.helper, err = r.nodeHelper(ctx, n); err != nil {
			return err
		}
	}

	if err := r.awaitHelpers(ctx); err != nil {
		return err
	}

	if r.backups != nil {
		if err := r.chooseBackups(ctx); err != nil {
			return err
		}
	}

	identityErr := r.target.helper.give(ctx, "identity", r.Sources.Identity)
	eraseErr := r.target.helper.give(ctx, "erase", r.Sources.Erase)
	return errors.Join(identityErr, eraseErr)
}

// stopSurvivor makes a survivor's data readable for the dry run.
func (r *Restore) stopSurvivor(ctx context.Context) error {
	if r.Sources.Survivor == "" {
		return nil
	}

	if r.journal.step == notBegun {
		r.warnIfHealthy()
		if err := r.Confirm("The data of " + r.target.name + " can only be read when core is stopped. Stop all core nodes?"); err != nil {
			return err
		}
	}

	if err := r.stop(ctx); err != nil {
		return err
	}
	if r.journal.step == changing {
		return r.setAside(ctx) // an earlier run may have set only a part of the data aside
	}
	return nil
}

func (r *Restore) setAside(ctx context.Context) error {
	if err := r.record(ctx, changing); err != nil {
		return err
	}

	r.sayf("Setting the data of all nodes aside.")
	for _, n := range r.nodes {
		if err := n.helper.call(ctx, nil, new(any), "core", "set-aside", "--data="+dataDir, "--name="+r.journal.id); err != nil {
			return err
		}
	}
	return nil
}

// undo starts the nodes on their unchanged data.
func (r *Restore) undo(ctx context.Context) error {
	if err := r.start(ctx); err != nil {
		return err
	}
	return r.journal.remove(ctx)
}

// warnIfHealthy warns if a node was ready when the restore began. That means that every shard had a quorum.
func (r *Restore) warnIfHealthy() {
	if !slices.ContainsFunc(r.nodes, func(n *node) bool { return ready(&n.pod) }) {
		return
	}

	r.sayf("\nWARNING: CORE IS WORKING. A restore takes ALL of its present messages, bans and settings out of service.")
	r.sayf("Go on only if it has started empty after a loss of all volumes, or if you want to go back in time.")
	for _, n := range r.nodes {
		r.sayf("  %s has had its volume since %s", n.name, n.claim.CreationTimestamp.UTC().Format(time.RFC3339))
	}
}

func (r *Restore) sayf(format string, args ...any) { fmt.Fprintf(r.Out, format+"\n", args...) }

const pollEvery = 500 * time.Millisecond

// await calls check until it returns nil. After the timeout, it returns the last error.
func (r *Restore) await(ctx context.Context, check func() error) error {
	timeout := time.After(r.Timeout)
	for {
		err := check()
		if err == nil || errors.Is(err, errEnded) {
			return err
		}

		select {
		case <-time.After(pollEvery):
		case <-timeout:
			return fmt.Errorf("after %s: %w", r.Timeout, err)
		case <-ctx.Done():
			return fmt.Errorf("interrupted: %w", err)
		}
	}
}
