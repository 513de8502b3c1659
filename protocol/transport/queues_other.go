//go:build !linux

package transport

import "syscall"

// On other systems the kernel's queues are neither limited nor measured.

func limitQueues(syscall.RawConn)         {}
func notSent(syscall.RawConn) int         { return 0 }
func notRead(syscall.RawConn) (int, bool) { return 0, false }
func waitWritable(syscall.RawConn) error  { return nil }
func queueMemory(syscall.RawConn) int     { return 0 }
