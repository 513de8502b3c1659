package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A selection says which tests were requested.
type selection struct {
	tiers []need.TierName
	names []string // empty: all tests of the tiers
	race  raceMode
}

// tests returns the selected tests of a package for one kind of run: with the race detector if race
// is true, and otherwise without it. No test belongs to both kinds.
func (s selection) tests(p *pkg, race bool) []test {
	if s.race == raceOnly && !race {
		return nil
	}

	var selected []test
	for _, t := range p.tests {
		named := len(s.names) == 0 || slices.Contains(s.names, t.Test)
		needsRace := s.race != raceOff && canFindRace(p, t)
		if named && slices.Contains(s.tiers, t.tier) && needsRace == race {
			selected = append(selected, t)
		}
	}
	return selected
}

// A plan is a sequence of runs of go test, in which each selected test occurs once.
type plan []*batch

func newPlan(packages []*pkg, s selection) (plan, error) {
	// make test also compiles packages without tests, so that it finds every build error.
	compileAll := s.race == raceOff && slices.Contains(s.tiers, need.Quick) && len(s.names) == 0

	var shared, alone plan
	for _, race := range []bool{false, true} {
		together := &batch{selection: s, race: race}
		for _, p := range packages {
			tests := s.tests(p, race)

			switch {
			case len(tests) > 0 && p.alone:
				alone = append(alone, &batch{selection: s, race: race, packages: []*pkg{p}, tests: tests})
			case len(tests) > 0, compileAll && !race:
				together.packages = append(together.packages, p)
				together.tests = append(together.tests, tests...)
			}
		}

		if len(together.packages) > 0 {
			shared = append(shared, together)
		}
	}

	p := slices.Concat(shared, alone)
	return p, p.check(s.names)
}

// check rejects a selection that would pass because it runs nothing.
func (p plan) check(names []string) error {
	var selected []string
	for _, b := range p {
		selected = append(selected, b.testNames()...)
	}

	for _, name := range names {
		if !slices.Contains(selected, name) {
			return fmt.Errorf("no test is named %s; \"go run ./fleet/test/tiers -list all\" prints the names and tiers", name)
		}
	}
	if len(selected) == 0 {
		return errors.New("no test is selected")
	}
	return nil
}

func (p plan) list(stdout io.Writer) {
	for _, b := range p {
		suffix := ""
		if b.race {
			suffix = " race"
		}
		for _, t := range b.tests {
			fmt.Fprintln(stdout, t.tier, t.Package, t.Test+suffix)
		}
	}
}

func (p plan) compile(ctx context.Context) (err error) {
	for _, b := range p {
		err = errors.Join(err, b.compile(ctx))
	}
	return err
}

// run runs all batches, even if one fails.
func (p plan) run(ctx context.Context, flags []string, stdout io.Writer, failed *failures) (err error) {
	for _, b := range p {
		err = errors.Join(err, b.run(ctx, flags, stdout, failed))
	}
	return err
}
