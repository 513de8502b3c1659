package raftlog

import (
	"os"

	"golang.org/x/sys/unix"
)

// birthTime returns when a file was created, in Unix nanoseconds, or 0 if the file system does not say.
func birthTime(f *os.File) uint64 {
	var st unix.Statx_t
	if err := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &st); err != nil || st.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return uint64(st.Btime.Sec)*1e9 + uint64(st.Btime.Nsec)
}
