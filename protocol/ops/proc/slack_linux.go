package proc

import (
	"syscall"
	"time"
)

// timerSlack is how late the kernel may end a thread's sleep. Go's monitor thread sleeps for 20 µs at a time during
// every sync, and after each system call that ends an idle period. With the default slack of 50 µs, its wake-ups take an
// eighth of a core node's CPU time, and a twelfth of an edge's while clients arrive.
const timerSlack = 300 * time.Microsecond

// RelaxTimers lets this process's timers fire up to 0.3 ms late, which saves CPU time. It stops the process until every
// thread has responded, so call it before a thread can be waiting for the disk.
func RelaxTimers() {
	// This fails in a program with cgo, and in some sandboxes. The process then only needs more CPU time.
	_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
}
