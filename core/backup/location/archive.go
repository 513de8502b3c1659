package location

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
)

// The PAX records of a backup in a tar archive.
const (
	// NamedRecord marks the backup as named by the operator. See File.Listed.
	NamedRecord = "BARRAGE.named"
	// ListingRecord has the Listing.Summary of the place where the backup was found.
	ListingRecord = "BARRAGE.listing"
)

// unpack copies the backups of a tar archive into scratch.
func unpack(name string, from *bufio.Reader, scratch string) (Found, error) {
	archive := newTarStream(from)
	listings := map[string]*Listing{} // by their summaries, so that the files of one location share theirs
	var marksAndNotices []string      // an archive of a whole folder has them as files
	var files []File

	for isFirst := true; ; isFirst = false {
		h, err := archive.next()
		isNoArchive := isFirst && (errors.Is(err, tar.ErrHeader) || errors.Is(err, io.ErrUnexpectedEOF))

		switch {
		case errors.Is(err, io.EOF) && len(files) > 0:
			found := selectBackups(files)
			listTogether(found.Files, marksAndNotices)
			return found, nil
		case errors.Is(err, io.EOF), isNoArchive:
			return Found{}, fmt.Errorf("%s has neither a backup nor a tar archive of backups; if it is compressed, decompress it first", name)
		case err != nil:
			return Found{}, archiveError(name, err)
		case markName.MatchString(path.Base(h.Name)), noticeName.MatchString(path.Base(h.Name)):
			marksAndNotices = append(marksAndNotices, path.Base(h.Name))
			continue
		case h.Typeflag == tar.TypeSymlink && IsBackupName(path.Base(h.Name)):
			return Found{}, fmt.Errorf("the archive in %s has only a symbolic link for %q; create it with tar --dereference", name, h.Name)
		case h.Typeflag != tar.TypeReg:
			continue
		}

		file := File{
			Name:   strings.Trim(fmt.Sprintf("%q", h.Name), `"`), // it will be printed, so its control characters are escaped
			Listed: h.PAXRecords[NamedRecord] == "",
		}
		if summary := h.PAXRecords[ListingRecord]; summary != "" {
			if listings[summary] == nil {
				listings[summary] = &Listing{names: strings.Fields(summary)}
			}
			file.Listing = listings[summary]
		}
		file.Archived = file.Listed && file.Listing == nil

		file.path, err = copyInto(scratch, archive)
		if err != nil {
			return Found{}, archiveError(name, err)
		}
		files = append(files, file)
	}
}

// A tarStream reads the tar archives of a stream as one, because cat joins them without a sign.
type tarStream struct {
	*tar.Reader
	from *bufio.Reader
}

func newTarStream(from *bufio.Reader) *tarStream {
	return &tarStream{Reader: tar.NewReader(endless{from}), from: from}
}

// next advances to the next file. It returns io.EOF only at the end of the stream.
func (s *tarStream) next() (*tar.Header, error) {
	for {
		h, err := s.Next()
		if !errors.Is(err, io.EOF) {
			return h, err
		}

		// Zeros pad an archive to a whole record.
		for b := byte(0); b == 0; {
			if b, err = s.from.ReadByte(); err != nil {
				return nil, err
			}
		}
		_ = s.from.UnreadByte() // a byte has just been read
		s.Reader = tar.NewReader(endless{s.from})
	}
}

// endless is a reader whose end is an error. An archive ends with a marker, but archive/tar also accepts one that was cut off
// between two files.
type endless struct{ from io.Reader }

func (r endless) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func archiveError(name string, err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, tar.ErrHeader) {
		return fmt.Errorf("the archive in %s is incomplete or damaged, or other data follows it, so it may lack the newest backups. "+
			"Copy it again, or unpack it with tar --ignore-zeros and name that folder", name)
	}
	return fmt.Errorf("read the archive in %s: %w", name, err)
}

// selectBackups leaves out what else a folder of backups may have, such as checksums and unfinished files. In an archive that is
// not of such a folder, every file must be a backup.
func selectBackups(files []File) (found Found) {
	var names []string
	for _, f := range files {
		names = append(names, f.Name)
	}
	if !slices.ContainsFunc(names, func(name string) bool { return IsBackupName(path.Base(name)) }) {
		return Found{Files: files}
	}

	for _, f := range files {
		base := path.Base(f.Name)
		isPartial, _ := path.Match(partialFiles, base)
		isCalledBackup := path.Ext(base) == ".backup" && !strings.HasPrefix(base, ".") // so a damaged one stops the restore

		switch {
		case !f.Archived, isCalledBackup, !isPartial && isBackupFile(f.path):
			found.Files = append(found.Files, f)
		case mayBeBackup(f.Name, names):
			found.Ignored = append(found.Ignored, f.Name)
		}
	}
	return found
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
