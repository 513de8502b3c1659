//go:build !linux

package ops

// releasePages does nothing on systems other than Linux.
func releasePages() {}
