package location

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestBackupStopsAboveTheReserve(t *testing.T) {
	for name, test := range map[string]struct {
		free, total uint64
		want        int
	}{
		"enough space":   {free: 500, total: 1000, want: 100},
		"small disk":     {free: 195, total: 1000, want: 40},
		"large disk":     {free: 6<<30 + 20, total: 1 << 40, want: 20},
		"in the reserve": {free: 50, total: 1000, want: 0},
		"unknown size":   {want: 100},
	} {
		var file bytes.Buffer
		w := reserveWriter{file: &file, measure: func(string) (uint64, uint64, error) {
			return test.free - min(test.free, uint64(file.Len())), test.total, nil
		}}

		for range 10 {
			if _, err := w.Write(make([]byte, 10)); err != nil {
				break
			}
		}
		if file.Len() != test.want {
			t.Errorf("%s: wrote %d bytes, want %d", name, file.Len(), test.want)
		}
	}
}

func TestDedicatedVolume(t *testing.T) {
	for name, test := range map[string]struct {
		mounted, folder string
		want            bool
	}{
		"own volume":             {"/", "lost+found", true},
		"volume with other data": {"/", "core", false},
		"bind mount":             {"/var/backups", "lost+found", false},
	} {
		dir := t.TempDir()
		if err := os.Mkdir(filepath.Join(dir, test.folder), 0o700); err != nil {
			t.Fatal(err)
		}

		mounts := "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 8:2 " + test.mounted + " " + dir + " rw - ext4 /dev/sda2 rw\n"
		if got := isDedicatedVolume(dir, mounts); got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
}
