//go:build !race

package transport

import (
	"syscall"
	"unsafe"
)

// sysRead is syscall.Read for a socket that never blocks. It does not tell the scheduler,
// for the reason that package socket gives. b is not empty.
func sysRead(fd uintptr, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
