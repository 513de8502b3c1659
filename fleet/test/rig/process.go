package rig

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// stopTimeout is how long a process may take to exit when its test has ended.
const stopTimeout = 10 * time.Second

// A Process is a program that can be started, stopped and started again. Changes to its fields
// apply from the next Start.
type Process struct {
	Name    string
	Program string
	Args    []string
	Env     []string // added to the environment of the caller
	LogFile string   // has the output of all runs
	Ops     string   // address of its ops listener, if it has one

	last atomic.Pointer[run] // nil before the first Start
}

// A run is one execution of a Process.
type run struct {
	cmd  *exec.Cmd
	done chan struct{}
	err  error // set before done is closed
}

// NewProcess prepares a process, and does not start it. It is stopped when t ends.
func NewProcess(t T, name, program, ops string, args ...string) *Process {
	t.Helper()
	p := &Process{Name: name, Program: program, Args: args, Ops: ops, LogFile: filepath.Join(t.TempDir(), name+".log")}
	t.Cleanup(func() {
		p.Stop(stopTimeout)
		if t.Failed() && p.last.Load() != nil {
			t.Logf("the log of %s is in %s; its last lines:\n%s", name, keep(name, "log", p.log()), p.Tail(8))
		}
	})
	return p
}

// Launch starts processes, and waits until all of them are ready.
func Launch(t T, all ...*Process) {
	t.Helper()
	for _, p := range all {
		p.Start(t)
	}
	WaitReady(t, all...)
}

// WaitReady waits until all processes are ready.
func WaitReady(t T, all ...*Process) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	for _, p := range all {
		must(t, p.Ready(ctx))
	}
}

// Start starts the process, and does not wait until it is ready.
func (p *Process) Start(t T) {
	t.Helper()
	out, err := os.OpenFile(p.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(t, err)
	defer out.Close()

	cmd := exec.Command(p.Program, p.Args...) //nolint:noctx // Kill and Stop end it
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Env = append(os.Environ(), p.Env...)
	cmd.SysProcAttr = proc.Child(syscall.SIGKILL)
	if err := cmd.Start(); err != nil {
		t.Fatalf("start %s: %v", p.Name, err)
	}

	r := &run{cmd: cmd, done: make(chan struct{})}
	p.last.Store(r)
	go func() {
		r.err = cmd.Wait()
		close(r.done)
	}()
}

// Stop shuts the process down gracefully, and kills it after the timeout.
func (p *Process) Stop(timeout time.Duration) {
	p.Signal(syscall.SIGTERM)
	if !p.Wait(timeout) {
		p.Kill()
	}
}

// Kill sends SIGKILL, and waits for the process to exit.
func (p *Process) Kill() {
	p.Signal(syscall.SIGKILL)
	p.Wait(stopTimeout)
}

// Signal sends a signal if the process is running.
func (p *Process) Signal(s os.Signal) {
	if r := p.last.Load(); r != nil {
		_ = r.cmd.Process.Signal(s) // it may have exited
	}
}

// Wait waits for the process to exit. It returns false if it is still running after the timeout.
func (p *Process) Wait(timeout time.Duration) bool {
	if !p.Running() {
		return true
	}
	select {
	case <-p.last.Load().done:
		return true
	case <-time.After(timeout):
		return false
	}
}

// Running reports whether the process was started and has not exited.
func (p *Process) Running() bool {
	r := p.last.Load()
	return r != nil && !r.exited()
}

func (r *run) exited() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// Err returns nil if the process has exited with code 0.
func (p *Process) Err() error {
	r := p.last.Load()
	if r == nil || !r.exited() {
		return fmt.Errorf("%s has not exited", p.Name)
	}
	return r.err
}

// State returns how the process has exited, or nil if it has not.
func (p *Process) State() *os.ProcessState {
	r := p.last.Load()
	if r == nil || !r.exited() {
		return nil
	}
	return r.cmd.ProcessState
}

// PID returns the id of the process, which must have been started.
func (p *Process) PID() int { return p.last.Load().cmd.Process.Pid }

// Output returns all that the process has printed.
func (p *Process) Output(t T) string {
	t.Helper()
	b, err := os.ReadFile(p.LogFile)
	must(t, err)
	return string(b)
}

// Tail returns the last lines of the output.
func (p *Process) Tail(lines int) string {
	all := strings.Split(strings.TrimSpace(p.log()), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// log returns the output, or why it cannot be read.
func (p *Process) log() string {
	b, err := os.ReadFile(p.LogFile)
	if err != nil {
		return err.Error()
	}
	return string(b)
}

// Ready waits until the process is ready. It returns early if the process exits.
func (p *Process) Ready(ctx context.Context) error {
	for {
		err := p.CheckReady(ctx)
		if err == nil {
			return nil
		}
		if !p.Running() {
			return fmt.Errorf("%s ended (%v); its last lines:\n%s", p.Name, p.State(), p.Tail(20))
		}

		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w; its last lines:\n%s", p.Name, err, p.Tail(20))
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// CheckReady requests /readyz once.
func (p *Process) CheckReady(ctx context.Context) error {
	_, err := Fetch(ctx, "http://"+p.Ops+"/readyz")
	return err
}

// Get copies a page of the ops listener to w, whatever its status.
func (p *Process) Get(ctx context.Context, path string, w io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	res, err := Send(ctx, http.MethodGet, "http://"+p.Ops+path, "")
	if err != nil {
		return err
	}
	_, err = io.WriteString(w, res.Body)
	return err
}

// Dump saves the metrics and goroutine stacks of the process, and returns the path of the file.
func (p *Process) Dump(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // the process may hang
	defer cancel()

	var text strings.Builder
	for _, path := range []string{"/metrics", "/debug/pprof/goroutine?debug=2"} {
		if err := p.Get(ctx, path, &text); err != nil {
			fmt.Fprintln(&text, path, err)
		}
	}
	return keep(p.Name, "txt", text.String())
}

// keep saves text in a file that outlives the test. It returns the path, or why there is none.
func keep(name, extension, text string) string {
	path := keptPath(name, extension)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		return err.Error()
	}
	return path
}

func keptPath(name, extension string) string {
	return filepath.Join(os.TempDir(), fmt.Sprintf("barrage-%s-%d.%s", name, time.Now().UnixNano(), extension))
}
