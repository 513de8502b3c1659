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
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A plan says which tests to run.
type plan struct {
	tiers    []need.TierName
	race     bool
	batches  [][]string      // the packages of each run of go test
	selected []test          // in the order of their packages
	skipped  map[testID]bool // tests of other tiers, which skip themselves
}

func newPlan(packages []*pkg, tiers []need.TierName, race bool) *plan {
	p := &plan{tiers: tiers, race: race, skipped: map[testID]bool{}}
	compileAll := !race && slices.Contains(tiers, need.Quick) // so that make test finds every build error
	var together []string
	for _, pkg := range packages {
		if race && (!pkg.concurrent || pkg.noRace) {
			continue
		}
		before := len(p.selected)
		for _, t := range pkg.tests {
			if slices.Contains(tiers, t.tier) {
				p.selected = append(p.selected, t)
			} else if t.tier != need.Quick {
				p.skipped[t.testID] = true
			}
		}
		if hasTests := len(p.selected) > before; hasTests && pkg.alone {
			p.batches = append(p.batches, []string{pkg.path})
		} else if hasTests || compileAll {
			together = append(together, pkg.path)
		}
	}
	if len(together) > 0 {
		p.batches = slices.Insert(p.batches, 0, together)
	}
	return p
}

// command returns the go test command. The flags come last, so they override those of the plan.
func (p *plan) command(ctx context.Context, packages, flags []string) *exec.Cmd {
	var names, tiers []string
	for _, t := range p.selected {
		names = append(names, t.Test)
	}
	for _, tier := range p.tiers {
		tiers = append(tiers, string(tier))
	}
	cmd := exec.CommandContext(ctx, "go", "test", "-json", "-vet=off")
	cmd.Env = append(os.Environ(), need.TiersVariable+"="+strings.Join(tiers, ","))
	if p.race {
		cmd.Args = append(cmd.Args, "-race")
		cmd.Env = append(cmd.Env, "CGO_ENABLED=1")
	}
	if !slices.Contains(p.tiers, need.Quick) { // quick tests never skip themselves
		cmd.Args = append(cmd.Args, "-run", "^("+strings.Join(names, "|")+")$")
	}
	cmd.Args = slices.Concat(cmd.Args, packages, flags)
	return cmd
}

// run runs all batches, even if one fails.
func (p *plan) run(ctx context.Context, flags []string, stdout io.Writer) (err error) {
	for _, packages := range p.batches {
		err = errors.Join(err, p.runCommand(p.command(ctx, packages, flags), stdout))
	}
	return err
}

func (p *plan) runCommand(cmd *exec.Cmd, stdout io.Writer) error {
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	err = p.copyEvents(stdout, events)
	_ = events.Close() // if the copy has failed, this ends go test
	if err := errors.Join(err, cmd.Wait()); err != nil {
		return fmt.Errorf("go test: %w", err)
	}
	return nil
}

// copyEvents copies all events except those of skipped tiers.
func (p *plan) copyEvents(to io.Writer, from io.Reader) error {
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, maxEventBytes)
	for lines.Scan() {
		var id testID
		if json.Unmarshal(lines.Bytes(), &id) == nil && p.skipped[id] {
			continue
		}
		if _, err := fmt.Fprintln(to, lines.Text()); err != nil {
			return err
		}
	}
	return lines.Err()
}

// maxEventBytes is far above the 4 KiB at which go test splits a line of output.
const maxEventBytes = 16 << 20
