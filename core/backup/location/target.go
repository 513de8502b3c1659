// Package location moves backups to and from where they are kept: files, folders, S3 buckets, pipes and signed URLs, with or
// without encryption by age. It does not look into them.
package location

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

// Pipe is the name of standard input and output.
const Pipe = "-"

// ErrNotPruned means that a backup was stored, and only the removal of expired ones has failed.
var ErrNotPruned = errors.New("older backups could not be removed")

// ErrNameTaken means that a folder or a bucket has a backup with the same content from the same second. It stays as it is.
var ErrNameTaken = errors.New("another backup has the same name")

// A Target is where a backup goes.
type Target struct {
	Name       string // a file, a folder, s3://BUCKET/PREFIX/, a URL or Pipe
	Stdout     io.Writer
	Keep       int // backups in a folder or a bucket; 0: all
	Recipients Recipients
	Network    *outbound.Network // for a bucket or a URL; may be nil
	// Unencrypted allows a readable backup to follow an encrypted one.
	Unencrypted bool
	// Progress is called whenever the target has accepted something.
	Progress func()
	// Warn, if set, is told of backups that Keep cannot deal with.
	Warn func(text string)

	// Listing, if set, is the result of List. Only backups in it can expire.
	Listing *Listing
	// Mark, if set, is stored beside the backup in a folder or a bucket.
	Mark *Mark
}

// Check returns an error if the target cannot work.
func (t Target) Check() error {
	switch {
	case IsBucket(t.Name):
		return CheckBucket(t.Name)
	case strings.HasPrefix(t.Name, "s3:/") || strings.HasPrefix(t.Name, "s3//"):
		return errors.New("the target looks like a mistyped bucket: use s3://BUCKET/PREFIX/, or begin a local path with ./")
	case t.Keep > 0 && !t.isFolder():
		return errors.New("--keep needs a folder that ends in /, or s3://BUCKET/PREFIX/, as the target")
	}
	return checkScheme(t.Name)
}

func (t Target) isFolder() bool {
	info, err := os.Stat(t.Name)
	return !isURL(t.Name) && (strings.HasSuffix(t.Name, "/") || err == nil && info.IsDir())
}

func (t Target) hasDirectory() bool { return IsBucket(t.Name) || t.Name != Pipe && t.isFolder() }

// List returns the files in a folder or a bucket, and nil for other targets. A backup is worth taking even if listing is
// not allowed. The listing is empty then, and Store reports the cause if it has to remove backups.
func (t Target) List(ctx context.Context) (*Listing, error) {
	if !t.hasDirectory() {
		return nil, nil
	}
	if !IsBucket(t.Name) {
		return newListing(ctx, folder(t.Name), t.Progress), nil
	}

	b, err := openBucket(t.Name, t.Network)
	if err != nil {
		return nil, err
	}
	return newListing(ctx, b, t.Progress), nil
}

// Store calls write with a writer to the target. It returns the backup's location, without any secrets of a URL. After
// an error other than ErrNotPruned, no file has changed.
func (t Target) Store(ctx context.Context, h backup.Header, write func(io.Writer) error) (string, error) {
	write = t.Recipients.encrypting(write)
	switch info, err := os.Stat(t.Name); {
	case t.Name == Pipe:
		return "standard output", write(t.Stdout)
	case t.hasDirectory():
		return t.storeInDirectory(ctx, h, write)
	case isURL(t.Name):
		return t.put(ctx, fileName(h), write)
	case err == nil && !info.Mode().IsRegular(): // a named pipe or a device
		f, err := os.OpenFile(t.Name, os.O_WRONLY, 0)
		if err != nil {
			return "", err
		}
		return t.Name, errors.Join(write(f), f.Close())
	case err == nil && info.Size() > 0: // it may be the last good backup of a cluster that has since lost its data
		return "", fmt.Errorf("%s exists, and is never overwritten: choose another name, or a folder with --keep", t.Name)
	}

	// Follow a symbolic link, because the rename in storeFile would replace the link itself.
	if linked, err := filepath.EvalSymlinks(t.Name); err == nil {
		return t.Name, storeFile(linked, os.Rename, write, t.Progress)
	}
	return t.Name, storeFile(t.Name, os.Rename, write, t.Progress)
}

func (t Target) storeInDirectory(ctx context.Context, h backup.Header, write func(io.Writer) error) (_ string, err error) {
	l := t.Listing
	if l == nil {
		if l, err = t.List(ctx); err != nil {
			return "", err
		}
	}

	if err := t.checkEncryption(ctx, l, h); err != nil {
		return "", err
	}

	// The mark comes first, so that a job that is killed leaves no backup without one.
	name := fileName(h)
	var markErr error
	if t.Mark != nil {
		markErr = l.dir.storeText(ctx, t.Mark.fileName(name), "")
	}

	if err := l.dir.storeBackup(ctx, name, write, t.Progress); err != nil {
		if t.Mark != nil && markErr == nil {
			_ = l.dir.remove(ctx, t.Mark.fileName(name)) // otherwise a later backup removes it
		}
		return "", err
	}
	if markErr != nil {
		t.warn([]string{fmt.Sprintf("the backup has no mark, so a clone of this cluster may not notice it: %v", markErr)})
	}

	if t.Keep == 0 {
		return l.Path(name), nil
	}
	return l.Path(name), notRemoved(l.Path(name), t.prune(ctx, l, h))
}

// storeFile gives the file its name, with rename, only after it was synced and read again.
func storeFile(path string, rename func(from, to string) error, write func(io.Writer) error, progress func()) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	removeAbandoned(dir)
	f, err := os.CreateTemp(dir, partialFiles)
	if err != nil {
		return err
	}

	writtenHash, readHash := sha256.New(), sha256.New()
	if err = write(io.MultiWriter(newReserveWriter(f), writtenHash)); err == nil {
		err = f.Sync()
	}
	if err == nil {
		// Read the whole file back. The length 1<<62 stands for "up to the end".
		_, err = io.Copy(readHash, progressReader{io.NewSectionReader(f, 0, 1<<62), progress})
	}
	err = errors.Join(err, f.Close())
	if err == nil && !bytes.Equal(writtenHash.Sum(nil), readHash.Sum(nil)) {
		err = fmt.Errorf("%s returns other bytes than were written: check its disk", dir)
	}

	if err == nil {
		err = rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return durable.SyncDir(dir)
}

type progressReader struct {
	io.Reader
	progress func()
}

func (r progressReader) Read(p []byte) (int, error) {
	defer r.progress()
	return r.Reader.Read(p)
}

// notRemoved explains an error of removing expired backups, if there is one.
func notRemoved(stored string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s is complete, but %w: %w", stored, ErrNotPruned, err)
}

func (t Target) warn(warnings []string) {
	if t.Warn != nil && len(warnings) > 0 {
		t.Warn(strings.Join(warnings, "; "))
	}
}
