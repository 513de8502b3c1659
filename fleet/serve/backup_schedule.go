package serve

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/backup/job"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// backupRetry is the wait after a first failure. It doubles with each further one, up to backup.every.
	backupRetry = time.Minute
	// replanAfter is the wait of a machine that cannot tell whether a backup is due.
	replanAfter = time.Second
)

// A backupSchedule takes the backups of a core machine. The machines do not elect one of them. Each looks into its location
// instead, so a shared one gets one backup in each interval, and so does each machine's own folder.
type backupSchedule struct {
	parts
	node  *core.Core
	core  rpc.BackupsClient
	peers *peerWatch
}

// A backupPlan says when a machine takes the next backup.
type backupPlan struct {
	untilDue time.Duration
	// turn is how long the machine leaves a backup that is due to the others. It is 0 if the next one is its own task.
	turn time.Duration
	// isCovered says that the newest backup is recent, and that somebody else has taken it.
	isCovered bool
}

// run takes backups until ctx ends.
func (b backupSchedule) run(ctx context.Context, problem *lastError, log *slog.Logger) {
	problem.set(b.savedProblem(), log)

	var planning lastError // only for the log, because status has the cause, such as a lost quorum
	folderFailed := false  // since this machine last stored a backup
	plan := func() backupPlan {
		next, err := b.plan(ctx)
		if ctx.Err() == nil {
			planning.set(inSection("cannot tell whether a backup is due", err), log)
		}
		if err != nil {
			return backupPlan{untilDue: replanAfter}
		}

		// An unusable folder makes a backup due until one succeeds. So status shows the failure now, and ends it after the repair.
		folderFailed = folderFailed || b.cfg.Backup.checkFolder() != nil
		if folderFailed {
			return backupPlan{}
		}

		if next.isCovered {
			problem.set(nil, log) // whoever has taken the newest backup reports on it
		}
		return next
	}
	repeatBackups(ctx, b.cfg.Backup.Every, plan, func() bool {
		others := b.awaitAgreement(ctx, problem, log)
		stored, err := b.take(ctx, others, log)
		if ctx.Err() == nil {
			problem.set(err, log)
		}
		if stored {
			folderFailed = false
		}
		return stored
	})
}

// repeatBackups calls take whenever a backup is due. It retries failures with exponential backoff, because each attempt may read and
// send all data. It plans again after every wait, because another machine may have taken the backup meanwhile.
func repeatBackups(ctx context.Context, interval time.Duration, plan func() backupPlan, take func() (stored bool)) {
	retry := backupRetry
	hadTurn := false

	for ctx.Err() == nil {
		next := plan()
		switch {
		case next.untilDue > 0:
			sleep(ctx, next.untilDue)
		case next.turn > 0 && !hadTurn:
			hadTurn = true
			sleep(ctx, next.turn)
			continue
		case take():
			sleep(ctx, interval)
		default:
			retry = min(retry, interval)
			sleep(ctx, retry)
			retry *= 2
			continue
		}

		retry = backupRetry
		hadTurn = false
	}
}

// plan looks at the newest backup in the location.
func (b backupSchedule) plan(ctx context.Context) (backupPlan, error) {
	// This fails unless the node has caught up with a quorum. A machine that is cut off can take no backup, and must not conclude
	// that its turn has come.
	if _, err := job.ReadHistory(ctx, b.core); err != nil {
		return backupPlan{}, err
	}

	own, hasStored := b.last()
	newest, err := b.newest(ctx)

	// Credentials may allow only writing. Then the machine proves once that they work, and afterwards does without the list.
	if err != nil && hasStored {
		if newest, err = b.newestWithoutList(ctx, own); err != nil {
			return backupPlan{}, err
		}
	}
	if newest.IsZero() {
		return backupPlan{}, nil
	}

	every := b.cfg.Backup.Every
	next := backupPlan{untilDue: min(every-time.Since(newest), every)}
	if own.Before(newest) {
		state, _ := b.node.State()
		next.turn = turnOf(b.m.Name, state, every)
		next.isCovered = next.untilDue > 0
	}
	return next, nil
}

// newestWithoutList returns the time from which this machine counts the interval, if it cannot list the location.
//
// The cluster records when a backup was stored, but not where. So the first machine goes only by its own backups, and one by hand to
// another place does not postpone the next one. The others go by the record, and so step in if that machine fails.
func (b backupSchedule) newestWithoutList(ctx context.Context, own time.Time) (time.Time, error) {
	others, err := b.peers.refresh(ctx)
	if err != nil || others.isFirstAtLocation(b.m.Name, b.peers.own) {
		return own, err
	}

	if recorded := b.node.SurveyBackups(ctx).Last; recorded.After(own) {
		return recorded, nil
	}
	return own, nil
}

func (b backupSchedule) newest(ctx context.Context) (time.Time, error) {
	network, err := b.cfg.Outbound.Load()
	if err != nil {
		return time.Time{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	return job.Newest(ctx, b.core, location.Target{Name: b.cfg.Backup.target(), Network: network})
}

// turnOf spreads the core machines that serve over half an interval, so that each sees the backup of the one before it.
func turnOf(name string, state *rpc.ControlState, interval time.Duration) time.Duration {
	names := []string{name}
	for _, m := range machinesOf(state) {
		if m.Role == pki.Core && m.Serving && m.Name != name {
			names = append(names, m.Name)
		}
	}
	if len(names) == 1 {
		return 0
	}

	slices.Sort(names)
	position := slices.Index(names, name) + 1
	return interval / 2 / time.Duration(len(names)) * time.Duration(position)
}

// awaitAgreement returns the other machines as soon as this one may store a backup, or when ctx ends.
func (b backupSchedule) awaitAgreement(ctx context.Context, problem *lastError, log *slog.Logger) peers {
	for began := time.Now(); ; {
		others, err := b.peers.refresh(ctx)
		if err == nil {
			err = others.checkStore(b.peers.own)
		}
		if err == nil {
			return others
		}

		wait := refreshPeersEvery
		if errors.Is(err, errPeerNotHeard) && time.Since(began) < time.Minute {
			wait = time.Second
		} else if ctx.Err() == nil {
			problem.set(err, log)
		}
		if !sleep(ctx, wait) {
			return nil
		}
	}
}
