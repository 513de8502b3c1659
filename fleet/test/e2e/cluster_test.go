package e2e

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
)

// A cluster is three core processes and two edges on loopback, as an operator
// would start them: own certificates, tokens signed with a key, data on disk.
type cluster struct {
	dir          string // has the keys, the certificates and the data
	ca           *pki.CA
	cores, edges []*process
	addresses    []string // of the cores
	endpoints    []string // of the edges, alternating between WebSocket and TCP
	operator     *pki.Credentials
	operatorDir  string        // the same, for commands
	officeDir    string        // the credentials of a federation process
	key          any           // signs tokens
	keyFile      string        // the same, for commands
	publicFile   string        // has the key that verifies tokens
	life         time.Duration // of tokens; 0: an hour
}

type clusterOptions struct {
	tags    string   // of the build
	program string   // runs instead of a new build
	shards  int      // 0: the default
	core    []string // further flags of the core nodes
	edge    []string // further flags of the edges
	env     []string // further environment of all processes
	regions []string // of the core nodes and of the edges, by their number; empty: all are in one region

	plant string   // a bug to plant, in a build with the tag plantedbugs
	data  []string // directories of the cores; empty: temporary ones

	noEdges bool // the test starts its own
	anyDay  bool // certificates and tokens are valid for a month before today and after it
}

func (o clusterOptions) region(i int) []string {
	if o.regions == nil {
		return nil
	}
	return []string{"--region", o.regions[i]}
}

const (
	coreCount = 3
	edgeCount = 2
	// settle is how long a cluster may take to start, or to recover, on two busy processors while
	// other tests run with the race detector.
	settle = 40 * time.Second
)

// pinned are the flags of edges in a test that measures many clients on one of them.
var pinned = []string{"--rebalance=false"}

func startCluster(t *testing.T, o clusterOptions) *cluster {
	t.Helper()
	bin := o.program
	if bin == "" {
		bin = barrage(t, o.tags)
	}
	c := newCluster(t, time.Now().Add(-month))
	_, c.officeDir = c.issue(t, pki.Federation, "office")
	for range coreCount {
		c.addresses = append(c.addresses, freeAddress(t))
	}
	for i := range coreCount {
		name := fmt.Sprintf("c%d", i+1)
		data := filepath.Join(c.dir, name)
		if o.data != nil {
			data = filepath.Join(o.data[i], "data")
		}
		_, tlsDir := c.issue(t, pki.Core, name)
		ops := freeAddress(t)
		args := []string{
			"core", "--node", name, "--listen", c.addresses[i], "--data", data, "--tls", tlsDir, "--ops-listen", ops,
			"--join", strings.Join(slices.Delete(slices.Clone(c.addresses), i, i+1), ","),
		}
		if i == 0 {
			args = append(args, "--bootstrap")
		}
		if o.shards > 0 {
			args = append(args, "--shards", fmt.Sprint(o.shards))
		}
		args = slices.Concat(args, o.region(i), o.core)
		c.cores = append(c.cores, newProcess(t, name, bin, ops, args...))
	}
	for i := 0; i < edgeCount && !o.noEdges; i++ {
		c.addEdge(t, i, bin, slices.Concat(o.region(i), o.edge)...)
	}
	if o.anyDay {
		c.life = month
		backdate(t, c.ca, c.dir)
	}
	for _, p := range c.all() {
		p.env = append(slices.Clone(o.env), "BARRAGE_PLANT="+o.plant)
	}
	// The first node creates the cluster when the others have said that they have no data. Earlier releases do not
	// answer until they have found a cluster, so their first node starts alone.
	parts := [][]*process{c.cores, c.edges}
	if o.program != "" {
		parts = [][]*process{c.cores[:1], c.cores[1:], c.edges}
	}
	for _, part := range parts {
		launch(t, part...)
	}
	c.setPolicies(t, keepEverything())
	return c
}

// keepEverything is a policy that keeps every message, because the checker reads the whole log at the end.
func keepEverything() *rpc.Policy {
	return &rpc.Policy{
		Pattern: "*", RetainMessages: 1_000_000, RetainBytes: 1 << 30, RetainAgeMs: 24 * 3600 * 1000,
		PublishRate: 100_000, PublishBurst: 100_000, UserRate: 100_000, UserBurst: 100_000,
	}
}

// addEdge prepares the process of edge i, with further flags.
func (c *cluster) addEdge(t *testing.T, i int, bin string, flags ...string) {
	t.Helper()
	name := fmt.Sprintf("e%d", i+1)
	_, tlsDir := c.issue(t, pki.Edge, name)
	http, tcp, ops := freeAddress(t), freeAddress(t), freeAddress(t)
	// Each edge first connects to a different core node, so that proposals are relayed and feeds
	// are served by followers.
	cores := slices.Concat(c.addresses[i+1:], c.addresses[:i+1])
	args := append([]string{
		"edge-node", "--name", name, "--core", strings.Join(cores, ","),
		"--tls", tlsDir, "--listen-http", http, "--listen-tcp", tcp, "--ops-listen", ops,
		"--auth-keys", "EdDSA:" + c.publicFile, "--limits-per-user", "100", "--drain", "2s",
	}, flags...)
	c.edges = append(c.edges, newProcess(t, name, bin, ops, args...))
	c.endpoints = append(c.endpoints, "ws://"+http+"/v1/ws", "tcp://"+tcp)
}

func (c *cluster) all() []*process { return slices.Concat(c.cores, c.edges) }

func issue(t *testing.T, ca *pki.CA, role pki.Role, name, dir string) *pki.Credentials {
	t.Helper()
	cert, err := ca.Issue(role, name, []string{"127.0.0.1"}, 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if dir != "" {
		if err := cert.Write(dir); err != nil {
			t.Fatal(err)
		}
	}
	creds, err := cert.Credentials()
	if err != nil {
		t.Fatal(err)
	}
	return creds
}

// issue makes the certificate of a process, and returns it with its directory.
func (c *cluster) issue(t *testing.T, role pki.Role, name string) (*pki.Credentials, string) {
	t.Helper()
	dir := filepath.Join(c.dir, name+"-tls")
	return issue(t, c.ca, role, name, dir), dir
}

// newCluster makes what every cluster needs before its processes start: an authority that is
// valid from the given time, an operator, and a key for tokens.
func newCluster(t *testing.T, from time.Time) *cluster {
	t.Helper()
	ca, err := pki.NewCA("e2e", from)
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{dir: t.TempDir(), ca: ca}
	c.operator, c.operatorDir = c.issue(t, pki.Operator, "tester")
	private, public, err := token.NewKey(token.EdDSA)
	if err != nil {
		t.Fatal(err)
	}
	if c.key, _, err = token.ParsePrivate(private); err != nil {
		t.Fatal(err)
	}
	c.keyFile, c.publicFile = filepath.Join(c.dir, "tokens.key"), filepath.Join(c.dir, "tokens.pub")
	if err := errors.Join(os.WriteFile(c.keyFile, private, 0o600), os.WriteFile(c.publicFile, public, 0o600)); err != nil {
		t.Fatal(err)
	}
	return c
}

// startOffice starts a federation process, which these tests call an office. api is the address
// of its admin API.
func startOffice(t *testing.T, name string, cores []string, tlsDir, publicKey string, flags ...string) (p *process, api string) {
	t.Helper()
	api, ops := freeAddress(t), freeAddress(t)
	p = newProcess(t, name, barrage(t, ""), ops, append([]string{
		"federation", "--core", strings.Join(cores, ","), "--tls", tlsDir, "--listen", api, "--ops-listen", ops, "--auth-keys", "EdDSA:" + publicKey,
	}, flags...)...)
	launch(t, p)
	return p, api
}

// token lets user do everything in every room.
func (c *cluster) token(user string) (string, error) {
	claims := token.Claims{Rooms: []token.Grant{{Pattern: "*", Role: "member"}}}
	claims.Subject = user
	claims.IssuedAt = jwt.NewNumericDate(time.Now())
	claims.ExpiresAt = jwt.NewNumericDate(time.Now().Add(cmp.Or(c.life, time.Hour)))
	return token.Sign(claims, token.EdDSA, c.key, "")
}

// sign makes a token with the cluster's key.
func (c *cluster) sign(t *testing.T, user string, claims token.Claims) string {
	t.Helper()
	claims.Subject, claims.ExpiresAt = user, jwt.NewNumericDate(time.Now().Add(cmp.Or(c.life, time.Hour)))
	signed, err := token.Sign(claims, token.EdDSA, c.key, "")
	if err != nil {
		t.Fatal(err)
	}
	return signed
}

// dialAs connects a client as a user who is a member of all rooms.
func (c *cluster) dialAs(ctx context.Context, user string, endpoints ...string) (*client.Client, error) {
	return client.Dial(ctx, client.Config{Endpoints: endpoints, Token: func(context.Context) (string, error) { return c.token(user) }})
}

// command runs operator commands through one of the core nodes.
func (c *cluster) command(t *testing.T, core int) operator {
	t.Helper()
	return operator{bin: barrage(t, ""), server: c.addresses[core], dir: c.operatorDir}
}

func dialCore(address string, config *tls.Config) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(credentials.NewTLS(config)), new(clusterid.Pin).DialOption())
}

// ask calls f with a client of the operator service of a core node that
// answers.
func (c *cluster) ask(ctx context.Context, f func(context.Context, rpc.OperatorClient) error) error {
	var errs []error
	for _, address := range c.addresses {
		err := func() error {
			conn, err := dialCore(address, c.operator.ClientConfig(pki.Core, "h2"))
			if err != nil {
				return err
			}
			defer conn.Close()
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			return f(ctx, rpc.NewOperatorClient(conn))
		}()
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// askUntil repeats ask until it succeeds.
func (c *cluster) askUntil(t *testing.T, what string, f func(context.Context, rpc.OperatorClient) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), settle)
	defer cancel()
	eventually(t, ctx, what, func() error { return c.ask(ctx, f) })
}

// setPolicies replaces the room policies. Edges and shards get them a moment later.
func (c *cluster) setPolicies(t *testing.T, policies ...*rpc.Policy) {
	t.Helper()
	c.askUntil(t, "set the policies", func(ctx context.Context, op rpc.OperatorClient) error {
		now, err := op.GetPolicies(ctx, &rpc.StatusRequest{})
		if err != nil {
			return err
		}
		res, err := op.SetPolicies(ctx, &rpc.PutPolicies{Expect: now.GetVersion(), Policies: policies})
		return cmp.Or(err, res.Err())
	})
}

// isNode reports whether an id is that of a core process. A node that was replaced has an id such as c2.2.
func isNode(id string, p *process) bool { return id == p.name || strings.HasPrefix(id, p.name+".") }

// leaderOf is the index of the core that leads a room's shard.
func (c *cluster) leaderOf(t *testing.T, room string) (leader int) {
	t.Helper()
	c.askUntil(t, "find the leader of "+room, func(ctx context.Context, op rpc.OperatorClient) error {
		s, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
		if err != nil {
			return err
		}
		shard, ok := rpc.ShardOf(s.GetState(), room)
		for _, n := range s.GetNodes() {
			leader = slices.IndexFunc(c.cores, func(p *process) bool { return p.name == n.GetNode().GetId() })
			if ok && leader >= 0 && slices.ContainsFunc(n.GetShards(), func(sh *rpc.ShardStatus) bool {
				return sh.GetShard() == shard && sh.GetState() == "leader"
			}) {
				return nil
			}
		}
		return fmt.Errorf("nobody leads shard %d", shard)
	})
	return leader
}

// leader is the index of the core that leads most room shards.
func (c *cluster) leader(t *testing.T) int {
	t.Helper()
	best := -1
	c.askUntil(t, "find a leader", func(ctx context.Context, op rpc.OperatorClient) error {
		s, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
		if err != nil {
			return err
		}
		led := make([]int, len(c.cores))
		for _, n := range s.GetNodes() {
			i := slices.IndexFunc(c.cores, func(p *process) bool { return isNode(n.GetNode().GetId(), p) })
			for _, shard := range n.GetShards() {
				if i >= 0 && shard.GetShard() > 0 && shard.GetState() == "leader" {
					led[i]++
				}
			}
		}
		best = slices.Index(led, slices.Max(led))
		if led[best] == 0 {
			return errors.New("no core leads a shard")
		}
		return nil
	})
	return best
}

// eventually repeats f until it succeeds. The test fails if ctx ends first.
func eventually(t *testing.T, ctx context.Context, what string, f func() error) {
	t.Helper()
	for {
		err := f()
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%s: %v", what, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
