//go:build linux

package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/lab/netns"
)

// A tutorial is a page of the documentation whose commands are run unchanged, section by
// section. As in a reader's shell, the working directory and the variables are kept
// between commands.
type tutorial struct {
	t        *testing.T
	commands []typed           // in their order
	names    *strings.Replacer // replaces the page's example.com with the lab's names
	edit     func(file string) // what the reader does in $EDITOR
	dir      string            // the reader's directory
	state    string            // the shell's state between two commands
	env      []string
	resolver string        // the shell's resolv.conf; empty: the machine's
	network  string        // the shell's network namespace; empty: the machine's
	crashes  chan struct{} // the harness's crashed
}

type typed struct{ section, text string }

// readTutorial reads the commands in a page's code blocks: lines that begin with "$ ",
// and continuation lines that begin with "> ".
func readTutorial(t *testing.T, page string) []typed {
	t.Helper()
	b, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return parseTutorial(string(b))
}

func parseTutorial(text string) (commands []typed) {
	heading, code := "", false
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\n")
		switch {
		case strings.HasPrefix(line, "```"):
			code = !code
		case !code && strings.HasPrefix(line, "#"):
			heading = strings.TrimSpace(strings.TrimLeft(line, "#"))
		case code && strings.HasPrefix(line, "$ "):
			commands = append(commands, typed{heading, line[2:]})
		case code && strings.HasPrefix(line, "> ") && len(commands) > 0:
			commands[len(commands)-1].text += "\n" + line[2:]
		}
	}
	return commands
}

// follow runs the commands of a section and returns their output. A command that fails
// ends the test.
func (u *tutorial) follow(section string) string {
	u.t.Helper()
	var out strings.Builder
	ran := 0
	for _, c := range u.commands {
		if c.section != section {
			continue
		}
		ran++
		if file, ok := strings.CutPrefix(c.text, "$EDITOR "); ok {
			u.edit(filepath.Join(u.where(), file))
			continue
		}
		if server, ok := strings.CutSuffix(c.text, " &"); ok {
			u.serve(server)
			continue
		}
		out.WriteString(u.sh(c.text))
	}
	if ran == 0 {
		u.t.Fatalf("the page has no section %q with commands", section)
	}
	return out.String()
}

// where is the folder that the reader's shell is in.
func (u *tutorial) where() string {
	b, err := os.ReadFile(filepath.Join(u.state, "dir"))
	if err != nil {
		return u.dir
	}
	return strings.TrimSpace(string(b))
}

// sh runs one command in the reader's shell.
func (u *tutorial) sh(command string) string {
	u.t.Helper()
	out, err := u.try(command)
	if err != nil {
		u.t.Fatalf("$ %s\n%s\n%v", command, out, err)
	}
	return out
}

// command finds the first command of the page that begins with the given text.
func (u *tutorial) command(beginning string) string {
	u.t.Helper()
	i := slices.IndexFunc(u.commands, func(c typed) bool { return strings.HasPrefix(c.text, beginning) })
	if i < 0 {
		u.t.Fatalf("the page has no command that begins with %q", beginning)
	}
	return u.commands[i].text
}

// commandLimit ends a command that hangs, so that the later sections still run.
const commandLimit = 11 * time.Minute

func (u *tutorial) try(command string) (string, error) {
	began := time.Now()
	command = u.names.Replace(command)
	var out bytes.Buffer
	cmd := u.shell(command, &out)
	hung := time.AfterFunc(commandLimit, func() { _ = cmd.Cancel() }) // Wait reports it
	defer hung.Stop()
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	var err error
	select {
	case err = <-exited:
	case <-u.crashes:
		_ = cmd.Cancel()
		err = <-exited
		u.t.Fatalf("a background process exited, so this command was stopped (%v):\n$ %s\n%s", err, command, indent(out.String()))
	}
	first, _, _ := strings.Cut(command, "\n")
	u.t.Logf("%6.1f s  $ %s\n%s", time.Since(began).Seconds(), first, indent(out.String()))
	return out.String(), err
}

// shell starts a command in the state that the last one left. The variables are saved by
// a rename, because a task may be reading them.
func (u *tutorial) shell(command string, out io.Writer) *exec.Cmd {
	u.t.Helper()
	script := fmt.Sprintf(`[ ! -f %[1]q/env ] || . %[1]q/env; cd %[2]q
trap 'code=$?; export -p > %[1]q/env.$$; mv %[1]q/env.$$ %[1]q/env; pwd > %[1]q/dir; exit $code' EXIT
set -eo pipefail
%[3]s`, u.state, u.where(), command)
	private := syscall.SysProcAttr{Setpgid: true}
	if u.resolver != "" { // only this shell sees the mount
		private.Unshareflags = syscall.CLONE_NEWNS
		script = fmt.Sprintf("mount --no-mtab --bind %q /etc/resolv.conf || exit\n", u.resolver) + script
	}
	cmd := exec.CommandContext(u.t.Context(), "bash", "-c", script)
	cmd.SysProcAttr = &private
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // with its children
	cmd.Env = append(os.Environ(), u.env...)
	cmd.Dir = u.dir
	cmd.Stdout, cmd.Stderr = out, out
	start := cmd.Start
	if u.network != "" {
		start = func() error { return netns.Do(u.network, cmd.Start) }
	}
	if err := start(); err != nil {
		u.t.Fatal(err)
	}
	return cmd
}

// indent shows the end of what a command printed.
func indent(s string) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	if limit := 50; len(lines) > limit {
		lines = append([]string{"…"}, lines[len(lines)-limit:]...)
	}
	return "          " + strings.Join(lines, "\n          ")
}
