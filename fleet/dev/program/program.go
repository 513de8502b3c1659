// Package program is the command line of barrage: its subcommands, their help and
// exit codes. A program chooses which of the heavy parts it contains. They take most
// of the build time, and a trial does not need them.
//
// Exit codes: 0 success, 1 error, 2 invalid usage or configuration, 3 the data directory
// is damaged, 4 it belongs to another node, another cluster or a newer version.
package program

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc/grpclog"

	"github.com/barrage-im/barrage/core"
	corecmd "github.com/barrage-im/barrage/core/cmd"
	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/federation"
	"github.com/barrage-im/barrage/federation/cmd/region"
	"github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/federation/cmd/webhook"
	filtercmd "github.com/barrage-im/barrage/filter/cmd"
	"github.com/barrage-im/barrage/fleet/bench"
	"github.com/barrage-im/barrage/fleet/bench/drill"
	"github.com/barrage-im/barrage/fleet/bench/heartbeat"
	"github.com/barrage-im/barrage/fleet/bench/heartbeat/simulate"
	"github.com/barrage-im/barrage/fleet/dev"
	"github.com/barrage-im/barrage/protocol/client/cmd/chat"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cmd/cert"
	"github.com/barrage-im/barrage/protocol/ops/cmd/config"
	"github.com/barrage-im/barrage/protocol/ops/cmd/token"
	"github.com/barrage-im/barrage/protocol/ops/cmd/version"
)

// Heavy are the optional parts of a program. The command of a part that is nil
// explains how to get it.
type Heavy struct {
	Fleet     ops.Run
	Predictor ops.Run
	// PredictorConfig returns a predictor's configuration with its defaults.
	PredictorConfig func() any
	// HeartbeatPlot draws the results of "barrage heartbeat simulate".
	HeartbeatPlot simulate.Plotter
}

// A Program is a set of subcommands.
type Program struct {
	commands  ops.Commands[ops.Run]
	processes config.Prototypes // processes whose configuration "barrage config" can show
}

// New returns a program with these heavy parts.
func New(heavy Heavy) *Program {
	p := &Program{processes: config.Prototypes{
		"core":       func() any { c := core.Default(); return &c },
		"dev":        func() any { c := dev.Default(); return &c },
		"edge-node":  func() any { c := edgenode.Default(); return &c },
		"federation": func() any { c := federation.Default(); return &c },
	}}
	if heavy.PredictorConfig != nil {
		p.processes["predictor"] = heavy.PredictorConfig
	}
	p.commands = ops.Commands[ops.Run]{
		List: []ops.Command[ops.Run]{
			{Name: "dev", Help: "everything in one process, for trials and development", Run: dev.Command},
			{Name: "core", Help: "a core node: replicated rooms", Run: corecmd.Run},
			{Name: "edge-node", Help: "an edge: accepts the connections of clients", Run: edgenode.Command},
			{Name: "federation", Help: "regions: their state, the admin API and the console", Run: federation.Command},
			{Name: "chat", Help: "send and read messages of a room in a terminal", Run: talk},
			{Name: "bench", Help: "put load on a running service, measure it, and check every message", Run: bench.Run},
			{Name: "room", Help: "show rooms, moderate them, change their policies", Run: room.Run},
			{Name: "region", Help: "drain a region, return it to service, or mark it as lost", Run: region.Run},
			{Name: "webhook", Help: "tell an application's back end what happens in rooms", Run: webhook.Run},
			{Name: "drill", Help: "cut a part of the cluster off the network, and measure what clients notice", Run: drill.Run},
			{Name: "heartbeat", Help: "how long a silent connection survives in clients' networks", Run: heartbeat.Command(simulate.Command(heavy.HeartbeatPlot))},
			{Name: "filter", Help: "make, check, test and roll out word lists", Run: filtercmd.Run},
			{Name: "fleet", Help: "manage what a fleet of clusters runs, and roll out new versions", Run: orMissing(heavy.Fleet)},
			{Name: "predictor", Help: "forecast a region's load for autoscalers, and test the forecasts", Run: orMissing(heavy.Predictor)},
			{Name: "token", Help: "create signing keys and tokens, and show the content of tokens", Run: token.Run},
			{Name: "cert", Help: "create the certificates of processes", Run: cert.Run},
			{Name: "config", Help: "check or show a process's configuration", Run: config.Command(p.processes)},
			{Name: "version", Help: "show the version of this program", Run: version.Run},
		},
		Head: "Barrage: messaging for live rooms.\n\nUsage: barrage COMMAND [flags]\n\n",
		Unknown: func(word, similar string, _ []string) error {
			return ops.Usagef("unknown command %q%s\nrun \"barrage help\" for all of them", word, similar)
		},
		Tail: "\n\"barrage COMMAND --help\" shows the details. Exit codes: 0 success, 1 error, 2 invalid usage or\n" +
			"configuration, 3 the data directory is damaged, 4 it belongs to another node, another cluster or a\nnewer version.\n",
	}
	return p
}

// talk runs chat, which also reads standard input.
func talk(ctx context.Context, args []string, stdout, _ io.Writer) error {
	return chat.Run(ctx, args, os.Stdin, stdout)
}

func orMissing(run ops.Run) ops.Run {
	if run != nil {
		return run
	}
	return func(context.Context, []string, io.Writer, io.Writer) error {
		return ops.Usagef("this program was built for a trial and does not have this command; " +
			"in the clone, \"make bin/barrage\" builds the complete program in a few minutes, and \"make install\" also installs it")
	}
}

// Main runs the command of this process and returns its exit code.
func (p *Program) Main() int {
	// gRPC logs every attempt to connect. Our processes already report the peers that
	// they cannot reach.
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, os.Stderr))
	ctx, stop := ops.Signals(context.Background())
	defer stop()
	return p.Run(ctx, os.Args[1:], os.Stdout, os.Stderr)
}

// Run runs a subcommand and returns the exit code.
func (p *Program) Run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	switch {
	case len(args) == 0 || args[0] == "help":
		args = []string{"--help"}
	case args[0] == "--version":
		args = append([]string{"version"}, args[1:]...)
	}
	run, rest, err := p.commands.Find(args)
	if unknown, ok := errors.AsType[*ops.UsageError](err); ok {
		_, _ = fmt.Fprintf(stderr, "barrage: %v\n", err)
		return unknown.ExitCode()
	}
	if err == nil {
		err = run(ctx, rest, stdout, stderr)
	}
	return exitCode(args[0], err, stdout, stderr)
}

// reportTimeout is how long a process waits until its last error has been written.
const reportTimeout = 5 * time.Second

func exitCode(name string, err error, stdout, stderr io.Writer) int {
	var help *ops.HelpRequested
	var coded interface{ ExitCode() int }
	switch {
	case err == nil, errors.Is(err, flag.ErrHelp):
		return 0
	case errors.As(err, &help):
		_, _ = io.WriteString(stdout, help.Text)
		return 0
	}
	// The reader of stderr may have stalled. The process must end anyway, because
	// only then can it be restarted.
	said := make(chan struct{})
	go func() {
		defer close(said)
		for line := range strings.SplitSeq(err.Error(), "\n") {
			_, _ = fmt.Fprintf(stderr, "barrage %s: %s\n", name, line)
		}
	}()
	select {
	case <-said:
	case <-time.After(reportTimeout):
	}
	if errors.As(err, &coded) {
		return coded.ExitCode()
	}
	return 1
}
