package core

import (
	"syscall"
	"time"
)

// timerSlack is how late the kernel may end a thread's sleep. Go's monitor thread sleeps for 20 µs at a time during
// every sync. With the default slack of 50 µs, its wake-ups take an eighth of a node's CPU time.
const timerSlack = 300 * time.Microsecond

// relaxTimers sets timerSlack. It stops the process until every thread has responded, so call it before a thread can
// be waiting for the disk.
func relaxTimers() {
	// This fails in a program with cgo, and in some sandboxes. The node then only needs more CPU time.
	_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
}
