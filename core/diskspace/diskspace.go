// Package diskspace measures file systems, and defines how much of one a core node needs free. Nodes and backups share
// these limits, because they may share a disk.
package diskspace

import "golang.org/x/sys/unix"

// A limit is reached when the free space is below both its fraction of the disk and its number of bytes.
const (
	ReserveFraction = 0.10
	ReserveBytes    = 4 << 30
	FloorFraction   = 0.03
	FloorBytes      = 512 << 20
)

// Reserve returns the free bytes below which a node rejects new content.
func Reserve(total uint64) uint64 { return min(uint64(ReserveFraction*float64(total)), ReserveBytes) }

// Floor returns the free bytes below which a node stops voting.
func Floor(total uint64) uint64 { return min(uint64(FloorFraction*float64(total)), FloorBytes) }

// Measure returns the free bytes and the size of the file system that has a path.
func Measure(path string) (free, total uint64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return 0, 0, err
	}
	return st.Bavail * uint64(st.Bsize), st.Blocks * uint64(st.Bsize), nil
}
