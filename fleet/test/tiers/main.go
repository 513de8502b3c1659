// Tiers runs the tests of the given tiers, and prints the events of go test -json.
//
// Usage:
//
//	tiers [flags] TIER[,TIER...] [flags of go test]
//
// A test declares its tier with need.Tier. That alone would make go test link every package,
// repeat the quick tests and report all others as skipped. So this program reads the
// declarations from the source, and runs only what was requested.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func main() {
	if err := run(context.Background(), os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "tiers:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout io.Writer) error {
	race := raceOff
	quick := shareAll
	flags := flag.NewFlagSet("tiers", flag.ContinueOnError)
	flags.Func("race", "auto: use the race detector for the servers; only: use it for all parts, and leave out the other tests", race.set)
	flags.Func("quick", "the share of the quick tests: dev or kubernetes, unraced or rest (default all)", quick.set)
	patterns := flags.String("packages", "./...", "package patterns, separated by spaces")
	names := flags.String("tests", "", "names of tests, separated by commas (default all)")
	list := flags.Bool("list", false, "print the tests with their tiers, and run nothing")
	compile := flags.Bool("compile", false, "fill the build cache for the race detector, and run nothing")
	noSkips := flags.Bool("no-skips", false, "treat a skipped test as a failure")
	failuresFile := flags.String("failures", "", "write the make variables that select the failed tests to this `file`")
	if err := flags.Parse(args); err != nil {
		return err
	}

	tiers, err := need.ParseTiers(flags.Arg(0))
	if err != nil {
		return err
	}
	packages, err := load(ctx, strings.Fields(*patterns))
	if err != nil {
		return err
	}

	testNames := strings.FieldsFunc(*names, func(r rune) bool { return r == ',' })
	p, err := newPlan(packages, selection{tiers: tiers, names: testNames, quick: quick, race: race})
	if err != nil {
		return fmt.Errorf("tier %s of %s: %w", flags.Arg(0), *patterns, err)
	}

	switch {
	case *list:
		p.list(stdout)
		return nil
	case *compile:
		return p.compileForRace(ctx)
	}

	failed := newFailures(*noSkips)
	err = p.run(ctx, flags.Args()[1:], stdout, failed)
	if failed.hasSkips {
		err = errors.Join(err, errors.New("tests were skipped, and NO_SKIPS is set"))
	}

	if *failuresFile != "" {
		err = errors.Join(err, os.WriteFile(*failuresFile, []byte(failed.selectors(packages)), 0o600))
	}
	return err
}
