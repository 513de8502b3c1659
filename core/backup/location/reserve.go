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

// A reserveWriter keeps a backup from filling a disk that a core node may share. A node rejects messages once free space
// falls to its reserve (diskspace.Reserve), so Write fails before that point. It measures the free space at every write,
// because the size of a backup is not known in advance, and other processes write too.
type reserveWriter struct {
	file    io.Writer
	dir     string
	measure func(dir string) (free, total uint64, err error)
}

// newReserveWriter wraps a backup file in a reserveWriter. If no node can share the disk, it returns the file itself.
func newReserveWriter(file *os.File) io.Writer {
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

	// Leave 1.5 times the reserve free. With only the reserve left, a node would reject the next message.
	keepFree := diskspace.Reserve(total) * 3 / 2
	if free < keepFree+uint64(len(p)) {
		return 0, fmt.Errorf("the disk of %s is too full: backups leave %s free for a server on the same disk; "+
			"delete older backups and keep fewer, or use another disk or a bucket", w.dir, human.Size(int64(keepFree)))
	}
	return w.file.Write(p)
}

// isDedicatedVolume reports whether dir is the root of a file system and has no subdirectories. A node keeps its data in
// subdirectories, so no node uses such a volume.
//
// mounts is the text of /proc/self/mountinfo. The fourth field of a line says which directory of the file system is
// mounted ("/" for its root), and the fifth is the mount point:
//
//	412 398 259:3 / /backups rw,relatime - ext4 /dev/nvme1n1 rw
func isDedicatedVolume(dir, mounts string) bool {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return false
	}

	isRoot := false
	for line := range strings.Lines(mounts) {
		if fields := strings.Fields(line); len(fields) > 4 && fields[4] == dir {
			isRoot = fields[3] == "/" // a later mount hides an earlier one
		}
	}
	if !isRoot {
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
