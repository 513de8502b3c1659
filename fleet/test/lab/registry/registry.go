//go:build linux

// Package registry runs Debian's docker-registry for the lab's images, over plain HTTP. It runs twice on
// one storage: open at plan.Registry, and with a password at plan.PrivateRegistry.
package registry

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/test/lab/daemon"
	"github.com/barrage-im/barrage/fleet/test/lab/netns"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// The account of plan.PrivateRegistry.
const (
	User     = "ann"
	Password = "only-in-the-lab"

	passwordHash = "$2y$04$uLagKMrWcooRV0IZpLQmC.nn8sgrdNV1GR2MqzFx2pYBMq1UWrw26" //nolint:gosec // bcrypt of Password, at the lowest cost
)

// A server is one process.
type server struct {
	name      string
	address   string
	needsAuth bool
}

var servers = []server{{"registry", plan.Registry, false}, {"private", plan.PrivateRegistry, true}}

// Up starts the registries unless they are already running, with their blobs in dir.
func Up(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	if err := os.WriteFile(filepath.Join(dir, "htpasswd"), []byte(User+":"+passwordHash+"\n"), 0o600); err != nil {
		return err
	}

	for _, s := range servers {
		if err := s.up(dir); err != nil {
			return err
		}
	}
	return nil
}

func (s server) up(dir string) error {
	text := fmt.Sprintf(`version: 0.1
log: {level: warn}
storage:
  filesystem: {rootdirectory: %q}
  delete: {enabled: true}
http: {addr: %q}
`, filepath.Join(dir, "data"), s.address)
	if s.needsAuth {
		text += fmt.Sprintf("auth: {htpasswd: {realm: lab, path: %q}}\n", filepath.Join(dir, "htpasswd"))
	}

	config := filepath.Join(dir, s.name+".yml")
	if err := os.WriteFile(config, []byte(text), 0o644); err != nil {
		return err
	}

	_, err := daemon.Ensure(daemon.Spec{
		Dir: dir, Name: s.name, Netns: plan.World,
		Args: []string{"/usr/bin/docker-registry", "serve", config},
		Env:  []string{"OTEL_TRACES_EXPORTER=none"},
	})
	return err
}

// Running reports whether both registries are running.
func Running(dir string) bool {
	return !slices.ContainsFunc(servers, func(s server) bool { return !daemon.Alive(dir, s.name) })
}

// Down stops the registries.
func Down(dir string) (err error) {
	for _, s := range servers {
		err = errors.Join(err, daemon.Stop(dir, s.name, 2*time.Second))
	}
	return err
}

// Wait waits until the registries respond.
func Wait(ctx context.Context, dir string) error {
	for _, s := range servers {
		if err := s.wait(ctx, dir); err != nil {
			return err
		}
	}
	return nil
}

func (s server) wait(ctx context.Context, dir string) error {
	client := Client()
	for {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.address+"/v2/", nil)
		if err != nil {
			return err
		}
		resp, err := client.Do(req)
		if err == nil {
			resp.Body.Close()
			return nil
		}

		if ctx.Err() != nil || !daemon.Alive(dir, s.name) {
			return fmt.Errorf("registry: %w: %s", err, daemon.Tail(dir, s.name))
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// Client returns an HTTP client in the lab's outside network. It reaches the registry and
// the other servers there.
func Client() *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
			err = netns.Do(plan.World, func() error {
				// One address, so that the dialer starts no goroutine, which
				// would run outside of the namespace.
				conn, err = (&net.Dialer{FallbackDelay: -1}).DialContext(ctx, network, addr)
				return err
			})
			return conn, err
		},
		DisableKeepAlives: true,
	}}
}
