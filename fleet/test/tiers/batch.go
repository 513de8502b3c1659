package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// maxEventBytes is far above the 4 KiB at which go test splits a line of output.
const maxEventBytes = 16 << 20

// A batch is one run of go test.
type batch struct {
	selection selection
	race      bool
	packages  []*pkg
	tests     []test
}

func (b *batch) run(ctx context.Context, flags []string, stdout io.Writer, failed *failures) error {
	failed.expect(len(b.packages))

	cmd := b.testCommand(ctx, flags)
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}

	err = b.copyEvents(stdout, events, failed)
	_ = events.Close() // if the copy has failed, this ends go test
	if err := errors.Join(err, cmd.Wait()); err != nil {
		return fmt.Errorf("go test: %w", err)
	}
	return nil
}

// compile compiles the tests without linking them, because Go does not cache test binaries.
func (b *batch) compile(ctx context.Context) error {
	return b.goCommand(ctx, "list", "-export", "-test").Run()
}

// testCommand returns the go test command. The flags come last, so they override those of the batch.
func (b *batch) testCommand(ctx context.Context, flags []string) *exec.Cmd {
	cmd := b.goCommand(ctx, "test", "-json", "-vet=off")
	if b.race {
		cmd.Args = append(cmd.Args, "-shuffle=on") // another order lets other tests overlap
	} else {
		// Most tests wait, so several packages can share a CPU. Under the race detector, that would starve their clusters.
		cmd.Args = append(cmd.Args, fmt.Sprint("-p=", max(4, runtime.GOMAXPROCS(0))))
	}

	var tiers []string
	for _, tier := range b.selection.tiers {
		tiers = append(tiers, string(tier))
	}
	cmd.Env = append(cmd.Environ(), need.TiersVariable+"="+strings.Join(tiers, ","))

	// Quick tests never skip themselves, so only a list of names keeps them out. If all of them run,
	// the list is omitted, because each new test would change it and invalidate all cached results.
	runsAllQuick := slices.Contains(b.selection.tiers, need.Quick) && len(b.selection.names) == 0 && b.selection.race != raceAuto
	if !runsAllQuick {
		cmd.Args = append(cmd.Args, "-run", "^("+strings.Join(b.testNames(), "|")+")$")
	}

	cmd.Args = append(cmd.Args, flags...)
	return cmd
}

// goCommand returns a go command for the batch's packages.
func (b *batch) goCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Stderr = os.Stderr

	if b.race {
		cmd.Args = append(cmd.Args, raceFlags()...)
		cmd.Env = append(cmd.Environ(), "CGO_ENABLED=1")
	}

	for _, p := range b.packages {
		cmd.Args = append(cmd.Args, p.path)
	}
	return cmd
}

func (b *batch) testNames() []string {
	var names []string
	for _, t := range b.tests {
		names = append(names, t.Test)
	}
	return names
}

// copyEvents copies and records all events, except those of tests that skip themselves because of their tier.
func (b *batch) copyEvents(to io.Writer, from io.Reader, failed *failures) error {
	inOtherTier := map[testID]bool{}
	for _, p := range b.packages {
		for _, t := range p.tests {
			inOtherTier[t.testID] = t.tier != need.Quick && !slices.Contains(b.selection.tiers, t.tier)
		}
	}

	lines := bufio.NewScanner(from)
	lines.Buffer(nil, maxEventBytes)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) == nil {
			if inOtherTier[e.testID] {
				continue
			}
			failed.record(e)
		}

		if _, err := fmt.Fprintln(to, lines.Text()); err != nil {
			return err
		}
	}
	return lines.Err()
}
