package core_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/ports"
)

// A cluster is a set of core nodes in this process, on loopback.
type cluster struct {
	t     testing.TB
	ca    *pki.CA
	dir   string
	nodes []*node
	clock replica.Clock // for nodes that are started from now on

	// For nodes that are added from now on.
	heartbeat   time.Duration
	understands uint32 // the level that they support; 0: that of this version
	levelAfter  time.Duration
	pinFile     string // the file that pins the level
}

type node struct {
	*core.Core
	cfg         core.Config
	advertise   string // empty: its listen address
	understands uint32
	diskUsed    atomic.Uint64                                               // of diskSize
	memoryUsed  atomic.Int64                                                // of memoryBudget
	credentials *pki.Credentials                                            // nil: new ones at each start
	dial        func(ctx context.Context, address string) (net.Conn, error) // nil: TCP
	registry    *prometheus.Registry
	waitsFor    atomic.Value // a string: what the node has waited for while it had no data
}

const roomShards = 2

// startCluster starts n nodes. They elect quickly, so on a busy machine a leader may change at any time.
func startCluster(t testing.TB, n int) *cluster {
	t.Helper()
	return startWithHeartbeat(t, n, quickHeartbeat)
}

// startSteadyCluster starts n nodes whose leaders stay even on a busy machine. Each election takes seconds.
func startSteadyCluster(t testing.TB, n int) *cluster {
	t.Helper()
	return startWithHeartbeat(t, n, 2*time.Second)
}

func startWithHeartbeat(t testing.TB, n int, heartbeat time.Duration) *cluster {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, ca: ca, dir: t.TempDir(), heartbeat: heartbeat}
	t.Cleanup(func() {
		for _, n := range c.nodes {
			if n.Core != nil {
				_ = n.Kill()
			}
		}
	})
	for range n {
		c.add()
	}
	return c
}

// startFirstRelease starts a cluster of one node that supports only level 1.
func startFirstRelease(t testing.TB) (*cluster, *node) {
	t.Helper()
	c := startCluster(t, 0)
	c.understands, c.levelAfter = 1, time.Hour
	return c, c.add()
}

func (c *cluster) config(i int) core.Config {
	cfg := core.Default()
	cfg.Node, cfg.Region, cfg.Data = fmt.Sprintf("n%d", i), fmt.Sprintf("r%d", i), filepath.Join(c.dir, fmt.Sprintf("n%d", i))
	cfg.Listen, cfg.Shards, cfg.Heartbeat, cfg.Drain = "127.0.0.1:0", roomShards, c.heartbeat, 10*time.Second
	cfg.Storage.Cache, cfg.LevelAfter, cfg.LevelHold = 4<<20, c.levelAfter, c.pinFile
	if i == 1 {
		cfg.Bootstrap = true
	} else {
		cfg.Join = []string{c.nodes[0].cfg.Advertise}
	}
	return cfg
}

// add starts another node and waits until it is ready.
func (c *cluster) add() *node {
	c.t.Helper()
	return c.addIn("")
}

// addIn is add for a region; "": one of its own.
func (c *cluster) addIn(region string) *node {
	c.t.Helper()
	n := &node{cfg: c.config(len(c.nodes) + 1), understands: c.understands}
	n.cfg.Region = cmp.Or(region, n.cfg.Region)
	c.nodes = append(c.nodes, n)
	c.start(n)
	c.ready(n)
	return n
}

func (c *cluster) start(n *node) {
	c.t.Helper()
	if err := c.prepare(n)(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

// prepare opens a node's port, and returns the function that starts the node.
func (c *cluster) prepare(n *node) (start func(context.Context) error) {
	c.t.Helper()
	if n.cfg.Listen == "127.0.0.1:0" { // a port of the kernel's choice could be taken while the node is down
		n.cfg.Listen = ports.Reserve(c.t)
	}
	ln, err := net.Listen("tcp", n.cfg.Listen)
	if err != nil {
		c.t.Fatal(err)
	}
	n.cfg.Advertise = cmp.Or(n.advertise, n.cfg.Listen)
	log := slog.New(slog.DiscardHandler)
	if os.Getenv("CORE_TEST_LOG") != "" {
		log = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("at", n.cfg.Node)
	}
	n.registry = prometheus.NewRegistry()
	opts := core.Options{Credentials: cmp.Or(n.credentials, c.credentials(pki.Core, n.cfg.Node)), Listener: ln, Log: log, Clock: c.clock, Registry: n.registry}
	opts.Dial = n.dial
	opts = opts.WithDisk(func() (uint64, uint64) { return diskSize - n.diskUsed.Load(), diskSize })
	opts = opts.WithMemory(n.memoryUsed.Load)
	n.cfg.MemoryBudget = memoryBudget
	return func(ctx context.Context) (err error) {
		n.Core, err = core.Start(ctx, n.cfg, opts.WithLevel(n.understands).WithWaiting(func(why error) { n.waitsFor.Store(why.Error()) }))
		return err
	}
}

func (c *cluster) ready(n *node) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	if err := n.WaitReady(ctx); err != nil {
		c.t.Fatal(err)
	}
}

// restart kills the nodes, starts them again, and waits until they are ready.
func (c *cluster) restart(nodes ...*node) {
	c.t.Helper()
	for _, n := range nodes {
		n.kill(c.t)
	}
	for _, n := range nodes {
		c.start(n)
	}
	for _, n := range nodes {
		c.ready(n)
	}
}

func (c *cluster) credentials(role pki.Role, name string) *pki.Credentials {
	c.t.Helper()
	cert, err := c.ca.Issue(role, name, nil, time.Hour)
	if err != nil {
		c.t.Fatal(err)
	}
	creds, err := cert.Credentials()
	if err != nil {
		c.t.Fatal(err)
	}
	return creds
}

// dial connects to a node with a certificate for role and name.
func (c *cluster) dial(n *node, role pki.Role, name string) *grpc.ClientConn {
	c.t.Helper()
	cluster := clusterid.None
	if role == pki.Core {
		cluster = n.Cluster()
	}
	conn, err := peers.Dial(n.cfg.Advertise, c.credentials(role, name), nil, peers.Naming(cluster))
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (c *cluster) operator(n *node) rpc.OperatorClient {
	return rpc.NewOperatorClient(c.dial(n, pki.Operator, "op"))
}

// command returns the output of "barrage core" for the operator ann. The command must succeed.
func (c *cluster) command(n *node, args ...string) string {
	c.t.Helper()
	return offline(c.t, append(args, "--server", n.cfg.Advertise, "--tls", c.certificate(pki.Operator))...)
}

// certificate returns a directory with the credentials of ann, for commands.
func (c *cluster) certificate(role pki.Role) string {
	c.t.Helper()
	dir := c.t.TempDir()
	cert, err := c.ca.Issue(role, "ann", nil, time.Hour)
	if err != nil {
		c.t.Fatal(err)
	}
	if err := cert.Write(dir); err != nil {
		c.t.Fatal(err)
	}
	return dir
}

// setPolicy sets the first policy of the cluster.
func (c *cluster) setPolicy(p *rpc.Policy) {
	c.t.Helper()
	c.replacePolicies(0, p)
}

// leads waits until a node leads the shard and can respond as its leader.
func (c *cluster) leads(shard uint32) *node {
	c.t.Helper()
	var i int
	eventually(c.t, "shard has a leader", func() bool {
		i = slices.IndexFunc(c.nodes, func(n *node) bool {
			return n.Core != nil && n.Shard(shard) != nil && n.Shard(shard).Verify(c.t.Context()) == nil
		})
		return i >= 0
	})
	return c.nodes[i]
}

// roles returns the leader of a shard and another running node, as of one moment.
func (c *cluster) roles(shard uint32) (leader, follower *node) {
	c.t.Helper()
	leader = c.leads(shard)
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n != leader && n.Core != nil })
	if i < 0 {
		c.t.Fatal("no follower")
	}
	return leader, c.nodes[i]
}

// follows returns a running node that does not lead the shard.
func (c *cluster) follows(shard uint32) *node {
	c.t.Helper()
	_, follower := c.roles(shard)
	return follower
}

// change makes an operator's change on the leader of control. A refusal fails the test.
func (c *cluster) change(what string, send func(rpc.OperatorClient) (*rpc.ControlResult, error), applied func(*rpc.ControlState) bool) {
	c.t.Helper()
	sendToLeader := func() (*rpc.ControlResult, error) { return send(c.asOperator()) }
	c.must(c.tryChange(what, sendToLeader, applied), nil)
}

// tryChange returns the result of an operator's change, which may be a refusal. If an election leaves the outcome
// unknown, the next leader's state decides: the result is an empty success, or the change is sent again.
func (c *cluster) tryChange(what string, send func() (*rpc.ControlResult, error), applied func(*rpc.ControlState) bool) *rpc.ControlResult {
	c.t.Helper()
	result := &rpc.ControlResult{}
	await.Success(c.t, what, func() error {
		res, err := send()
		if err != nil {
			c.t.Fatalf("%s: %v", what, err)
		}

		outcomeUnknown := strings.Contains(res.GetMessage(), replica.ErrUnknown.Error())
		if !outcomeUnknown {
			result = res
			return nil
		}

		if applied(c.newest()) {
			return nil
		}
		return errors.New(res.GetMessage())
	})
	return result
}

// replacePolicies replaces the given version of the policies.
func (c *cluster) replacePolicies(version uint64, policies ...*rpc.Policy) {
	c.t.Helper()
	send := func(op rpc.OperatorClient) (*rpc.ControlResult, error) {
		return op.SetPolicies(c.t.Context(), &rpc.PutPolicies{Expect: version, Policies: policies})
	}
	c.change("set the policies", send, func(state *rpc.ControlState) bool { return state.GetPolicies().GetVersion() > version })
}

// counted returns the value of a counter for a reason.
func (n *node) counted(t testing.TB, counter, reason string) float64 {
	t.Helper()
	families, err := n.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == counter && m.GetLabel()[0].GetValue() == reason {
				return m.GetCounter().GetValue()
			}
		}
	}
	return 0
}

func (n *node) kill(t testing.TB) {
	t.Helper()
	if err := n.Kill(); err != nil {
		t.Fatal(err)
	}
	n.Core = nil
}

var eventually = await.True
