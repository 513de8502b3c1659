//go:build !linux

package proc

import "syscall"

// Child returns no attributes: this system does not signal a process whose parent ends.
func Child(syscall.Signal) *syscall.SysProcAttr { return nil }
