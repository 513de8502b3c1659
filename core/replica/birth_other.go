//go:build !linux

package replica

import "os"

// birthOf returns 0: only the inode's number tells a file from its copy.
func birthOf(*os.File) uint64 { return 0 }
