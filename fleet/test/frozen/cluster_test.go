package frozen

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/replica"
	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/federation"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/testkit/await"
)

const (
	anyPort  = "127.0.0.1:0"
	nodeName = "core-local" // as the dev server names it
)

// A cluster is a core node, an edge and a federation process that run until the test ends.
// Their ports, certificates and token key are new, so the frozen data depends on none of them.
type cluster struct {
	t    *testing.T
	keys string // a folder
	core string // its address
	log  *slog.Logger
}

// startCluster serves a data directory, and returns a back end's client. Core's clock is set
// back by age, because messages, sanctions and review items would otherwise have expired.
func startCluster(t *testing.T, data, filterKey string, age time.Duration) client {
	s := &cluster{t: t, keys: t.TempDir(), log: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))}
	c := inProcess(t).client(t)
	c.run("cert init --cluster dev --dir", s.keys)
	for _, role := range []string{"core", "edge", "federation", "operator"} {
		c.run("cert issue --role "+role+" --name "+role+"-local --dir", s.keys, "--out", s.file(role))
	}
	c.tokenKey = s.file("token.pem")
	c.run("token new-key --alg EdDSA --out", c.tokenKey)
	verify := []string{"EdDSA:" + s.file("token.pub.pem")}
	check(t, os.WriteFile(s.file("admin.jwt"), []byte(c.as("--user olga --admin admin").token), 0o600))

	s.startCore(data, age)
	c.edge = s.startEdge(verify, filterKey)
	t.Setenv("BARRAGE_CONTEXT", "")
	t.Setenv("BARRAGE_CORE_SERVER", s.core)
	t.Setenv("BARRAGE_OPERATOR_TLS", s.file("operator"))
	t.Setenv("BARRAGE_ADMIN_API", s.startFederation(verify))
	t.Setenv("BARRAGE_ADMIN_TOKEN_FILE", s.file("admin.jwt"))
	await.Success(t, "federation knows the cluster's state", func() error {
		_, err := c.barrage("webhook", "list")
		return err
	})
	return c.backEnd()
}

func (s *cluster) file(name string) string { return filepath.Join(s.keys, name) }

func (s *cluster) startCore(data string, age time.Duration) {
	t := s.t
	listener, err := net.Listen("tcp", anyPort)
	check(t, err)
	s.core = listener.Addr().String()
	cfg := core.Default()
	cfg.Node, cfg.Data, cfg.Listen, cfg.TLS = nodeName, data, s.core, s.file("core")
	cfg.Survive, cfg.Heartbeat = "zone", 200*time.Millisecond
	cfg.LevelAfter = 0 // so that the data is also converted to the newest formats
	clock := replica.Clock{Wall: func() time.Time { return time.Now().Add(-age) }}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		if address != s.core {
			return nil, fmt.Errorf("%s is the node's former address, which another program may use now", address)
		}
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	node, err := core.Start(t.Context(), cfg, core.Options{Listener: listener, Dial: dial, Clock: clock, Log: s.log})
	check(t, err)
	t.Cleanup(func() { check(t, node.Close()) })
	await.Success(t, "core is ready", node.Ready)
	await.True(t, "the cluster has the node's new address", func() bool {
		state, _ := node.State()
		return state.GetNodes()[0].GetAddress() == s.core
	})
}

func (s *cluster) startEdge(tokenKeys []string, filterKey string) (baseURL string) {
	t := s.t
	cfg := edgenode.Default()
	cfg.Name, cfg.Core, cfg.TLS = "edge-local", []string{s.core}, s.file("edge")
	cfg.Listen.HTTP, cfg.Listen.TCP = anyPort, ""
	cfg.Auth.Keys, cfg.Filter.Keys, cfg.Filter.Dir = tokenKeys, []string{filterKey}, t.TempDir()
	edge, err := edgenode.Start(t.Context(), cfg, edgenode.Options{PageAPI: true, Log: s.log})
	check(t, err)
	t.Cleanup(edge.Close)
	await.Success(t, "the edge is ready", edge.Ready)
	endpoint, err := url.Parse(edge.Endpoints()[0])
	check(t, err)
	return "http://" + endpoint.Host
}

func (s *cluster) startFederation(tokenKeys []string) (baseURL string) {
	t := s.t
	cfg := federation.Default()
	cfg.Core, cfg.TLS, cfg.Listen = []string{s.core}, s.file("federation"), anyPort
	cfg.Auth.Keys, cfg.Webhooks.Secret = tokenKeys, s.file("webhooks.secret")
	check(t, os.WriteFile(cfg.Webhooks.Secret, []byte(rand.Text()+rand.Text()), 0o600))
	status, err := ops.Start(ops.Config{}, s.log)
	check(t, err)
	t.Cleanup(func() { check(t, status.Close()) })
	service, err := federation.Open(t.Context(), cfg, status, s.log)
	check(t, err)
	done := make(chan error)
	go func() { done <- service.Run(t.Context()) }()
	t.Cleanup(func() { check(t, <-done) })
	return "http://" + service.Addr().String()
}
