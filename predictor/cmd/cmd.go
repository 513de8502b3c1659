// Package cmd implements "barrage predictor". It runs the service, or one of the tools
// that test forecasts and autoscaling on past load.
package cmd

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"github.com/barrage-im/barrage/predictor"
	"github.com/barrage-im/barrage/protocol/ops"
)

// streams are the inputs and outputs of a tool. Results go to out; remarks and warnings
// go to err.
type streams struct {
	in       io.Reader
	out, err io.Writer
}

type tool = func(ctx context.Context, s streams, args []string) error

var tools = ops.Commands[tool]{
	Of: "predictor", Head: "\nTools:\n",
	Unknown: func(word, _ string, names []string) error {
		return ops.Usagef("predictor %.40s: use one of %s, or flags for the service alone", word, strings.Join(names, ", "))
	},
	List: []ops.Command[tool]{
		{Name: "backtest", Help: "test how accurate forecasts of a past load would have been:\nbarrage predictor backtest load.csv --plot backtest.svg", Run: backtestTool},
		{Name: "simulate", Help: "test what autoscaling would have cost for a past load:\nbarrage predictor simulate load.csv --plot simulate.svg", Run: simulateTool},
		{Name: "serve-lines", Help: "answer a program's requests for forecasts and replicas, as JSON lines:\nbarrage predictor serve-lines", Run: linesTool},
	},
}

// Run runs the tool named by the first argument. All other arguments are for the service.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		run, rest, err := tools.Find(args)
		if err != nil {
			return err
		}
		return run(ctx, streams{os.Stdin, stdout, stderr}, rest)
	}
	err := predictor.Command(ctx, args, stdout, stderr)
	if help, ok := errors.AsType[*ops.HelpRequested](err); ok {
		help.Text += tools.Help()
	}
	return err
}
