// Tiers runs the tests of the given tiers, and prints the events of go test -json.
//
// Usage:
//
//	tiers [-list] [-race] [-packages PATTERNS] TIER[,TIER...] [flags of go test]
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
	flags := flag.NewFlagSet("tiers", flag.ContinueOnError)
	list := flags.Bool("list", false, "print the tests with their tiers, and run nothing")
	race := flags.Bool("race", false, "use the race detector, and only packages that have goroutines or locks")
	patterns := flags.String("packages", "./...", "package patterns, separated by spaces")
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
	p := newPlan(packages, tiers, *race)
	if len(p.selected) == 0 {
		return errors.New("no test in " + *patterns + " has the tier " + flags.Arg(0))
	}
	if *list {
		for _, t := range p.selected {
			fmt.Fprintln(stdout, t.tier, t.Package, t.Test)
		}
		return nil
	}
	return p.run(ctx, flags.Args()[1:], stdout)
}
