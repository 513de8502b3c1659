//go:build !devonly

package main

import (
	fleetcmd "github.com/barrage-im/barrage/fleet/cmd"
	predictorcmd "github.com/barrage-im/barrage/predictor/cmd"
	_ "github.com/barrage-im/barrage/protocol/peer/mesh/xds" // core nodes may be named by a control plane
)

// These commands and xDS take half of the time of a first build.
var fleetCommand, predictorCommand = fleetcmd.Command, predictorcmd.Command
