//go:build devonly

package main

import "github.com/barrage-im/barrage/protocol/ops/cli"

// "make run" leaves these commands out, so that its first build is quick.

func fleetCommand() *cli.Command     { return notBuilt("fleet") }
func predictorCommand() *cli.Command { return notBuilt("predictor") }

func notBuilt(name string) *cli.Command {
	const advice = `Not in this build; "make bin/barrage" builds the complete program`
	return &cli.Command{Name: name, Summary: advice, Action: cli.Refuse(advice)}
}
