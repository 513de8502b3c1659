// Package bench is the command "barrage bench". It puts load on a running service from
// outside, measures it, and checks every message. A run in which messages are lost,
// duplicated, reordered or never answered is an error, whatever its speed.
package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"github.com/barrage-im/barrage/protocol/client/cmd/bench/ledger"
	"github.com/barrage-im/barrage/protocol/client/cmd/bench/soak"
	"github.com/barrage-im/barrage/protocol/ops"
)

const usage = `Usage: barrage bench MODE [flags]

Modes
  fanout   members listen, publishers send at a steady rate
  publish  publishers keep a number of messages outstanding: durable throughput
  idle     members connect, join and wait: processor time and memory per connection
  storm    members are cut all at once and resume while messages flow
  soak     SDK clients in every region send messages while you test failures of the
           servers; it has its own flags: barrage bench soak --help

Flags
`

// modes are the kinds of benchmarks.
var modes = map[string]func(*run, context.Context) error{
	"fanout":  (*run).fanout,
	"publish": (*run).publish,
	"idle":    (*run).idle,
	"storm":   (*run).storm,
}

// Run runs one benchmark. It writes progress and a summary to stderr, and the report as
// JSON to stdout or to the file named by --json.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	if len(args) > 0 && args[0] == "soak" {
		return soak.Command(ctx, args[1:], stdout, stderr, Tokens)
	}
	opt, err := parse(args, stderr)
	if errors.Is(err, flag.ErrHelp) {
		return nil
	}
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	r, err := newRun(opt, stderr)
	if err != nil {
		return err
	}
	defer r.close()
	if err := modes[opt.mode](r, ctx); err != nil {
		return fmt.Errorf("bench %s: %w", opt.mode, err)
	}
	report := r.report()
	report.print(stderr)
	if err := ops.SaveJSON(opt.json, stdout, report); err != nil {
		return err
	}
	if len(report.Problems) > 0 {
		return fmt.Errorf("%w: %s", ledger.ErrDelivery, strings.Join(report.Problems, "; "))
	}
	return nil
}
