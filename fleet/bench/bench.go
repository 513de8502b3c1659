// Package bench is the command "barrage bench". It puts load on a running service from
// outside, measures it, and checks every message. A run in which messages are lost,
// duplicated, reordered or never answered is an error, whatever its speed.
package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/protocol/ops"
)

// modes returns the kinds of benchmarks. It is not a variable, because the help of each
// mode refers to it.
func modes() *ops.Commands[ops.Run] {
	mode := func(name string, load func(*run, context.Context) error, help string) ops.Command[ops.Run] {
		return ops.Command[ops.Run]{Name: name, Help: help, Run: func(ctx context.Context, args []string, stdout, stderr io.Writer) error {
			return runMode(ctx, name, load, args, stdout, stderr)
		}}
	}
	return &ops.Commands[ops.Run]{Of: "bench", Head: "Modes\n", Tail: "\nFlags\n", List: []ops.Command[ops.Run]{
		mode("fanout", (*run).fanout, "members listen, publishers send at a steady rate"),
		mode("publish", (*run).publish, "publishers keep a number of messages outstanding: durable throughput"),
		mode("idle", (*run).idle, "members connect, join and wait: processor time and memory per connection"),
		mode("storm", (*run).storm, "all members are disconnected at once, and resume while messages flow"),
		{Name: "soak", Help: "SDK clients in every region send messages while you test failures of the\nservers; it has its own flags: barrage bench soak --help", Run: soak.Command},
	}}
}

// Run runs one benchmark. It writes progress and a summary to stderr, and the report as
// JSON to stdout or to the file named by --json.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		_, err := parse("MODE", args) // --help lists the flags too
		return cmp.Or(err, ops.Usagef("name a mode first, such as fanout; see barrage bench --help"))
	}
	command, args, err := modes().Find(args)
	if err != nil {
		return err
	}
	return command(ctx, args, stdout, stderr)
}

func runMode(ctx context.Context, mode string, load func(*run, context.Context) error, args []string, stdout, stderr io.Writer) error {
	opt, err := parse(mode, args)
	if err != nil {
		return err
	}
	r, err := newRun(opt, stderr)
	if err != nil {
		return err
	}
	defer r.close()
	if err := load(r, ctx); err != nil {
		return fmt.Errorf("bench %s: %w", opt.mode, err)
	}
	report := r.report()
	report.print(stderr)
	if err := ops.SaveJSON(opt.JSON, stdout, report); err != nil {
		return err
	}
	if len(report.Problems) > 0 {
		return fmt.Errorf("%w: %s", ledger.ErrDelivery, strings.Join(report.Problems, "; "))
	}
	return nil
}

// Tokens makes the token issuer for soak.Run.
func Tokens(f soak.TokenFlags) (*soak.Issuer, error) { return soak.NewIssuer(f) }
