package location

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/backup"
)

const (
	// partialFiles is the pattern of files that are being written.
	partialFiles = ".barrage-*.partial"
	// abandonedAfter is how long a partial file must be unchanged before it is assumed to be left over from a killed
	// process.
	abandonedAfter = time.Hour
)

// backupName matches the name of a backup, and captures its content and its cluster. The cluster is recorded so that the
// backups of a new, empty cluster never make those of a lost cluster expire. It is in the name because the file may be
// encrypted.
var backupName = regexp.MustCompile(`^barrage-([a-z]+)-\d{8}T\d{6}Z-(\w+)\.backup$`)

func fileName(h backup.Header) string {
	return fmt.Sprintf("barrage-%s-%s-%.8s.backup", h.Content, h.Time.UTC().Format(TimeLayout), h.Cluster)
}

// seriesOf returns what the names of all backups with the same content and cluster share, or "" for other names.
func seriesOf(name string) string {
	if m := backupName.FindStringSubmatch(name); m != nil {
		return m[1] + m[2]
	}
	return ""
}

// IsBackupName reports whether a file has a name that a backup gets in a folder.
func IsBackupName(name string) bool { return backupName.MatchString(name) }

// A folder is a directory on this machine.
type folder string

func (f folder) path(name string) string { return filepath.Join(string(f), name) }

func (f folder) names(context.Context, func()) (names []string, _ error) {
	entries, err := os.ReadDir(string(f))
	if errors.Is(err, fs.ErrNotExist) { // the first backup creates it
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (f folder) open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(f.path(name))
}

func (f folder) fetch(_ context.Context, name, _ string) (string, error) { return f.path(name), nil }

func (f folder) storeBackup(_ context.Context, name string, write func(io.Writer) error, progress func()) error {
	return storeFile(f.path(name), renameNoReplace, write, progress)
}

// renameNoReplace renames a file, or returns ErrNameTaken. It makes a hard link, which fails atomically if the name exists.
func renameNoReplace(from, to string) error {
	if os.Link(from, to) == nil {
		_ = os.Remove(from) // otherwise removeAbandoned does it later
		return nil
	}

	if _, err := os.Lstat(to); err == nil {
		return fmt.Errorf("%s: %w", to, ErrNameTaken)
	}
	// Some file systems, such as FAT and mounted buckets, have no hard links.
	return os.Rename(from, to)
}

func (f folder) storeText(_ context.Context, name, text string) error {
	if err := os.MkdirAll(string(f), 0o700); err != nil {
		return err
	}
	return os.WriteFile(f.path(name), []byte(text), 0o600)
}

func (f folder) remove(_ context.Context, name string) error {
	if err := os.Remove(f.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func findInFolder(ctx context.Context, dir string) (Found, error) {
	listing := newListing(ctx, folder(dir), func() {})
	found, err := listing.fetchNewest(ctx, "")
	if err == nil && len(found.Files) == 0 {
		err = fmt.Errorf("%s has neither a node's data nor backups with the names that barrage gives them: name the files, or a folder within it, such as set-aside-TIME", dir)
	}

	// In a folder, it costs little to recognize a backup by its content too.
	for _, name := range listing.names {
		path := listing.Path(name)
		isRenamed := !IsBackupName(name) && !strings.HasPrefix(name, ".") && isBackupFile(path)
		if isRenamed && !slices.Contains(found.Ignored, path) {
			found.Ignored = append(found.Ignored, path)
		}
	}
	return found, err
}

// removeAbandoned removes what killed backups have left. If that fails, the next backup tries again.
func removeAbandoned(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if partial, _ := filepath.Match(partialFiles, e.Name()); partial {
			if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
				_ = os.Remove(filepath.Join(dir, e.Name()))
			}
		}
	}
}
