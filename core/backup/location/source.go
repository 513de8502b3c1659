package location

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

// A File is a backup that can be read several times.
type File struct {
	Name string // for people
	// Listed says that the backup was found in a folder, under a prefix or in an archive, and was not named itself.
	Listed bool
	// Listing has the other files of that folder or prefix; nil: unknown.
	Listing *Listing
	// Archived says that the backup is in an archive that the operator has made, so its Name is not a path.
	Archived bool

	path string
}

// NamedFile returns the backup in a regular file.
func NamedFile(path string) File { return File{Name: path, path: path} }

// Path returns where the backup is on this machine.
func (f File) Path() string { return f.path }

// Found is what a place has.
type Found struct {
	Files []File
	// Ignored has the names of other files there that may be backups, such as compressed ones. See mayBeBackup.
	Ignored []string
}

// IgnoredWarning tells an operator about a file in Found.Ignored.
const IgnoredWarning = "a file that may be a backup is not used, because it was renamed or compressed; to use it, decompress it if necessary, and name it"

// mayBeBackup reports whether the name of a file that is not used suggests a backup that would matter. A hidden file does not.
// Neither does one that extends the name of a backup that is there, or of an older one, as a checksum does.
func mayBeBackup(name string, siblings []string) bool {
	base := path.Base(name)
	stem, _, isCalledBackup := strings.CutLast(base, ".backup")
	if !isCalledBackup || IsBackupName(base) || strings.HasPrefix(base, ".") {
		return false
	}

	original := stem + ".backup"
	series := seriesOf(original)
	return !slices.ContainsFunc(siblings, func(sibling string) bool {
		other := path.Base(sibling)
		isNewer := other > original && series != "" && seriesOf(other) == series
		return other == original && other != base || isNewer
	})
}

// Find returns the backups at a place: a file, a URL, an object in a bucket, Pipe, or the newest of each kind in a folder or
// under a bucket's prefix. All but regular files are copied into scratch. A URL or a pipe may have a tar archive of backups.
// network may be nil.
func Find(ctx context.Context, name string, stdin io.Reader, scratch string, network *outbound.Network) (found Found, err error) {
	if err := checkScheme(name); err != nil {
		return Found{}, err
	}

	info, err := os.Stat(name)
	switch {
	case name == Pipe:
		return spool("standard input", stdin, scratch)
	case IsBucket(name):
		return findInBucket(ctx, name, scratch, network)
	case isURL(name):
		err := download(ctx, name, network, func(body io.Reader) (err error) {
			found, err = spool(Public(name), body, scratch)
			return err
		})
		return found, err
	case err != nil:
		return Found{}, err
	case info.Mode().IsRegular():
		return Found{Files: []File{NamedFile(name)}}, nil
	case info.IsDir():
		return findInFolder(ctx, name)
	}

	// A named pipe or a device can be read only once.
	f, err := os.Open(name)
	if err != nil {
		return Found{}, err
	}
	defer func() { _ = f.Close() }()
	return spool(name, f, scratch)
}

// spool copies a backup, or the backups of a tar archive, into scratch.
func spool(name string, from io.Reader, scratch string) (Found, error) {
	r := bufio.NewReader(from)
	if !begins(r, backup.Magic) && !begins(r, ageMagic) {
		return unpack(name, r, scratch)
	}

	path, err := copyInto(scratch, r)
	if err != nil {
		return Found{}, fmt.Errorf("read %s: %w", name, err)
	}
	return Found{Files: []File{{Name: name, path: path}}}, nil
}

// copyInto creates a file in scratch, and returns its path.
func copyInto(scratch string, from io.Reader) (string, error) {
	f, err := os.CreateTemp(scratch, "backup")
	if err != nil {
		return "", err
	}

	_, err = io.Copy(f, from)
	return f.Name(), errors.Join(err, f.Close())
}

// Open returns the content, decrypted if necessary.
func (f File) Open(ids Identities) (io.Reader, io.Closer, error) {
	file, err := os.Open(f.path)
	if err != nil {
		return nil, nil, err
	}

	plain, err := ids.decryptIfNeeded(file)
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return plain, file, nil
}

func isBackupFile(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // opening a named pipe would block
		return false
	}

	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	r := bufio.NewReader(f)
	return begins(r, backup.Magic) || begins(r, ageMagic)
}

func begins(r *bufio.Reader, magic string) bool {
	first, _ := r.Peek(len(magic))
	return string(first) == magic
}
