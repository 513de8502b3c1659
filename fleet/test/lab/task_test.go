//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"
)

// A task is a command in the background. The end of the test kills it.
type task struct {
	t        *testing.T
	command  string
	cmd      *exec.Cmd
	log      string        // the file with its output
	required atomic.Bool   // its exit fails the test
	done     chan struct{} // closed when it has exited
	err      error         // how it exited; valid after done
}

// background starts a command that must run until it is stopped. If it exits earlier, the
// test fails with its output, and the current or next command or wait ends the test.
func (u *tutorial) background(command string) *task {
	u.t.Helper()
	return u.spawn(command, true)
}

// job starts a command that ends by itself, or is killed after commandLimit.
func (u *tutorial) job(command string) *task {
	u.t.Helper()
	k := u.spawn(command, false)
	hung := time.AfterFunc(commandLimit, func() {
		if !k.exited() {
			_ = k.cmd.Cancel() // wait reports it
		}
	})
	u.t.Cleanup(func() { hung.Stop() })
	return k
}

// serve starts a command, and returns when it has printed something. After that it may
// exit, because a port-forward or a stream ends with its pod.
func (u *tutorial) serve(command string) (output func() string) {
	u.t.Helper()
	k := u.background(command)
	(&harness{t: u.t, crashed: u.crashes}).wait("output of "+command, func() bool { return k.output() != "" })
	k.required.Store(false)
	return k.output
}

// forward is serve for a command that forwards a local port. It returns the address, which may follow warnings.
func (u *tutorial) forward(command string) (address string) {
	u.t.Helper()
	output := u.serve(command)
	(&harness{t: u.t, crashed: u.crashes}).wait("the address of "+command, func() bool {
		address = localAddress.FindString(output())
		return address != ""
	})
	return address
}

func (u *tutorial) spawn(command string, required bool) *task {
	u.t.Helper()
	log, err := os.Create(filepath.Join(u.t.TempDir(), "log"))
	if err != nil {
		u.t.Fatal(err)
	}
	defer log.Close()
	k := &task{t: u.t, command: u.names.Replace(command), log: log.Name(), done: make(chan struct{})}
	k.required.Store(required)
	k.cmd = u.shell("exec "+k.command, log)
	began := time.Now()
	go func() {
		defer close(k.done)
		k.err = k.cmd.Wait()
		u.t.Logf("%6.1f s  $ %s & (%v)\n%s", time.Since(began).Seconds(), k.command, k.cmd.ProcessState, indent(k.output()))
		if k.required.Load() && u.t.Context().Err() == nil {
			u.t.Errorf("%s exited early: %v", k.command, k.cmd.ProcessState)
			select {
			case u.crashes <- struct{}{}:
			default: // an earlier crash ends the test
			}
		}
	}()
	u.t.Cleanup(func() { <-k.done })
	return k
}

func (k *task) output() string {
	b, err := os.ReadFile(k.log)
	if err != nil {
		k.t.Error(err)
	}
	return string(b)
}

func (k *task) exited() bool {
	select {
	case <-k.done:
		return true
	default:
		return false
	}
}

func (k *task) wait() error {
	<-k.done
	return k.err
}

// interrupt ends the task as Ctrl-C does, and waits for it.
func (k *task) interrupt() error {
	k.required.Store(false)
	if err := k.cmd.Process.Signal(os.Interrupt); err != nil {
		return err
	}
	return k.wait()
}

// stop interrupts the task, which must exit without an error.
func (k *task) stop() {
	k.t.Helper()
	if err := k.interrupt(); err != nil {
		k.t.Errorf("stop %s: %v", k.command, err)
	}
}
