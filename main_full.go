//go:build !devonly

package main

import (
	fleetcmd "github.com/barrage-im/barrage/fleet/cmd"
	predictorcmd "github.com/barrage-im/barrage/predictor/cmd"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	_ "github.com/barrage-im/barrage/protocol/peer/mesh/xds" // core nodes may be named by a control plane
)

// These commands and xDS take half of the time of a first build.

func fleetCommand() *cli.Command { return cli.Raw("fleet", "See its help", fleetcmd.Run) }

func predictorCommand() *cli.Command { return cli.Raw("predictor", "See its help", predictorcmd.Run) }
