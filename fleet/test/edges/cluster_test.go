// Package edges_test counts what edges cost core and each other: bytes, log entries, reads and heap. It runs real core
// nodes and real edges in one process. Where many edges are needed, they are light: only their client of core.
package edges_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type cluster struct {
	t         *testing.T
	ca        *pki.CA
	addresses []string
	registry  *prometheus.Registry // of the first node
	operator  rpc.OperatorClient   // the same
}

func startCluster(t *testing.T, nodes int) *cluster {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c, dir := &cluster{t: t, ca: must(pki.NewCA("test", time.Now()))(t), registry: prometheus.NewRegistry()}, t.TempDir()
	for i := range nodes {
		ln := must(new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0"))(t)
		cfg := core.Default()
		cfg.Node, cfg.Listen, cfg.Advertise = fmt.Sprint("n", i), ln.Addr().String(), ln.Addr().String()
		cfg.Data, cfg.Heartbeat, cfg.Storage.Cache = filepath.Join(dir, cfg.Node), 2*time.Second, 4<<20
		opts := core.Options{Credentials: c.credentials(pki.Core, cfg.Node), Listener: ln, Log: slog.New(slog.DiscardHandler)}
		cfg.Bootstrap, cfg.Join = i == 0, c.addresses
		if i == 0 {
			opts.Registry = c.registry
		}
		node := must(core.Start(t.Context(), cfg, opts))(t)
		t.Cleanup(func() { _ = node.Kill() })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		t.Cleanup(cancel)
		if err := node.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
		c.addresses = append(c.addresses, cfg.Advertise)
	}
	conn := must(peers.Dial(c.addresses[0], c.credentials(pki.Operator, "op"), nil, peers.Naming(clusterid.None)))(t)
	t.Cleanup(func() { _ = conn.Close() })
	c.operator = rpc.NewOperatorClient(conn)
	return c
}

// must ends the test after an error.
func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func (c *cluster) credentials(role pki.Role, name string) *pki.Credentials {
	c.t.Helper()
	return must(must(c.ca.Issue(role, name, nil, time.Hour))(c.t).Credentials())(c.t)
}

// setPolicies sets the first policies of the cluster.
func (c *cluster) setPolicies(policies ...*rpc.Policy) {
	c.t.Helper()
	if res := must(c.operator.SetPolicies(c.t.Context(), &rpc.PutPolicies{Policies: policies}))(c.t); res.GetCode() != 0 {
		c.t.Fatal(res)
	}
}

// totals returns the log entries and the rooms of all shards together.
func (c *cluster) totals() (entries, rooms uint64) {
	c.t.Helper()
	for _, s := range must(c.operator.GetNode(c.t.Context(), &rpc.StatusRequest{}))(c.t).GetShards() {
		entries, rooms = entries+s.GetLastIndex(), rooms+s.GetRooms()
	}
	return entries, rooms
}

// members returns the sum of the member counts of all rooms.
func (c *cluster) members() (sum uint64) {
	c.t.Helper()
	for cursor := ""; ; {
		page := must(c.operator.ListRooms(c.t.Context(), &rpc.ListRoomsRequest{Cursor: cursor, Limit: 500}))(c.t)
		for _, r := range page.GetRooms() {
			sum += r.GetMembers()
		}
		cursor = page.GetCursor()
		if cursor == "" {
			return sum
		}
	}
}

// metric returns the sum of a counter or a gauge over all its labels.
func metric(t *testing.T, reg *prometheus.Registry, name string) (sum int) {
	t.Helper()
	for _, family := range must(reg.Gather())(t) {
		if family.GetName() == name {
			for _, m := range family.GetMetric() {
				sum += int(m.GetCounter().GetValue() + m.GetGauge().GetValue())
			}
			return sum
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}
