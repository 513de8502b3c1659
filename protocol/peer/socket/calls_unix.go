//go:build unix && (!linux || race || 386)

package socket

import "syscall"

// Read is syscall.Read.
func Read(fd uintptr, p []byte) (int, error) { return syscall.Read(int(fd), p) }

// Write is syscall.Write.
func Write(fd uintptr, p []byte) (int, error) { return syscall.Write(int(fd), p) }
