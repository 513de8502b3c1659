package location

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

// The PAX records of a backup in a tar archive.
const (
	// NamedRecord marks the backup as named by the operator. See File.Listed.
	NamedRecord = "BARRAGE.named"
	// ListingRecord has the Listing.Summary of the place where the backup was found.
	ListingRecord = "BARRAGE.listing"
)

// A File is a backup that can be read several times.
type File struct {
	Name string // for people
	// Listed says that the backup was found in a folder, under a prefix or in an archive, and was not named itself.
	Listed bool
	// Listing has the other files of that folder or prefix; nil: unknown.
	Listing *Listing

	path string
}

// NamedFile returns the backup in a regular file.
func NamedFile(path string) File { return File{Name: path, path: path} }

// Path returns where the backup is on this machine.
func (f File) Path() string { return f.path }

// Find returns the backups at a place: a file, a URL, an object in a bucket, Pipe, or the newest of each kind in a folder or
// under a bucket's prefix. All but regular files are copied into scratch. A URL or a pipe may have a tar archive of backups.
// network may be nil.
func Find(ctx context.Context, name string, stdin io.Reader, scratch string, network *outbound.Network) (files []File, err error) {
	if err := checkScheme(name); err != nil {
		return nil, err
	}

	info, err := os.Stat(name)
	switch {
	case name == Pipe:
		return spool("standard input", stdin, scratch)
	case IsBucket(name):
		return findInBucket(ctx, name, scratch, network)
	case isURL(name):
		err := download(ctx, name, network, func(body io.Reader) (err error) {
			files, err = spool(Public(name), body, scratch)
			return err
		})
		return files, err
	case err != nil:
		return nil, err
	case info.Mode().IsRegular():
		return []File{NamedFile(name)}, nil
	case info.IsDir():
		return findInFolder(ctx, name)
	}

	// A named pipe or a device can be read only once.
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return spool(name, f, scratch)
}

// spool copies a backup, or each file of a tar archive, into scratch.
func spool(name string, from io.Reader, scratch string) (files []File, _ error) {
	add := func(file File, from io.Reader) error {
		f, err := os.CreateTemp(scratch, "backup")
		if err != nil {
			return err
		}
		file.path = f.Name()
		files = append(files, file)
		_, err = io.Copy(f, from)
		return errors.Join(err, f.Close())
	}

	r := bufio.NewReader(from)
	if begins(r, backup.Magic) || begins(r, ageMagic) {
		err := add(File{Name: name}, r)
		return files, err
	}

	archive := tar.NewReader(r)
	listings := map[string]*Listing{} // by their summaries, so that the files of one location share theirs
	var marksAndNotices []string      // an archive of a whole folder has them as files
	for {
		h, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF) && len(files) > 0:
			listTogether(files, marksAndNotices)
			return files, nil
		case err != nil:
			return nil, fmt.Errorf("%s has neither a backup nor a whole tar archive of backups", name)
		case markName.MatchString(path.Base(h.Name)), noticeName.MatchString(path.Base(h.Name)):
			marksAndNotices = append(marksAndNotices, path.Base(h.Name))
		case h.Typeflag == tar.TypeReg:
			// The name will be printed, so its control characters are escaped.
			file := File{Name: strings.Trim(fmt.Sprintf("%q", h.Name), `"`), Listed: h.PAXRecords[NamedRecord] == ""}
			if summary := h.PAXRecords[ListingRecord]; summary != "" {
				if listings[summary] == nil {
					listings[summary] = &Listing{names: strings.Fields(summary)}
				}
				file.Listing = listings[summary]
			}
			if err := add(file, archive); err != nil {
				return nil, err
			}
		}
	}
}

// listTogether gives the backups of an archive the listing that their folder had, so that a restore notices a clone.
func listTogether(files []File, marksAndNotices []string) {
	if len(marksAndNotices) == 0 {
		return
	}

	listing := &Listing{names: marksAndNotices}
	for i, file := range files {
		listing.names = append(listing.names, path.Base(file.Name))
		files[i].Listing = listing
	}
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
