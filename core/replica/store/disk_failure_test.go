package store

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// Pebble repeats a failed flush. The failure must be reported, and the caller must wait for a flush that succeeds.
// The test is not parallel, because it replaces Pebble's default file system.
func TestFailedFlushIsFatalAndNotAcknowledged(t *testing.T) {
	original := vfs.Default
	t.Cleanup(func() { vfs.Default = original })

	for name, operations := range map[string][]errorfs.OpKind{
		"write": {errorfs.OpFileWrite},
		"fsync": {errorfs.OpFileSync, errorfs.OpFileSyncData},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewCrashableMem()
			vfs.Default = errorfs.Wrap(disk, failFirstTable(operations))
			var reported atomic.Bool
			s, err := Open(Options{
				Dir:    "/state",
				Log:    slog.New(slog.DiscardHandler),
				Fatal:  func(err error) { reported.Store(errors.Is(err, syscall.EIO)) },
				OnWork: func() {},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()

			if err := errors.Join(s.SetOrigin(1, []byte("earlier write")), s.AllowTruncation(1, 7)); err != nil {
				t.Fatal(err)
			}
			afterCrash := disk.CrashClone(vfs.CrashCloneCfg{})
			if !reported.Load() {
				t.Error("the failure was not reported as fatal")
			}

			db, err := pebble.Open("/state", &pebble.Options{FS: afterCrash, ReadOnly: true, Logger: silent{}})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			if _, found, err := (&Store{db: db}).Origin(1); !found {
				t.Errorf("the acknowledged write is lost (error: %v)", err)
			}
		})
	}
}

// failFirstTable fails the first of the given operations on a table file.
func failFirstTable(operations []errorfs.OpKind) errorfs.InjectorFunc {
	var failed atomic.Bool
	return func(op errorfs.Op) error {
		if strings.HasSuffix(op.Path, ".sst") && slices.Contains(operations, op.Kind) && !failed.Swap(true) {
			return syscall.EIO
		}
		return nil
	}
}
