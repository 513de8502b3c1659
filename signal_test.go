package main

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// asProgram is the environment variable that makes this test binary run as barrage.
const asProgram = "TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
	}
	m.Run()
}

// begin starts the program as a separate process, after change has modified the
// command.
func begin(t *testing.T, change func(*exec.Cmd), args ...string) (*exec.Cmd, *bufio.Scanner) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a server as a process")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, os.Args[0], args...)
	cmd.Env = append(os.Environ(), asProgram+"=1")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout // the same pipe
	change(cmd)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd, bufio.NewScanner(out)
}

func TestServersTakeHangupsAsReload(t *testing.T) {
	need.Tier(t, need.Slow)
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, role := range []pki.Role{pki.Core, pki.Edge, pki.Federation} {
		c, err := ca.Issue(role, "x1", []string{"127.0.0.1"}, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Write(filepath.Join(dir, string(role))); err != nil {
			t.Fatal(err)
		}
	}
	as := func(role pki.Role, args ...string) []string {
		return append(args, "--tls", filepath.Join(dir, string(role)), "--ops-listen", "off")
	}
	for _, c := range []struct {
		args  []string
		ready string
	}{
		{as(pki.Core, "core", "--node", "x1", "--bootstrap", "--listen", "127.0.0.1:0", "--data", filepath.Join(dir, "data")), "core node serves"},
		{as(pki.Edge, "edge-node", "--name", "x1", "--listen-http", "127.0.0.1:0", "--core", "127.0.0.1:1", "--drain", "0s"), "edge serves"},
		{as(pki.Federation, "federation", "--name", "x1", "--listen", "127.0.0.1:0", "--core", "127.0.0.1:1"), "federation serves"},
		{[]string{"dev", "--log-level", "info", "--http", "127.0.0.1:0", "--tcp", "127.0.0.1:0"}, "Ctrl-C"},
	} {
		t.Run(c.args[0], func(t *testing.T) {
			t.Parallel()
			cmd, lines := begin(t, func(*exec.Cmd) {}, c.args...)
			var output []string
			until := func(what string) {
				for lines.Scan() {
					output = append(output, lines.Text())
					if strings.Contains(lines.Text(), what) {
						return
					}
				}
				t.Fatalf("%v, before it said %q:\n%s", cmd.Wait(), what, strings.Join(output, "\n"))
			}
			until(c.ready)
			for range 2 { // it continues after the first one
				if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
					t.Fatal(err)
				}
				until("SIGHUP")
			}
			if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			for lines.Scan() { // to its end
				output = append(output, lines.Text())
			}
			if err := cmd.Wait(); err != nil {
				t.Errorf("%v\n%s", err, strings.Join(output, "\n"))
			}
		})
	}
}
