package location

import (
	"archive/tar"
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
func unpack(name string, from io.Reader, scratch string) (files []File, _ error) {
	archive := tar.NewReader(endless{from})
	listings := map[string]*Listing{} // by their summaries, so that the files of one location share theirs
	var marksAndNotices []string      // an archive of a whole folder has them as files

	for isFirst := true; ; isFirst = false {
		h, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF) && len(files) > 0:
			files = withoutOtherFiles(files)
			listTogether(files, marksAndNotices)
			return files, nil
		case errors.Is(err, io.EOF), err != nil && isFirst:
			return nil, fmt.Errorf("%s has neither a backup nor a tar archive of backups; if it is compressed, decompress it first", name)
		case err != nil:
			return nil, archiveError(name, err)
		case markName.MatchString(path.Base(h.Name)), noticeName.MatchString(path.Base(h.Name)):
			marksAndNotices = append(marksAndNotices, path.Base(h.Name))
			continue
		case h.Typeflag == tar.TypeSymlink && IsBackupName(path.Base(h.Name)):
			return nil, fmt.Errorf("the archive in %s has only a symbolic link for %q; create it with tar --dereference", name, h.Name)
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
			return nil, archiveError(name, err)
		}
		files = append(files, file)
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
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the archive in %s is incomplete, so it may lack the newest backups. "+
			"Copy it again, or unpack what is left and name that folder", name)
	}
	return fmt.Errorf("read the archive in %s: %w", name, err)
}

// withoutOtherFiles leaves out what else a folder of backups may have, such as checksums and unfinished files. A visible file with
// ".backup" in its name stays, so that a damaged or compressed backup stops the restore. In an archive that is not of such a
// folder, every file must be a backup.
func withoutOtherFiles(files []File) []File {
	if !slices.ContainsFunc(files, func(f File) bool { return IsBackupName(path.Base(f.Name)) }) {
		return files
	}

	return slices.DeleteFunc(files, func(f File) bool {
		base := path.Base(f.Name)
		isPartial, _ := path.Match(partialFiles, base)
		isCalledBackup := strings.Contains(base, ".backup") && !strings.HasPrefix(base, ".")
		return f.Archived && !isCalledBackup && (isPartial || !isBackupFile(f.path))
	})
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
