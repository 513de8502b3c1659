package cmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/job"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

type backupOptions struct {
	operator.Options `yaml:",inline"`

	Out       string   `yaml:"out" machine:"backup.to" unless:"out-from" value:"TARGET" help:"a file, a folder that ends in /, s3://BUCKET/PREFIX/, a signed URL for PUT, or - for standard output; empty: this machine's backup.to"`
	OutFrom   string   `yaml:"out_from" value:"FILE" help:"read the target from this file, so that a signed URL stays secret"`
	Only      string   `yaml:"only" value:"settings" help:"leave out the messages"`
	EncryptTo []string `yaml:"encrypt_to" machine:"backup.encrypt_to" unless:"unencrypted" value:"KEY,KEY" help:"encrypt with age to these public keys; empty: this machine's backup.encrypt_to"`
	Keep      int      `yaml:"keep" help:"in a folder or a bucket, keep only this many backups of the same content; 0: all"`

	Unencrypted  bool `yaml:"unencrypted" help:"do not encrypt, although this machine has backup.encrypt_to, or the previous backup is encrypted"`
	SharedTarget bool `yaml:"shared_target" help:"full backups go to this target too: fail if --only settings would replace one"`

	Outbound outbound.Flags `yaml:"outbound"`
}

func defaultBackupOptions() backupOptions {
	o := backupOptions{Options: operator.Defaults()}
	o.Timeout = job.DefaultTimeout
	return o
}

func (o *backupOptions) Validate() error {
	switch {
	case o.Out == "" && o.OutFrom == "", o.Out != "" && o.OutFrom != "":
		return errors.New("name the target with either --out or --out-from")
	case o.Unencrypted && len(o.EncryptTo) > 0:
		return errors.New("use either --encrypt-to or --unencrypted")
	case o.Only != "" && o.Only != string(backup.Settings):
		return fmt.Errorf("--only %q: use settings, or leave the flag out for everything", o.Only)
	}
	return o.Options.Validate()
}

func (o *backupOptions) target(c *cli.Call) (t location.Target, err error) {
	t = location.Target{Name: o.Out, Stdout: c.Out, Keep: o.Keep, Unencrypted: o.Unencrypted}
	if t.Recipients, err = location.ParseRecipients(o.EncryptTo); err != nil {
		return t, fmt.Errorf("--encrypt-to: %w", err)
	}
	if c.Given("encrypt-to") && len(t.Recipients) == 0 {
		return t, errors.New("--encrypt-to is empty: give a public key, or use --unencrypted")
	}

	if t.Network, err = o.Outbound.Load(); err != nil {
		return t, err
	}

	if o.OutFrom != "" {
		text, err := job.ReadText(o.OutFrom)
		t.Name = strings.TrimSpace(text)
		if err != nil || t.Name == "" || strings.Contains(t.Name, "\n") {
			return t, errors.Join(err, fmt.Errorf("--out-from: %s must have one line, with the target", o.OutFrom))
		}
	}

	if t.Name == "/dev/stdout" {
		t.Name = location.Pipe
	}
	if t.Name == location.Pipe && isTerminal(c.Out) {
		return t, errors.New("a backup is not written to a terminal: add a pipe, or name a file")
	}
	if err := t.Check(); err != nil {
		return t, err
	}

	if o.Only != "" && t.Overwrites() {
		if o.SharedTarget {
			return t, fmt.Errorf("%s is one object, so a backup of the settings would replace the full backup: use a bucket (backup.bucket), "+
				"or schedule only full backups (backup.settingsEvery: 0s in the chart, backup.settings_every: 0s in a fleet)", location.Public(t.Name))
		}
		c.Warnf("this backup has no messages, and replaces whatever is at %s: send full backups to another URL", location.Public(t.Name))
	}
	return t, nil
}

// takeBackup is "barrage core backup".
func takeBackup(ctx context.Context, c *cli.Call, o *backupOptions) error {
	target, err := o.target(c)
	if err != nil {
		return ops.Usagef("%v", err)
	}
	if target.Name == location.Pipe {
		// The backup itself goes to standard output, so the report must go to standard error.
		c.Out = c.Err
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed pipe is then an error with a message
	}

	request := job.Backup{Core: o.Options, Target: target, SettingsOnly: o.Only != "", Reporter: c, Log: c.Err}
	stored, err := request.Take(ctx)
	if err != nil {
		return err
	}
	return errors.Join(reportBackup(c, stored), stored.PruneErr, stored.Fork)
}

func reportBackup(c *cli.Call, stored *job.Stored) error {
	result := struct {
		*restore.Source
		Bytes   int64   `json:"bytes"`
		Seconds float64 `json:"seconds"`
	}{stored.Source, stored.Bytes, stored.Took.Seconds()}
	return c.Printf(result, "saved and checked %s: %s from node %s in %s\n%s",
		stored.Source.Name, human.Size(stored.Bytes), stored.Source.Node, seconds(stored.Took), describeContents(stored.Source))
}
