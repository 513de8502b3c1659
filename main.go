// Command barrage is Barrage: every server and every tool is one of its subcommands.
package main

import (
	"context"
	"io"
	"os"

	"google.golang.org/grpc/grpclog"

	corecmd "github.com/barrage-im/barrage/core/cmd"
	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/federation"
	"github.com/barrage-im/barrage/federation/cmd/event"
	"github.com/barrage-im/barrage/federation/cmd/placement"
	"github.com/barrage-im/barrage/federation/cmd/region"
	"github.com/barrage-im/barrage/federation/cmd/room"
	"github.com/barrage-im/barrage/federation/cmd/status"
	"github.com/barrage-im/barrage/federation/cmd/webhook"
	filtercmd "github.com/barrage-im/barrage/filter/cmd"
	"github.com/barrage-im/barrage/fleet/bench"
	"github.com/barrage-im/barrage/fleet/bench/heartbeat"
	"github.com/barrage-im/barrage/fleet/dev"
	"github.com/barrage-im/barrage/fleet/drill"
	"github.com/barrage-im/barrage/fleet/serve"
	"github.com/barrage-im/barrage/protocol/cmd/cert"
	"github.com/barrage-im/barrage/protocol/cmd/chat"
	"github.com/barrage-im/barrage/protocol/cmd/config"
	"github.com/barrage-im/barrage/protocol/cmd/token"
	"github.com/barrage-im/barrage/protocol/cmd/track"
	"github.com/barrage-im/barrage/protocol/cmd/version"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// commands returns the tree of all commands. Each part describes its own.
func commands() *cli.Command {
	root := &cli.Command{
		Name: cli.Program, Summary: "Barrage: self-hosted messaging for live rooms",
		About: `
Exit codes: 0 success, 1 error, 2 invalid usage or configuration, 3 the data directory is
damaged, 4 it belongs to another node, another cluster or a newer version.`,
		Examples: `
# Start a dev server, and chat in a second terminal:
barrage dev
barrage chat lobby`,
	}
	group := func(heading string, commands ...*cli.Command) {
		for _, c := range commands {
			c.Group = heading
		}
		root.Commands = append(root.Commands, commands...)
	}
	group("Get started", dev.Command(), serve.Command(), chat.Command())
	group("Servers", corecmd.Command(region.WriteFailover), edgenode.Command(), federation.Command(), predictorCommand())
	group("Rooms and moderation", room.Command(), track.Command(), filtercmd.Command(), webhook.Command())
	group("Clusters", status.Command(), region.Command(), placement.Command(), event.Command(), fleetCommand())
	group("Credentials and settings", token.Command(), cert.Command(), cli.Contexts(), config.Command(root))
	group("Tests and measurements", bench.Command(), drill.Command(), heartbeat.Command())
	group("Other commands", cli.Completion(), version.Command())
	return root
}

// run runs a command line, and returns the exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] == "--version" {
		args = append([]string{"version"}, args[1:]...)
	}
	return commands().Main(ctx, args, stdout, stderr)
}

func main() {
	// gRPC logs every attempt to connect. Our processes already report the peers that
	// they cannot reach.
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, os.Stderr))
	ctx, stop := ops.Signals(context.Background())
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}
