package location

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/barrage-im/barrage/core/diskspace"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// A reserveWriter fails before it takes the space that a core node on the same disk needs. It measures at every write,
// because the size of a backup is not known in advance, and others write too.
type reserveWriter struct {
	file    io.Writer
	dir     string
	measure func(dir string) (free, total uint64, err error)
}

// sparingReserve returns the writer for a file that will hold a backup.
func sparingReserve(file *os.File) io.Writer {
	dir := filepath.Dir(file.Name())
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // without it, every disk counts as shared
	if isDedicatedVolume(dir, string(mounts)) {
		return file
	}
	return reserveWriter{file: file, dir: dir, measure: diskspace.Measure}
}

func (w reserveWriter) Write(p []byte) (int, error) {
	free, total, err := w.measure(w.dir)
	if err != nil || total == 0 { // some network file systems report no size
		return w.file.Write(p)
	}

	// With only its reserve left, a node would reject the next message. So it also gets room to grow.
	keepFree := diskspace.Reserve(total) * 3 / 2
	if free < keepFree+uint64(len(p)) {
		return 0, fmt.Errorf("the disk of %s is too full: backups leave %s free for a server on the same disk; "+
			"delete older backups and keep fewer, or use another disk or a bucket", w.dir, human.Size(int64(keepFree)))
	}
	return w.file.Write(p)
}

// isDedicatedVolume reports whether dir is a whole file system without folders, which cannot hold a node's data. In a
// line of mounts, the fourth field is the part of the file system that is mounted, and the fifth is where:
//
//	412 398 259:3 / /backups rw,relatime - ext4 /dev/nvme1n1 rw
func isDedicatedVolume(dir, mounts string) bool {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return false
	}

	whole := false
	for line := range strings.Lines(mounts) {
		if fields := strings.Fields(line); len(fields) > 4 && fields[4] == dir {
			whole = fields[3] == "/" // a later mount hides an earlier one
		}
	}
	if !whole {
		return false
	}

	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if entry.IsDir() && entry.Name() != "lost+found" {
			return false
		}
	}
	return err == nil
}
