//go:build !linux

package ops

// forgetPages does nothing on systems other than Linux.
func forgetPages() {}
