package raftlog

import (
	"errors"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

func TestEntryIsNotDurableAfterDiskFailure(t *testing.T) {
	t.Parallel()
	for name, disk := range map[string]failingDisk{
		"write": {VFS: fs.New(), writeErr: syscall.EIO},
		"fsync": {VFS: fs.New(), syncErr: syscall.EIO},
	} {
		t.Run(name, func(t *testing.T) {
			opts, fatal := testOptions(t)
			g := openWithEntries(t, opts, 1)
			reopenOn(t, g, disk)

			if err := g.StoreLog(&raft.Log{Index: 2, Term: 1}); !errors.Is(err, syscall.EIO) {
				t.Errorf("got %v, want %v", err, syscall.EIO)
			}
			if len(fatal) != 1 {
				t.Errorf("got %d fatal errors, want 1", len(fatal))
			}
			if synced := g.progress.get().Synced.Index; synced != 1 {
				t.Errorf("the last synced entry is %d, want 1", synced)
			}
		})
	}
}

// reopenOn makes a log access its files through disk.
func reopenOn(t *testing.T, g *Log, disk types.VFS) {
	t.Helper()
	if err := g.wal.Close(); err != nil {
		t.Fatal(err)
	}

	files := newLogFiles(g.opts.Dir, g.opts.SegmentAge, &g.sealing, tailCheck{beforeTruncate: g.opts.Suspect})
	files.Filer = segment.NewFiler(g.opts.Dir, disk)
	reopened, err := wal.Open(g.opts.Dir, wal.WithSegmentFiler(files))
	if err != nil {
		t.Fatal(err)
	}
	g.wal = reopened
}

// A failingDisk fails the writes or the syncs of existing files.
type failingDisk struct {
	types.VFS
	writeErr, syncErr error
}

func (d failingDisk) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := d.VFS.OpenWriter(dir, name)
	return failingFile{f, d}, err
}

type failingFile struct {
	types.WritableFile
	disk failingDisk
}

func (f failingFile) WriteAt(data []byte, offset int64) (int, error) {
	if f.disk.writeErr != nil {
		return 0, f.disk.writeErr
	}
	return f.WritableFile.WriteAt(data, offset)
}

func (f failingFile) Sync() error { return f.disk.syncErr }
