package location

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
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

func list(dir string) (catalog, error) {
	entries, err := os.ReadDir(dir)
	all := catalog{}
	for _, e := range entries {
		all.add(e.Name(), filepath.Join(dir, e.Name()))
	}
	return all, err
}

func newestIn(dir string) ([]string, error) {
	all, err := list(dir)
	paths := all.newest()
	if err == nil && len(paths) == 0 {
		err = fmt.Errorf("%s has neither a node's data nor backups with the names that barrage gives them: name the files, or a folder within it, such as set-aside-TIME", dir)
	}
	return paths, err
}

// Renamed returns the backups in a folder that Find does not consider.
func Renamed(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // Find reports the error
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		isVisibleFile := e.Type().IsRegular() && e.Name()[0] != '.'
		if isVisibleFile && seriesOf(e.Name()) == "" && isBackupFile(path) {
			paths = append(paths, path)
		}
	}
	return paths
}

func (t Target) storeInFolder(h backup.Header, write func(io.Writer) error) (string, error) {
	path := filepath.Join(t.Name, fileName(h))
	if err := t.storeFile(path, write); err != nil || t.Keep == 0 {
		return path, err
	}

	all, err := list(t.Name)
	t.warn(all.warnings(h, path, t.Keep))
	for old := all.expired(h, path, t.Keep); err == nil && len(old) > 0; old = old[1:] {
		err = os.Remove(old[0])
	}
	return path, notRemoved(path, err)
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
