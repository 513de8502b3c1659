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
	// lastBackupFile contains the target of the last backup, and its modification time is that of the backup. With it, a
	// restart neither delays the next backup nor takes an extra one, which would cause an older one to be deleted.
	lastBackupFile = "last-backup"
	// backupProblemFile contains what went wrong after the last backup was stored, if anything did. With it, status still
	// reports that after a restart.
	backupProblemFile = "last-backup-problem"
	// backupRetry is the wait after a first failure. It doubles with each further one, up to backup.every.
	backupRetry = time.Minute
)

// BackupConfig schedules backups.
type BackupConfig struct {
	To        string        `yaml:"to" value:"TARGET" help:"folder or s3://BUCKET/PREFIX/ for backups; empty: none are taken"`
	Every     time.Duration `yaml:"every" help:"time between two backups"`
	Keep      int           `yaml:"keep" help:"number of backups to keep; 0: all"`
	EncryptTo []string      `yaml:"encrypt_to" value:"KEY,KEY" help:"encrypt backups with age to these public keys"`
	Disabled  bool          `yaml:"disabled" help:"backups were ended on purpose, so status does not report that no machine takes them any more"`
}

// Validate refuses a schedule that cannot work.
func (c BackupConfig) Validate() error {
	_, err := location.ParseRecipients(c.EncryptTo)
	switch {
	case err != nil:
		return fmt.Errorf("encrypt_to: %w", err)
	case c.Disabled && c.To != "":
		return errors.New("disabled, to: use only one of them")
	case c.Every < time.Second:
		return errors.New("every: use at least 1s")
	case c.To == "" && (len(c.EncryptTo) > 0 || c.Every != Default().Backup.Every || c.Keep != Default().Backup.Keep):
		return errors.New("no backups are taken without backup.to; set a folder or a bucket")
	case location.IsBucket(c.To):
		return location.CheckBucket(c.target())
	case strings.Contains(c.To, ":") || c.To == location.Pipe:
		return errors.New("to: use a folder, or s3://BUCKET/PREFIX/")
	}
	return nil
}

func (c BackupConfig) target() string { return strings.TrimSuffix(c.To, "/") + "/" }

// store takes one backup from a core node.
func (c BackupConfig) store(ctx context.Context, node operator.Options, egress outbound.Config, warnings io.Writer) (*job.Stored, error) {
	recipients, err := location.ParseRecipients(c.EncryptTo)
	if err != nil {
		return nil, err
	}
	network, err := egress.Load()
	if err != nil {
		return nil, err
	}

	target := location.Target{Name: c.target(), Keep: c.Keep, Recipients: recipients, Network: network}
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

// A backupSchedule takes the backups of a core machine.
type backupSchedule struct{ parts }

// run takes backups until ctx ends.
func (b backupSchedule) run(ctx context.Context, problem *lastError, log *slog.Logger) {
	problem.set(b.savedProblem(), log)

	repeatBackups(ctx, b.untilNext(), b.cfg.Backup.Every, func() bool {
		stored, err := b.take(ctx, log)
		if ctx.Err() == nil {
			problem.set(err, log)
		}
		return stored
	})
}

// repeatBackups calls take after wait, and then at an interval. It retries failures sooner, with exponential backoff,
// because each attempt may read and send all data.
func repeatBackups(ctx context.Context, wait, interval time.Duration, take func() (stored bool)) {
	retry := backupRetry
	for {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}

		if take() {
			wait = interval
			retry = backupRetry
		} else {
			wait = min(retry, interval)
			retry = 2 * wait
		}
	}
}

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

func (b backupSchedule) untilNext() time.Duration {
	at, ok := b.last()
	if !ok {
		return 0
	}
	every := b.cfg.Backup.Every
	return min(every-time.Since(at), every)
}

// take takes one backup. It can return an error although the backup is stored, if a later step has failed.
func (b backupSchedule) take(ctx context.Context, log *slog.Logger) (stored bool, _ error) {
	c := b.cfg.Backup
	if _, ok := b.last(); !ok {
		c.Keep = 0 // delete nothing: the operator may have restored the wrong backup, or started empty by mistake
	}

	var warnings strings.Builder
	result, err := c.store(ctx, b.operator(), b.cfg.Outbound, &warnings)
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

	return true, errors.Join(err, inSection("the backup is complete, but its time could not be saved", b.saveResult(err)))
}

// saveResult records that a backup was stored now. problem may be nil.
func (b backupSchedule) saveResult(problem error) error {
	var err error
	if problem == nil {
		err = os.RemoveAll(b.m.path(backupProblemFile))
	} else {
		err = durable.Write(b.m.path(backupProblemFile), 0o600, []byte(problem.Error()))
	}
	return errors.Join(err, durable.Write(b.m.path(lastBackupFile), 0o600, []byte(b.cfg.Backup.To)))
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
