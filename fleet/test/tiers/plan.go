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
	quick share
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
		inTier := slices.Contains(s.tiers, t.tier)
		inShare := t.tier != need.Quick || s.quick.includes(p, t)
		if named && inTier && inShare && s.race.selects(p, t) == race {
			selected = append(selected, t)
		}
	}
	return selected
}

// compiles reports whether a package without tests is compiled too, so that its build errors are found.
func (s selection) compiles(p *pkg) bool {
	wantsAllQuick := slices.Contains(s.tiers, need.Quick) && len(s.names) == 0 && s.race != raceOnly
	return wantsAllQuick && len(p.tests) == 0 && s.quick.includes(p, test{tier: need.Quick, inDevBuild: true})
}

// A plan is a sequence of runs of go test, in which each selected test occurs once.
type plan []*batch

func newPlan(packages []*pkg, s selection) (plan, error) {
	var shared, alone plan
	for _, race := range []bool{false, true} {
		wantedNames := (&batch{selection: s, race: race, packages: packages}).testNames()
		isWanted := func(name string) bool { return slices.Contains(wantedNames, name) }

		together := &batch{selection: s, race: race}
		for _, p := range packages {
			hasTests := len(s.tests(p, race)) > 0

			// go test filters all packages by the same names, so it cannot tell a test from its namesake in another package.
			hasNamesake := hasTests && slices.ContainsFunc(together.unwantedNames(p), isWanted)

			switch {
			case hasTests && p.alone, hasNamesake:
				alone = append(alone, &batch{selection: s, race: race, packages: []*pkg{p}})
			case hasTests, !race && s.compiles(p):
				together.packages = append(together.packages, p)
			}
		}

		if len(together.packages) > 0 {
			shared = append(shared, together)
		}
	}

	p := slices.Concat(shared, alone)
	return p, p.check(s)
}

// check rejects a selection that would pass because it runs nothing.
func (p plan) check(s selection) error {
	var selected []string
	for _, b := range p {
		selected = append(selected, b.testNames()...)
	}

	advice := ""
	if s.quick.usesDevBuild() {
		advice = "; if the tests need the Kubernetes libraries, use make test-kubernetes"
	}

	for _, name := range s.names {
		if !slices.Contains(selected, name) {
			return fmt.Errorf("no test is named %s; \"go run ./fleet/test/tiers -list all\" prints the names and tiers%s", name, advice)
		}
	}
	if len(selected) == 0 {
		return errors.New("no test is selected" + advice)
	}
	return nil
}

func (p plan) list(stdout io.Writer) {
	for _, b := range p {
		suffix := ""
		if b.race {
			suffix = " race"
		}
		for _, t := range b.tests() {
			fmt.Fprintln(stdout, t.tier, t.Package, t.Test+suffix)
		}
	}
}

// compileForRace fills the build cache for the batches that use the race detector.
func (p plan) compileForRace(ctx context.Context) (err error) {
	for _, b := range p {
		if b.race {
			err = errors.Join(err, b.compile(ctx))
		}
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
