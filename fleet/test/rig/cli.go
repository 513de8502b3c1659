package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// CommandTimeout bounds one command on a busy machine.
const CommandTimeout = 30 * time.Second

// A CLI runs the commands of a barrage binary as an operator. Its methods return standard output
// and standard error together.
type CLI struct {
	Program string
	Server  string   // address of a core node
	Dir     string   // has the operator's certificate
	Env     []string // added to the environment of the caller
}

// CLI returns the working tree's commands, directed at one of the core nodes.
func (c *Cluster) CLI(t T, core int) CLI {
	t.Helper()
	return CLI{Program: Binary(t), Server: c.Addresses[core], Dir: c.OperatorDir}
}

// Run runs a command against the core node. It must succeed.
func (c CLI) Run(t T, args ...string) string {
	t.Helper()
	return c.RunLocal(t, c.withServer(args)...)
}

// Try runs a command against the core node. It may fail.
func (c CLI) Try(t T, args ...string) (string, error) {
	return c.TryLocal(t, c.withServer(args)...)
}

// RunLocal runs a command without adding --server and --tls. It must succeed.
func (c CLI) RunLocal(t T, args ...string) string {
	t.Helper()
	out, err := c.TryLocal(t, args...)
	if err != nil {
		t.Fatalf("barrage %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// TryLocal runs a command without adding --server and --tls. It may fail.
func (c CLI) TryLocal(t T, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), CommandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.Program, args...)
	cmd.Env = append(os.Environ(), c.Env...)
	out, err := cmd.CombinedOutput()
	if err == nil {
		out = electionWarning.ReplaceAll(out, nil)
	}
	return string(out), err
}

// electionWarning is what a command adds to its result if it happens to run during an election. A test cannot rule that out.
var electionWarning = regexp.MustCompile(`(?m)^.*warning: core node \S+ has no contact with a leader,.*\n`)

// Refused runs a command against the core node. It must fail, and print all of the reasons.
func (c CLI) Refused(t T, reasons []string, args ...string) {
	t.Helper()
	out, err := c.Try(t, args...)
	if err == nil {
		t.Errorf("barrage %s was not refused:\n%s", strings.Join(args, " "), out)
	}
	for _, reason := range reasons {
		if !strings.Contains(out, reason) {
			t.Errorf("barrage %s does not say %q:\n%s", strings.Join(args, " "), reason, out)
		}
	}
}

// AwaitLevel waits until the cluster has reached a level, or a higher one.
func (c CLI) AwaitLevel(t T, level int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*Timeout)
	defer cancel()
	Eventually(t, ctx, fmt.Sprint("wait for level ", level), func() error {
		var used int
		out := c.Run(t, "core", "level")
		if _, err := fmt.Sscanf(out, "level %d", &used); err != nil || used < level {
			return errors.New(out)
		}
		return nil
	})
}

func (c CLI) withServer(args []string) []string {
	return slices.Concat(args, []string{"--server", c.Server, "--tls", c.Dir})
}
