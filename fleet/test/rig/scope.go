package rig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"sync"
)

// T is the part of testing.TB that the rig uses.
type T interface {
	Helper()
	Context() context.Context
	TempDir() string
	Cleanup(func())
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
	Failed() bool
}

// A Scope owns the processes and directories of a program that is not a test. It is not safe for
// concurrent use.
type Scope struct {
	Dir string    // the parent of temporary directories
	Log io.Writer // gets what a test would log

	cleanups []func()
}

// Do calls f, and returns the failures that f has reported to t. What f starts runs until Close.
func (s *Scope) Do(ctx context.Context, f func(t T)) error {
	t := &scopeCall{scope: s, ctx: ctx}
	var call sync.WaitGroup
	call.Go(func() { f(t) }) // Fatalf ends this goroutine
	call.Wait()
	return t.err
}

// Close stops all processes and removes all directories, the newest first.
func (s *Scope) Close() {
	for _, cleanup := range slices.Backward(s.cleanups) {
		cleanup()
	}
	s.cleanups = nil
}

// A scopeCall is the T of one call of Scope.Do.
type scopeCall struct {
	scope *Scope
	ctx   context.Context //nolint:containedctx // the value stands for one call
	err   error
}

func (c *scopeCall) Helper()                  {}
func (c *scopeCall) Context() context.Context { return c.ctx }
func (c *scopeCall) Cleanup(f func())         { c.scope.cleanups = append(c.scope.cleanups, f) }
func (c *scopeCall) Failed() bool             { return c.err != nil }

func (c *scopeCall) Logf(format string, args ...any) {
	fmt.Fprintln(c.scope.Log, fmt.Sprintf(format, args...))
}

func (c *scopeCall) Errorf(format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	c.err = errors.Join(c.err, errors.New(message))
}

func (c *scopeCall) Fatalf(format string, args ...any) {
	c.Errorf(format, args...)
	runtime.Goexit()
}

func (c *scopeCall) TempDir() string {
	dir, err := os.MkdirTemp(c.scope.Dir, "rig")
	must(c, err)
	c.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			c.Logf("%v", err)
		}
	})
	return dir
}

func must(t T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}
