package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/token"
)

const (
	nodes        = 3
	startTimeout = time.Minute
)

// A setup describes the cluster that a trial needs.
type setup struct {
	shards     int
	edges      int
	processors int  // of each process; 0: all
	released   bool // of the last release, not of this tree
	fresh      bool // earlier load would change the figure, so the cluster is not shared
}

var (
	usual = setup{shards: 1, edges: nodes}
	fresh = setup{shards: 1, edges: nodes, fresh: true}
)

// A cluster is three core nodes in the regions r1, r2 and r3, with the leaders in r1, and
// edges that are spread over these regions.
type cluster struct {
	setup    setup
	log      *os.File // of all servers
	dir      string
	cores    []*exec.Cmd
	edges    []*exec.Cmd
	ws       []string // the edges' WebSocket URLs
	wss      []string
	tcp      []string
	quic     []string
	web      []string // WebTransport
	key      string   // private key file that tokens are signed with
	env      []string // of the servers
	operator *pki.Credentials
	address  []string // of the core nodes
	ready    []string // readiness URLs
}

// use returns the running cluster if it has this setup, and otherwise replaces it.
func (s *suite) use(ctx context.Context, on setup) (_ *cluster, err error) {
	if s.cluster == nil || s.cluster.setup != on || on.fresh {
		s.stopCluster()
		s.cluster, err = s.startCluster(ctx, on)
	}
	return s.cluster, err
}

func (s *suite) stopCluster() {
	if s.cluster != nil {
		s.cluster.stop()
		s.cluster = nil
	}
}

func (s *suite) startCluster(ctx context.Context, on setup) (_ *cluster, err error) {
	program := s.barrage
	if on.released {
		program = s.released
	}
	dir, err := os.MkdirTemp(s.work, "cluster")
	if err != nil {
		return nil, err
	}
	c := &cluster{setup: on, dir: dir, env: environment(on.processors), key: filepath.Join(dir, "tokens.key")}
	if c.log, err = os.Create(filepath.Join(dir, "log")); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("start a cluster: %w\nlast lines of the servers:\n%s", err, c.lastLines())
			c.stop()
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	ca, err := pki.NewCA("bench", time.Now())
	if err != nil {
		return nil, err
	}
	if err := c.keys(ca); err != nil {
		return nil, err
	}
	ports, err := freePorts(2*nodes + 4*on.edges)
	if err != nil {
		return nil, err
	}
	next := func() string {
		address := ports[0]
		ports = ports[1:]
		return address
	}
	for range nodes {
		c.address = append(c.address, next())
	}
	for i := range nodes {
		name, ops := fmt.Sprintf("c%d", i+1), next()
		args := []string{
			"core", "--node", name, "--region", fmt.Sprintf("r%d", i+1), "--listen", c.address[i], "--data", filepath.Join(dir, name),
			"--ops-listen", ops, "--home", "r1", "--survive", "region", "--log-level", "warn",
		}
		if i == 0 {
			args = append(args, "--bootstrap", "--shards", strconv.Itoa(on.shards))
		} else {
			args = append(args, "--join", c.address[0])
		}
		cmd, err := c.start(ca, pki.Core, name, program, args)
		if err != nil {
			return nil, err
		}
		c.cores = append(c.cores, cmd)
		c.ready = append(c.ready, "http://"+ops+"/readyz")
		// A process that starts too early waits for seconds before it tries again.
		if err := retry(ctx, func() error { return get(ctx, c.ready[i]) }); err != nil {
			return nil, err
		}
	}
	for _, step := range []func(context.Context) error{c.openRates, c.formed} {
		if err := retry(ctx, func() error { return step(ctx) }); err != nil {
			return nil, err
		}
	}
	for i := range on.edges {
		name, ws, wss, tcp, ops := fmt.Sprintf("e%d", i+1), next(), next(), next(), next()
		cmd, err := c.start(ca, pki.Edge, name, program, []string{
			"edge-node", "--name", name, "--region", fmt.Sprintf("r%d", i%nodes+1), "--core", c.address[i%nodes], "--anonymous",
			"--listen-https", wss, "--listen-cert", filepath.Join(s.webTLS(), "tls.crt"), "--listen-key", filepath.Join(s.webTLS(), "tls.key"),
			"--listen-quic", wss, // the same port, but UDP
			"--listen-http", ws, "--listen-tcp", tcp, "--ops-listen", ops, "--auth-keys", "EdDSA:" + filepath.Join(dir, "tokens.pub"),
			"--limits-frame-rate", "1000000", "--limits-frame-burst", "1000000",
			"--limits-read-rate", "1000000", "--limits-read-burst", "1000000", "--log-level", "warn",
		})
		if err != nil {
			return nil, err
		}
		c.edges = append(c.edges, cmd)
		c.wss = append(c.wss, "wss://"+wss+"/v1/ws")
		c.quic, c.web = append(c.quic, "quic://"+wss), append(c.web, "https://"+wss)
		c.ws, c.tcp = append(c.ws, "ws://"+ws+"/v1/ws"), append(c.tcp, "tcp://"+tcp)
		c.ready = append(c.ready, "http://"+ops+"/readyz")
	}
	for _, url := range c.ready {
		if err := retry(ctx, func() error { return get(ctx, url) }); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *cluster) keys(ca *pki.CA) error {
	private, public, err := token.NewKey(token.EdDSA)
	if err != nil {
		return err
	}
	certificate, err := ca.Issue(pki.Operator, "suite", nil, 24*time.Hour)
	if err != nil {
		return err
	}
	if c.operator, err = certificate.Credentials(); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(c.key, private, 0o600), os.WriteFile(filepath.Join(c.dir, "tokens.pub"), public, 0o600))
}

func (c *cluster) start(ca *pki.CA, role pki.Role, name, barrage string, args []string) (*exec.Cmd, error) {
	certificate, err := ca.Issue(role, name, []string{"127.0.0.1"}, 24*time.Hour)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(c.dir, name+"-tls")
	if err := certificate.Write(dir); err != nil {
		return nil, err
	}
	cmd := exec.Command(barrage, append(args, "--tls", dir)...) //nolint:noctx // stop ends it
	cmd.Env, cmd.Stdout, cmd.Stderr = c.env, c.log, c.log
	return cmd, cmd.Start()
}

// restart kills a core node, starts it again and waits until it is ready.
func (c *cluster) restart(ctx context.Context, node int) error {
	old := c.cores[node]
	kill(old)
	cmd := exec.Command(old.Path, old.Args[1:]...) //nolint:noctx // stop ends it
	cmd.Env, cmd.Stdout, cmd.Stderr = c.env, c.log, c.log
	if err := cmd.Start(); err != nil {
		return err
	}
	c.cores[node] = cmd
	return retry(ctx, func() error { return get(ctx, c.ready[node]) })
}

// stop ends the processes and removes their data.
func (c *cluster) stop() {
	for _, cmd := range slices.Concat(c.edges, c.cores) {
		kill(cmd)
	}
	c.log.Close()
	os.RemoveAll(c.dir) // the end of the run tries again, and reports an error
}

func kill(cmd *exec.Cmd) {
	cmd.Process.Kill() //nolint:errcheck // it may have ended
	cmd.Wait()         //nolint:errcheck // the exit status does not affect the results
}

func (c *cluster) lastLines() []byte {
	text, _ := os.ReadFile(c.log.Name())
	return text[max(0, len(text)-2000):]
}

// flags tell "barrage bench" where to connect, and which processes to measure.
func (c *cluster) flags(servers []string, measured []*exec.Cmd) []string {
	return []string{"--server", strings.Join(servers, ","), "--server-pid", pids(measured), "--token-key", c.key}
}

// environment limits a process to this number of processors; 0 means all.
func environment(processors int) []string {
	if processors == 0 {
		return os.Environ()
	}
	return append(os.Environ(), fmt.Sprintf("GOMAXPROCS=%d", processors))
}

func pids(cmds []*exec.Cmd) string {
	var list []string
	for _, cmd := range cmds {
		list = append(list, strconv.Itoa(cmd.Process.Pid))
	}
	return strings.Join(list, ",")
}

func retry(ctx context.Context, f func() error) error {
	for {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("not ready in time: %w", err)
		}
	}
}

func get(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return nil
}

// freePorts returns addresses below the range that Linux gives to outgoing connections.
// Otherwise one of those could take a port before its server listens.
func freePorts(n int) ([]string, error) {
	const first, end = 20_000, 32_768
	var list []string
	for port := first + rand.IntN(10_000); len(list) < n; port++ {
		if port == end {
			return nil, fmt.Errorf("fewer than %d ports below %d are free", n, end)
		}
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)) //nolint:noctx // closed at once
		if err == nil {
			list = append(list, l.Addr().String())
			l.Close()
		}
	}
	return list, nil
}
