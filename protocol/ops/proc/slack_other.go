//go:build !linux

package proc

// RelaxTimers does nothing on this system.
func RelaxTimers() {}
