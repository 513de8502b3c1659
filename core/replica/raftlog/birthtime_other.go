//go:build !linux

package raftlog

import "os"

// birthTime returns 0: only the inode's number tells a file from its copy.
func birthTime(*os.File) uint64 { return 0 }
