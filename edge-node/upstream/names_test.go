package upstream_test

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

// The machine of a failed core node may also have run a server of the cluster's name
// service. The edge must then find the next node without it.
func TestFailoverWorksWithoutDNS(t *testing.T) {
	t.Parallel()
	names := map[string]string{} // address by name
	var nodes []string
	var cores []*coretest.Core
	for _, name := range []string{"core-1.example.com", "core-2.example.com"} {
		core := coretest.New()
		if err := core.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(core.Stop)
		_, port, _ := net.SplitHostPort(core.Address())
		names[name+":"+port] = core.Address()
		nodes, cores = append(nodes, name+":"+port), append(cores, core)
	}
	var gone atomic.Bool // DNS
	var requested atomic.Int32
	c, err := upstream.Start(upstream.Config{
		Nodes: nodes, Edge: "edge-1", Region: "eu",
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			if strings.HasPrefix(address, "core-") {
				if gone.Load() {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				address = names[address]
			}
			return dialer.TCP(ctx, address)
		},
		Lookup: func(context.Context, string, string) ([]netip.Addr, error) {
			requested.Add(1)
			return []netip.Addr{netip.MustParseAddr("127.0.0.1")}, nil
		},
	}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	serves := func(core *coretest.Core) {
		t.Helper()
		await.True(t, "the edge has looked up all names, and is connected to "+core.Address(), func() bool {
			return c.Connected() && core.Edge(c.Incarnation()) != nil && int(requested.Load()) >= len(nodes)
		})
	}
	serves(cores[0])
	gone.Store(true)
	cores[0].Stop()
	serves(cores[1])
}
