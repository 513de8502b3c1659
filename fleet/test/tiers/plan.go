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

// A plan is one run of go test.
type plan struct {
	tiers    []need.TierName
	race     bool
	packages []string
	selected []test          // in the order of their packages
	skipped  map[testID]bool // tests of other tiers, which skip themselves
}

func newPlan(packages []*pkg, tiers []need.TierName, race bool) *plan {
	p := &plan{tiers: tiers, race: race, skipped: map[testID]bool{}}
	compileAll := !race && slices.Contains(tiers, need.Quick) // so that make test finds every build error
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
		if compileAll || len(p.selected) > before {
			p.packages = append(p.packages, pkg.path)
		}
	}
	return p
}

// command returns the go test command. The flags come last, so they override those of the plan.
func (p *plan) command(ctx context.Context, flags []string) *exec.Cmd {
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
	cmd.Args = slices.Concat(cmd.Args, p.packages, flags)
	return cmd
}

func (p *plan) run(ctx context.Context, flags []string, stdout io.Writer) error {
	cmd := p.command(ctx, flags)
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
