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

	cmd.Args = append(cmd.Args, b.filterFlags()...)
	cmd.Args = append(cmd.Args, flags...)
	return cmd
}

// filterFlags returns the flags that keep the unwanted tests from running. It lists as few names as it
// can, because a change of the list invalidates all cached results.
func (b *batch) filterFlags() []string {
	var unwanted []string
	for _, p := range b.packages {
		unwanted = append(unwanted, b.unwantedNames(p)...)
	}
	wanted := b.testNames()

	switch {
	case len(unwanted) == 0:
		return nil
	case len(unwanted) < len(wanted):
		return []string{"-skip", anyOf(unwanted)}
	default:
		return []string{"-run", anyOf(wanted)}
	}
}

// unwantedNames returns the tests of a package that were not selected, but that its binary would run. Only
// the tests of other tiers skip themselves, and quick ones never do.
func (b *batch) unwantedNames(p *pkg) (names []string) {
	selected := b.selection.tests(p, b.race)

	for _, t := range p.tests {
		isCompiled := (t.inRaceBuild || !b.race) && (t.inDevBuild || !b.selection.quick.usesDevBuild())
		wouldRun := t.tier == need.Quick || slices.Contains(b.selection.tiers, t.tier)
		if isCompiled && wouldRun && !slices.Contains(selected, t) {
			names = append(names, t.Test)
		}
	}
	return names
}

func anyOf(names []string) string { return "^(" + strings.Join(names, "|") + ")$" }

// goCommand returns a go command for the batch's packages.
func (b *batch) goCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Stderr = os.Stderr

	switch {
	case b.race:
		cmd.Args = append(cmd.Args, raceFlags()...)
		cmd.Env = append(cmd.Environ(), raceEnvironment...)
	case b.selection.quick.usesDevBuild():
		cmd.Args = append(cmd.Args, "-tags=grpcnotrace,"+devTag)
	}

	for _, p := range b.packages {
		cmd.Args = append(cmd.Args, p.path)
	}
	return cmd
}

func (b *batch) testNames() []string {
	var names []string
	for _, t := range b.tests() {
		names = append(names, t.Test)
	}
	return names
}

// tests returns the selected tests of the batch's packages.
func (b *batch) tests() (selected []test) {
	for _, p := range b.packages {
		selected = append(selected, b.selection.tests(p, b.race)...)
	}
	return selected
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
