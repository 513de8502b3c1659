package serve

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/protocol/ops/preflight"
)

// BackupConfig schedules backups.
type BackupConfig struct {
	To        string        `yaml:"to" value:"TARGET" help:"folder or s3://BUCKET/PREFIX/ for backups; empty: none are taken"`
	Every     time.Duration `yaml:"every" help:"time between two backups"`
	Keep      int           `yaml:"keep" help:"number of backups to keep in a folder or a bucket; 0: all"`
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

// checkFolder returns an error if backups go to a folder that this user cannot write to.
func (c BackupConfig) checkFolder() error {
	if location.IsBucket(c.To) {
		return nil
	}
	return preflight.WritableDir(c.To)
}

func (c BackupConfig) target() string { return strings.TrimSuffix(c.To, "/") + "/" }
