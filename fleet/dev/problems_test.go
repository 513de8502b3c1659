package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	corecmd "github.com/barrage-im/barrage/core/cmd"
	edgenode "github.com/barrage-im/barrage/edge-node"
	statuscmd "github.com/barrage-im/barrage/federation/cmd/status"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestStatusShowsProblemsOfAnEmbeddingProcess(t *testing.T) {
	need.Tier(t, need.Slow)
	v := startVideoSite(t)
	cfg := edgenode.Default()
	cfg.Name, cfg.Region, cfg.Core, cfg.Listen.HTTP = "embedded", v.f.sites[0].region, []string{v.f.sites[0].address}, "127.0.0.1:0"
	secure, err := v.f.credentials(pki.Edge, cfg.Name)
	v.must(err)
	var fixed atomic.Bool
	edge, err := edgenode.Start(t.Context(), cfg, edgenode.Options{Credentials: secure, Problems: func() map[string]error {
		if fixed.Load() {
			return map[string]error{"backup-too-old": nil}
		}
		return map[string]error{"backup-too-old": errors.New("the bucket is full")}
	}})
	v.must(err)
	t.Cleanup(edge.Close)
	shows := func(want string) {
		await.Success(t, "the status has "+want, func() error {
			var out strings.Builder
			code := statuscmd.Command().Main(t.Context(), []string{"--server", cfg.Core[0], "--tls", v.f.operatorDir()}, &out, &out)
			if code != 0 || !strings.Contains(out.String(), want) {
				return fmt.Errorf("exit code %d: %s", code, &out)
			}
			return nil
		})
	}
	shows("the bucket is full")
	shows("runbooks/backup-too-old.md")
	fixed.Store(true)
	shows("no problems")
}

// The core node of eu gets no response from that of ap in time, but that of us does.
func TestStatusTellsBadLinkFromDeadNode(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, fault := range []service.Drill{
		{Part: rpc.PartSlow, Name: "eu", Other: "ap", ForMS: 120_000, DelayMS: 2000},
		{Part: rpc.PartPartition, Name: "eu", Other: "ap", ForMS: 120_000},
	} {
		t.Run(fault.Part, func(t *testing.T) {
			dev := launch(t, "--regions", "eu,us,ap", "--delay", "10ms")
			shell := dev.shell(t)
			for _, region := range []string{"eu", "us", "ap"} {
				await.True(t, "core knows the edge of "+region, func() bool { return len(shell.show(region).Edges) > 0 })
			}
			at := dev.printed(t, printedServer)
			err := operator.Options{Server: at[0], TLS: at[1]}.Call(t.Context(), io.Discard, func(ctx context.Context, core rpc.OperatorClient) error {
				_, err := service.StartDrill(ctx, core, fault)
				return err
			})
			if err != nil {
				t.Fatal(err)
			}

			shows := func(command *cli.Command, args []string, wanted ...string) {
				await.Success(t, "the status names the link", func() error {
					var out strings.Builder
					command.Main(t.Context(), append(args, shell.flags...), &out, &out)
					for _, want := range wanted {
						if !strings.Contains(out.String(), want) {
							return fmt.Errorf("got\n%s\nwant %q", &out, want)
						}
					}
					return nil
				})
			}
			const link = "the link between the core nodes core-ap (ap) and core-eu (eu) is slow or cut"
			shows(statuscmd.Command(), nil, link, "3 of 3 reachable", "perhaps no further loss")
			shows(corecmd.Command(), []string{"status"}, link, "control/core-ap")
		})
	}
}
