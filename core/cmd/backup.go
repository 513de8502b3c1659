package cmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// cleanUpFor is how long a backup that has failed may take to remove its file. Its target may hang.
const cleanUpFor = time.Second

type backupOptions struct {
	operator.Options `yaml:",inline"`

	Out       string   `yaml:"out" value:"TARGET" help:"a file, a folder that ends in /, s3://BUCKET/PREFIX/, a signed URL for PUT, or - for standard output"`
	OutFrom   string   `yaml:"out_from" value:"FILE" help:"read the target from this file, so that a signed URL stays secret"`
	Only      string   `yaml:"only" value:"settings" help:"leave out the messages"`
	EncryptTo []string `yaml:"encrypt_to" value:"KEY,KEY" help:"encrypt with age to these public keys"`
	Keep      int      `yaml:"keep" help:"in a folder or a bucket, keep only this many backups of the same content; 0: all"`

	SharedTarget bool `yaml:"shared_target" help:"full backups go to this target too: fail if --only settings would replace one"`
}

func defaultBackupOptions() backupOptions {
	o := backupOptions{Options: operator.Defaults()}
	o.Timeout = 2 * time.Minute
	return o
}

func (o *backupOptions) Validate() error {
	switch {
	case (o.Out == "") == (o.OutFrom == ""):
		return errors.New("name the target with either --out or --out-from")
	case o.Only != "" && o.Only != string(backup.Settings):
		return fmt.Errorf("--only %q: use settings, or leave the flag out for everything", o.Only)
	}
	return o.Options.Validate()
}

func (o *backupOptions) target(c *cli.Call) (t location.Target, err error) {
	t = location.Target{Name: o.Out, Stdout: c.Out, Keep: o.Keep}
	t.Warn = func(text string) { c.Warnf("%s", text) }
	if t.Recipients, err = location.ParseRecipients(o.EncryptTo); err != nil {
		return t, fmt.Errorf("--encrypt-to: %w", err)
	}
	if c.Given("encrypt-to") && len(t.Recipients) == 0 {
		return t, errors.New("--encrypt-to is empty: give a public key, or leave the flag out for a backup that is not encrypted")
	}
	if o.OutFrom != "" {
		text, err := readText(o.OutFrom)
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
		c.Out = c.Err
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed pipe is then an error with a message
	}
	var errs []error
	for server := range strings.SplitSeq(o.Server, ",") {
		t := &taking{call: c, options: *o, target: target}
		t.options.Server = strings.TrimSpace(server)
		if err = t.run(ctx); err == nil {
			if len(errs) > 0 {
				c.Warnf("another node was used: %v", errors.Join(errs...))
			}
			return errors.Join(t.report(), t.pruneErr)
		}
		errs = append(errs, err)
		if t.begun.Load() || ctx.Err() != nil {
			break
		}
	}
	return explainFull(errors.Join(errs...))
}

// taking is one attempt to take a backup from one node.
type taking struct {
	call    *cli.Call
	options backupOptions
	target  location.Target

	begun  atomic.Bool // whether the target may have got something
	inRecv atomic.Bool // whether the node is being waited for, and not the target

	stream   rpc.Backups_TakeClient
	unread   []byte
	copyTo   io.Writer // gets what is received
	received int64

	source   *restore.Source
	took     time.Duration
	pruneErr error // the backup counts in spite of it
}

// run gives up when nothing has moved for the timeout. Writes to files and pipes cannot be interrupted, so it may leave
// one behind.
func (t *taking) run(ctx context.Context) error {
	began, o := time.Now(), t.options
	conn, err := o.Dial(t.call.Err)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stall := time.NewTimer(o.Timeout)
	defer stall.Stop()
	t.target.Progress = func() { stall.Reset(o.Timeout) }
	core, done := rpc.NewBackupsClient(conn), make(chan error, 1)
	go func() { done <- t.store(ctx, core) }()
	select {
	case err = <-done:
		t.took = time.Since(began)
		if err == nil {
			t.confirm(ctx, core)
		}
		return rpc.Explain(err, o.Server)
	case <-ctx.Done():
		err = errors.New("interrupted")
	case <-stall.C:
		err = fmt.Errorf("the target %s has accepted nothing for %s: check it, or wait longer with --timeout", location.Public(t.target.Name), o.Timeout)
		if t.inRecv.Load() || !t.begun.Load() {
			err = fmt.Errorf("core node %s has sent nothing for %s: choose another one with --server", o.Server, o.Timeout)
		}
	}
	cancel()
	select {
	case <-done: // it only says that it was cancelled
	case <-time.After(cleanUpFor):
	}
	return err
}

func (t *taking) store(ctx context.Context, core rpc.BackupsClient) (err error) {
	if t.stream, err = core.Take(ctx, &rpc.BackupRequest{SettingsOnly: t.options.Only != ""}); err != nil {
		return err
	}
	var head bytes.Buffer // the header decides the file's name
	t.copyTo = &head
	r, err := backup.NewReader(t)
	if err != nil {
		return err
	}
	t.begun.Store(true)
	name, err := t.target.Store(ctx, r.Header, func(w io.Writer) (err error) {
		if _, err = head.WriteTo(w); err == nil {
			t.copyTo = w
			t.source, err = restore.Check(ctx, r)
		}
		return err
	})
	if errors.Is(err, location.ErrNotPruned) {
		t.pruneErr = err
		err = nil
	}
	if err == nil {
		t.source.Name = name
	}
	return err
}

// Read reads the node's stream, and copies it.
func (t *taking) Read(p []byte) (int, error) {
	for len(t.unread) == 0 {
		t.inRecv.Store(true)
		chunk, err := t.stream.Recv()
		t.inRecv.Store(false)
		t.target.Progress()
		if err != nil {
			return 0, err
		}
		if _, err := t.copyTo.Write(chunk.GetData()); err != nil {
			return 0, err
		}
		before := t.received >> 20
		t.unread, t.received = chunk.GetData(), t.received+int64(len(chunk.GetData()))
		if t.received>>20 != before {
			t.call.Progressf("received %s", human.Size(t.received))
		}
	}
	n := copy(p, t.unread)
	t.unread = t.unread[n:]
	return n, nil
}

func (t *taking) confirm(ctx context.Context, core rpc.BackupsClient) {
	ctx, cancel := context.WithTimeout(ctx, t.options.Timeout)
	defer cancel()
	if err := refused(core.Confirm(ctx, &rpc.BackupStored{SettingsOnly: t.options.Only != "", Bytes: uint64(t.received)})); err != nil {
		t.call.Warnf("the backup is good, but the cluster has not recorded it, so the alert does not know of it: %v", rpc.Explain(err, t.options.Server))
	}
}

func (t *taking) report() error {
	result := struct {
		*restore.Source
		Bytes   int64   `json:"bytes"`
		Seconds float64 `json:"seconds"`
	}{t.source, t.received, t.took.Seconds()}
	return t.call.Printf(result, "saved and checked %s: %s from node %s in %s\n%s", t.source.Name, human.Size(t.received), t.source.Node, seconds(t.took), describeContents(t.source))
}

// explainFull adds the remedy to the error of a full disk.
func explainFull(err error) error {
	// The store reports some errors only as text.
	if strings.Contains(fmt.Sprint(err), syscall.ENOSPC.Error()) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w; the disk is full: free some space, or choose another place. No earlier data or backup has changed", err)
	}
	return err
}
