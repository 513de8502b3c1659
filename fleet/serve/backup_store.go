package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/backup/job"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

const (
	// lastBackupFile contains the target of the last backup, and its modification time is that of the backup. By it, a
	// machine recognises its own backup in a location that it shares.
	lastBackupFile = "last-backup"
	// backupProblemFile contains what went wrong after the last backup was stored, if anything did. With it, status still
	// reports that after a restart.
	backupProblemFile = "last-backup-problem"
)

// take takes one backup. It can return an error although the backup is stored, if a later step has failed.
func (b backupSchedule) take(ctx context.Context, others peers, log *slog.Logger) (stored bool, _ error) {
	c := b.cfg.Backup
	if _, ok := b.last(); !ok {
		c.Keep = 0 // delete nothing: the operator may have restored the wrong backup, or started empty by mistake
	}
	if err := others.checkPrune(b.peers.own); err != nil && c.Keep > 0 {
		log.Warn("old backups are kept until the machines agree", "reason", err)
		c.Keep = 0
	}

	var warnings strings.Builder
	result, err := c.store(ctx, b.operator(), b.cfg.Outbound, others.mixesOnPurpose(b.peers.own), &warnings)
	if err != nil {
		return false, fmt.Errorf("the backup to %s failed: %w", c.To, err)
	}

	// Return warnings as an error, so that they appear among the cluster's problems. Nobody may be reading the log.
	err = result.PruneErr
	if warnings.Len() > 0 {
		err = errors.Join(err, fmt.Errorf("the backup to %s is complete, but needs attention: %s", c.To, strings.TrimSpace(warnings.String())))
	}
	log.Info("stored a backup", "to", c.To)
	if result.Fork != nil { // core lists it among the problems, until any backup finds it resolved
		log.Warn("the backup location is shared with a clone", "error", result.Fork)
	}

	return true, errors.Join(err, inSection("the backup is complete, but its time could not be saved", b.saveResult(result.Time, err)))
}

// store takes one backup from a core node. unencrypted is as in location.Target.
func (c BackupConfig) store(ctx context.Context, node operator.Options, egress outbound.Config, unencrypted bool, warnings io.Writer) (*job.Stored, error) {
	recipients, err := location.ParseRecipients(c.EncryptTo)
	if err != nil {
		return nil, err
	}
	network, err := egress.Load()
	if err != nil {
		return nil, err
	}

	target := location.Target{Name: c.target(), Keep: c.Keep, Recipients: recipients, Unencrypted: unencrypted, Network: network}
	if err := target.Check(); err != nil {
		return nil, err
	}

	node.Timeout = job.DefaultTimeout
	request := job.Backup{Core: node, Target: target, Reporter: jobReporter{"barrage core backup", warnings}, Log: warnings}
	return request.Take(ctx)
}

// A jobReporter writes the warnings of a backup or a restore. A server shows no progress.
type jobReporter struct {
	name string
	out  io.Writer
}

func (r jobReporter) Warnf(format string, args ...any) {
	fmt.Fprintf(r.out, "%s: warning: %s\n", r.name, fmt.Sprintf(format, args...))
}

func (jobReporter) Progressf(string, ...any) {}

// last returns the time of the last backup, if there was one to this target since the cluster was created or restored.
func (b backupSchedule) last() (at time.Time, ok bool) {
	path := b.m.path(lastBackupFile)
	target, _ := os.ReadFile(path) // without it, there was none
	info, err := os.Stat(path)
	if err != nil || string(target) != b.cfg.Backup.To {
		return time.Time{}, false
	}
	return info.ModTime(), true
}

// saveResult records that a backup was stored. problem may be nil.
func (b backupSchedule) saveResult(at time.Time, problem error) error {
	var err error
	if problem == nil {
		err = os.RemoveAll(b.m.path(backupProblemFile))
	} else {
		err = durable.Write(b.m.path(backupProblemFile), 0o600, []byte(problem.Error()))
	}

	path := b.m.path(lastBackupFile)
	return errors.Join(err, durable.Write(path, 0o600, []byte(b.cfg.Backup.To)), os.Chtimes(path, at, at))
}

// savedProblem returns the problem of the last backup to this target, or nil.
func (b backupSchedule) savedProblem() error {
	if _, ok := b.last(); !ok {
		return nil
	}

	text, err := os.ReadFile(b.m.path(backupProblemFile))
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("read the result of the last backup: %w", err)
	}
	return errors.New(string(text))
}
