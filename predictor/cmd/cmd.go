// Package cmd implements "barrage predictor". It runs the service, or one of the tools
// that test forecasts and autoscaling on past load.
package cmd

import (
	"context"

	"github.com/barrage-im/barrage/predictor"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// Command returns the command.
func Command() *cli.Command {
	const (
		research = "Research tools"
		sources  = `
Each FILE is a table of times and values, - for standard input, or made:KIND for a generated
load. With --prometheus and --query, the series comes from Prometheus instead.`
	)
	return &cli.Command{
		Name: "predictor", Summary: "Run a predictor, which forecasts a region's load for the autoscaler",
		Examples: "barrage predictor -f predictor.yaml",
		Action: cli.Serve(predictor.Default, func(ctx context.Context, c *cli.Call, cfg *predictor.Config) error {
			return predictor.Run(ctx, *cfg, c.Out)
		}),
		Commands: []*cli.Command{
			{
				Name: "backtest", Args: "[FILE...]", Summary: "Test how accurate the forecasts of a past load would have been", About: sources,
				Examples: "barrage predictor backtest load.csv --plot backtest.svg",
				Action:   cli.Do(func() backtestOptions { return backtestOptions{Source: defaultSource(), Horizon: 15} }, interruptible(backtestTool)),
			},
			{
				Name: "simulate", Args: "[FILE...]", Summary: "Test what autoscaling would have cost for a past load",
				About: sources + `

Without a series, it replays a generated nightly show with a plain HPA, with EMD-ARIMA alone and
with the default ensemble, and draws the result into ` + showPlot + ` or the file of --plot.`,
				Examples: "barrage predictor simulate\nbarrage predictor simulate load.csv --startup 90s --plot simulate.svg",
				Action:   cli.Do(defaultSimulate, interruptible(simulateTool)),
			},
			{
				Name: "serve-lines", Group: research, Summary: "Serve forecasts and replica counts as JSON Lines", OnlyJSON: true,
				About:    "It reads standard input. docs/reference/predictor.md describes the lines.",
				Examples: "barrage predictor serve-lines < requests.jsonl",
				Action:   cli.Do(nil, interruptible(linesTool)),
			},
		},
	}
}
