package replica

import (
	"os"

	"golang.org/x/sys/unix"
)

// allocate makes the file take size bytes of the disk.
func allocate(f *os.File, size int64) error { return unix.Fallocate(int(f.Fd()), 0, 0, size) }
