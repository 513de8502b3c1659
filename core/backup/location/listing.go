package location

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/machine/auditlog"
)

// maxSummarized bounds the backups in Listing.Summary, which must fit into the header of a tar archive.
const maxSummarized = 2000

// ErrNotAtHand means that only the name of a backup is known.
var ErrNotAtHand = errors.New("it is not among the files that were passed on")

// A directory is a folder, or a prefix in a bucket. Its methods take the names of the files directly in it.
type directory interface {
	// path returns the name by which an operator refers to a file.
	path(name string) string
	names(ctx context.Context, progress func()) ([]string, error)
	open(ctx context.Context, name string) (io.ReadCloser, error)
	// fetch returns the path of a file on this machine. If necessary, it copies the file into scratch.
	fetch(ctx context.Context, name, scratch string) (string, error)
	// storeBackup makes the file appear only if write succeeds. If the file exists, it returns ErrNameTaken.
	storeBackup(ctx context.Context, name string, write func(io.Writer) error, progress func()) error
	storeText(ctx context.Context, name, text string) error
	// remove succeeds if the file does not exist.
	remove(ctx context.Context, name string) error
}

// A Listing has the names of the files in a folder or under a prefix, at one moment.
type Listing struct {
	names []string
	dir   directory // nil: the names were passed on in an archive
	err   error     // why names is empty or incomplete
}

func newListing(ctx context.Context, dir directory, progress func()) *Listing {
	l := &Listing{dir: dir}
	l.names, l.err = dir.names(ctx, progress)
	return l
}

// Err returns why the listing is empty or incomplete, or nil. l may be nil.
func (l *Listing) Err() error {
	if l == nil {
		return nil
	}
	return l.err
}

// An Entry is a backup in a listing.
type Entry struct {
	Name    string
	Content backup.Content
	// Marks is empty for a backup of version 0.5.0 or earlier, and for one that was copied here. Jobs that began in the same
	// second have each added one.
	Marks []Mark
}

// Time returns the time in the backup's name, or zero if that is not a date.
func (e Entry) Time() time.Time {
	at, _ := time.Parse(TimeLayout, dateOf(e.Name))
	return at
}

// Backups returns the backups of a cluster, the newest first.
func (l *Listing) Backups(cluster string) (entries []Entry) {
	marks := map[string][]Mark{}
	for _, name := range l.names {
		if mark, of := parseMark(name); of != "" {
			marks[of] = append(marks[of], mark)
		}
	}

	for _, name := range l.names {
		if m := backupName.FindStringSubmatch(name); m != nil && m[2] == shortID(cluster) {
			entries = append(entries, Entry{Name: name, Content: backup.Content(m[1]), Marks: marks[name]})
		}
	}
	slices.SortStableFunc(entries, func(a, b Entry) int { return newestFirst(a.Name, b.Name) })
	return entries
}

func newestFirst(a, b string) int { return strings.Compare(dateOf(b), dateOf(a)) }

// Has reports whether a file has the name that a backup would get. l may be nil.
func (l *Listing) Has(h backup.Header) bool { return l != nil && slices.Contains(l.names, fileName(h)) }

// Notices returns the notices that copies of a cluster have left.
func (l *Listing) Notices(cluster string) (notices []Notice) {
	for _, name := range l.names {
		if m := noticeName.FindStringSubmatch(name); m != nil && m[1] == shortID(cluster) {
			notices = append(notices, Notice{Name: name, Point: parsePoint(m[2], m[3])})
		}
	}
	return notices
}

// AddNotice stores a notice, and returns its path.
func (l *Listing) AddNotice(ctx context.Context, cluster string, point auditlog.Point, text string) (string, error) {
	name := noticeFileName(cluster, point)
	return l.Path(name), l.dir.storeText(ctx, name, text)
}

// RemoveNotice deletes a notice.
func (l *Listing) RemoveNotice(ctx context.Context, n Notice) error { return l.dir.remove(ctx, n.Name) }

// Path returns the name by which an operator refers to a file. With an empty name, it returns that of the location.
func (l *Listing) Path(name string) string {
	if l.dir == nil {
		return name
	}
	return l.dir.path(name)
}

// Peek calls read with the content of a backup, decrypted if necessary. It transfers little more than read consumes.
func (l *Listing) Peek(ctx context.Context, name string, ids Identities, read func(io.Reader) error) error {
	if l.dir == nil {
		return ErrNotAtHand
	}

	ctx, cancel := context.WithTimeout(ctx, downloadStall)
	defer cancel()
	file, err := l.dir.open(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()

	content, err := ids.decryptIfNeeded(file)
	if err != nil {
		return err
	}
	return read(content)
}

// Fetch returns a backup. One in a bucket is downloaded into scratch.
func (l *Listing) Fetch(ctx context.Context, name, scratch string) (File, error) {
	if l.dir == nil {
		return File{}, ErrNotAtHand
	}
	path, err := l.dir.fetch(ctx, name, scratch)
	return File{Name: l.Path(name), Listed: true, Listing: l, path: path}, err
}

// fetchNewest returns the newest backup of each series.
func (l *Listing) fetchNewest(ctx context.Context, scratch string) (found Found, _ error) {
	if l.err != nil {
		return Found{}, l.err
	}

	for _, name := range l.catalog().newest() {
		file, err := l.Fetch(ctx, name, scratch)
		if err != nil {
			return Found{}, err
		}
		found.Files = append(found.Files, file)
	}

	for _, name := range l.names {
		if mayBeBackup(name, l.names) {
			found.Ignored = append(found.Ignored, l.Path(name))
		}
	}
	return found, nil
}

func (l *Listing) catalog() catalog {
	all := catalog{}
	for _, name := range l.names {
		all.add(name)
	}
	return all
}

// Summary returns the names of the notices, and of the newest backups and their marks, for ListingRecord. l may be nil.
func (l *Listing) Summary() string {
	if l == nil {
		return ""
	}

	backups := slices.DeleteFunc(slices.Clone(l.names), func(name string) bool { return seriesOf(name) == "" })
	slices.SortFunc(backups, newestFirst)
	included := map[string]bool{}
	for _, name := range backups[:min(len(backups), maxSummarized)] {
		included[name] = true
	}

	var names []string
	for _, name := range l.names {
		if _, of := parseMark(name); included[name] || included[of] || noticeName.MatchString(name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, " ")
}
