//go:build !linux

package transport

import (
	"errors"
	"syscall"
)

// On other systems every connection waits in a goroutine of its own.
type events struct{}

func openEvents() *events { return nil }

func (*events) watch(syscall.RawConn, uint64) error { return errors.ErrUnsupported }
func (*events) report(func(uint64))                 {}
func (*events) close()                              {}
