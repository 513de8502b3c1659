// Command barrage is Barrage: every process and every tool is one of its
// subcommands.
package main

import (
	"os"

	"github.com/barrage-im/barrage/fleet/bench/heartbeat/simulate"
	fleetcmd "github.com/barrage-im/barrage/fleet/cmd"
	"github.com/barrage-im/barrage/fleet/dev/program"
	"github.com/barrage-im/barrage/predictor"
	predictorcmd "github.com/barrage-im/barrage/predictor/cmd"
	"github.com/barrage-im/barrage/predictor/study/plot"
	_ "github.com/barrage-im/barrage/protocol/peer/mesh/xds" // core nodes may be named by a control plane
)

// whole is the program with all of its commands.
var whole = program.New(program.Heavy{
	Fleet:           fleetcmd.Run,
	Predictor:       predictorcmd.Run,
	PredictorConfig: func() any { c := predictor.Default(); return &c },
	HeartbeatPlot: simulate.Plotter{
		Check: plot.CheckName,
		Draw:  func(file string, p simulate.Picture) error { return plot.Heartbeats(file, plot.HeartbeatData(p)) },
	},
})

func main() { os.Exit(whole.Main()) }
