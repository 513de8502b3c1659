package proc

import "syscall"

// Child returns the attributes of a process that gets a signal when this one ends, however
// it ends. Only Linux has this.
func Child(s syscall.Signal) *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: s} }
