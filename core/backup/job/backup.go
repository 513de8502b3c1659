package job

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/restore"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// DefaultTimeout is how long a node or a target may make no progress.
const DefaultTimeout = 2 * time.Minute

// cleanUpTimeout is how long a backup that has failed or was interrupted may take to remove its file, or to record it.
// Its target and its node may hang.
const cleanUpTimeout = time.Second

// maxNameConflicts is how often a backup is taken again because concurrent jobs have used its name. One of them
// succeeds in each round, so this many may begin together.
const maxNameConflicts = 10

// A Backup says which backup to take, and where to store it.
type Backup struct {
	// Core may name several nodes, with commas. Its timeout applies to a stall, not to the whole backup.
	Core         operator.Options
	Target       location.Target // the caller has checked it
	SettingsOnly bool

	Reporter Reporter
	Log      io.Writer // gets warnings about the certificate
}

// Stored describes a backup that was stored and checked.
type Stored struct {
	Source *restore.Source
	Time   time.Time // as in the backup's name
	Bytes  int64
	Took   time.Duration
	// PruneErr says why expired backups remain. The new one is good in spite of it.
	PruneErr error
	// Fork, if not nil, says that another copy of the cluster uses the location, so no backups were removed.
	Fork error
}

// Take takes the backup from the first node that begins to send one.
func (b Backup) Take(ctx context.Context) (*Stored, error) {
	b.Target.Warn = func(text string) { b.Reporter.Warnf("%s", text) }

	var errs []error
	for server := range strings.SplitSeq(b.Core.Server, ",") {
		a := &attempt{Backup: b}
		a.Core.Server = strings.TrimSpace(server)
		err := a.run(ctx)
		if err == nil {
			if len(errs) > 0 {
				b.Reporter.Warnf("another node was used: %v", errors.Join(errs...))
			}
			return &a.result, nil
		}

		// A target such as a pipe cannot start again once it has received something.
		errs = append(errs, err)
		if a.begun.Load() || ctx.Err() != nil {
			break
		}
	}
	return nil, explainFull(errors.Join(errs...))
}

// An attempt takes a backup from one node.
type attempt struct {
	Backup

	begun    atomic.Bool // whether it is too late to try another node
	atTarget atomic.Bool // whether the attempt is waiting for the target rather than the node

	stream      rpc.Backups_TakeClient
	closeStream context.CancelFunc
	unread      []byte
	copyTo      io.Writer // gets what is received

	result Stored
}

// run takes the backup, and gives up if there is no progress within the timeout. Writes to files and pipes cannot be
// interrupted, so a goroutine may still be blocked in one when run returns.
func (a *attempt) run(ctx context.Context) error {
	began := time.Now()
	conn, err := a.Core.Dial(a.Log)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stall := time.NewTimer(a.Core.Timeout)
	defer stall.Stop()
	a.Target.Progress = func() { stall.Reset(a.Core.Timeout) }

	core := rpc.NewBackupsClient(conn)
	done := make(chan error, 1)
	go func() { done <- a.store(ctx, core) }()
	select {
	case err = <-done:
		a.result.Took = time.Since(began)
		if err == nil {
			a.confirm(ctx, core)
		}
		return rpc.Explain(err, a.Core.Server)
	case <-ctx.Done():
		err = errors.New("interrupted")
	case <-stall.C:
		err = fmt.Errorf("the target %s has accepted nothing for %s: check it, or wait longer with --timeout", location.Public(a.Target.Name), a.Core.Timeout)
		if !a.atTarget.Load() {
			err = fmt.Errorf("core node %s has sent nothing for %s: choose another one with --server", a.Core.Server, a.Core.Timeout)
		}
	}

	cancel()
	select {
	case <-done: //nolint:errcheck // it only says that it was cancelled
	case <-time.After(cleanUpTimeout):
	}
	return err
}

// store takes a backup that replaces no other.
func (a *attempt) store(ctx context.Context, core rpc.BackupsClient) error {
	if err := a.checkLocation(ctx, core); err != nil {
		return err
	}

	// A concurrent job is not in the listing, so the conflict shows only when the backup is complete.
	for conflicts := 0; ; conflicts++ {
		err := a.transfer(ctx, core)
		if !errors.Is(err, location.ErrNameTaken) {
			return err
		}
		if conflicts == maxNameConflicts {
			return fmt.Errorf("%w; run fewer backups at the same time", err)
		}
		a.awaitNextName()
	}
}

// awaitNextName gives up the current stream. Names have whole seconds, so the next stream gets another one.
func (a *attempt) awaitNextName() {
	a.closeStream()
	time.Sleep(time.Second)
}

// transfer copies the node's stream to the target, and checks the backup in the same pass.
func (a *attempt) transfer(ctx context.Context, core rpc.BackupsClient) error {
	// The file's name depends on the header, so the first bytes are buffered until the target is open.
	var headerBuf bytes.Buffer
	r, err := a.open(ctx, core, &headerBuf)
	for err == nil && a.Target.Listing.Has(r.Header) {
		a.awaitNextName()
		r, err = a.open(ctx, core, &headerBuf)
	}
	if err != nil {
		return err
	}

	a.begun.Store(true)
	a.result.Time = r.Header.Time
	name, err := a.Target.Store(ctx, r.Header, func(w io.Writer) (err error) {
		if _, err = headerBuf.WriteTo(w); err == nil {
			// Check reads the rest of the backup through a.Read, which copies every byte to the target.
			a.copyTo = w
			a.result.Source, err = restore.Check(ctx, r)
		}
		return err
	})
	if errors.Is(err, location.ErrNotPruned) {
		a.result.PruneErr = err
		err = nil
	}
	if err == nil {
		a.result.Source.Name = name
	}
	return err
}

// open asks the node for a backup, and reads its header. received gets the bytes that have arrived so far.
func (a *attempt) open(ctx context.Context, core rpc.BackupsClient, received *bytes.Buffer) (_ *backup.Reader, err error) {
	ctx, a.closeStream = context.WithCancel(ctx)
	if a.stream, err = core.Take(ctx, &rpc.BackupRequest{SettingsOnly: a.SettingsOnly}); err != nil {
		return nil, err
	}

	received.Reset()
	a.copyTo = received
	a.unread = nil
	a.result.Bytes = 0
	return backup.NewReader(a)
}

// Read implements io.Reader for the node's stream. It also writes all that it receives to a.copyTo.
func (a *attempt) Read(p []byte) (int, error) {
	for len(a.unread) == 0 {
		a.atTarget.Store(false)
		chunk, err := a.stream.Recv()
		a.atTarget.Store(true)
		a.Target.Progress()
		if err != nil {
			return 0, err
		}
		if _, err := a.copyTo.Write(chunk.GetData()); err != nil {
			return 0, err
		}

		previousMiB := a.result.Bytes >> 20
		a.unread = chunk.GetData()
		a.result.Bytes += int64(len(a.unread))
		if a.result.Bytes>>20 != previousMiB {
			a.Reporter.Progressf("received %s", human.Size(a.result.Bytes))
		}
	}

	n := copy(p, a.unread)
	a.unread = a.unread[n:]
	return n, nil
}

// confirm tells the cluster that the backup is stored.
func (a *attempt) confirm(ctx context.Context, core rpc.BackupsClient) {
	// A server that stops now will not take this backup again, so an interruption leaves a moment to record it.
	callCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.Core.Timeout)
	defer cancel()
	stopWatching := context.AfterFunc(ctx, func() { time.AfterFunc(cleanUpTimeout, cancel) })
	defer stopWatching()

	res, err := core.Confirm(callCtx, &rpc.BackupStored{SettingsOnly: a.SettingsOnly, Bytes: uint64(a.result.Bytes)})
	if err := cmp.Or(err, res.Err()); err != nil {
		a.Reporter.Warnf("the backup is good, but the cluster has not recorded it, so the alert does not know of it: %v", rpc.Explain(err, a.Core.Server))
	}
}
