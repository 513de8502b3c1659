package rig

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// The size of the cluster that StartCluster starts.
const (
	CoreCount = 3
	EdgeCount = 2
)

// A Cluster is a set of core nodes and edges on loopback, as an operator would start them: with
// mutual TLS, signed tokens and data on disk.
type Cluster struct {
	Program string   // the binary of new core nodes and edges
	Env     []string // added to their environment
	Dir     string   // has the keys, the certificates, and a data directory named after each core node

	Cores, Edges []*Process
	Addresses    []string // of the core nodes
	Endpoints    []string // of the edges; AddEdge adds a WebSocket URL and then a TCP URL

	CA            *pki.CA
	Operator      *pki.Credentials
	OperatorDir   string // has Operator as files
	FederationDir string // has the certificate of a federation process

	Key           any    // signs tokens
	KeyFile       string // has Key
	PublicKeyFile string
	TokenTTL      time.Duration
}

// ClusterOptions configure StartCluster. The zero value is a cluster with default settings.
type ClusterOptions struct {
	Program   string // empty: the binary of the working tree
	Shards    int    // 0: the default
	CoreFlags []string
	EdgeFlags []string
	Env       []string // of all processes
	Regions   []string // of the core nodes and the edges, by index; empty: all are in one region
	DataDirs  []string // of the core nodes; empty: in Cluster.Dir
	Spares    []string // regions of more core nodes, which the caller starts

	NoEdges      bool // the caller adds its own
	AnyWallClock bool // certificates and tokens are valid for a month before and after today

	// FirstAlone starts the first core node before the others, which releases before 0.3.0 need.
	// Later ones create a cluster only when the other nodes have reported that they have no data.
	FirstAlone bool
}

// region returns the --region flag for the core node or edge with index i. Indexes from CoreCount on are spare core nodes.
func (o ClusterOptions) region(i int) []string {
	if i >= CoreCount {
		return []string{"--region", o.Spares[i-CoreCount]}
	}
	if o.Regions == nil {
		return nil
	}
	return []string{"--region", o.Regions[i]}
}

// StartCluster starts the core nodes c1 to c3 and the edges e1 and e2, waits until they are
// ready, and sets the policy KeepEverything.
func StartCluster(t T, o ClusterOptions) *Cluster {
	t.Helper()
	program := o.Program
	if program == "" {
		program = Binary(t)
	}
	c := NewCluster(t, program)
	c.Env = o.Env

	for i := range CoreCount + len(o.Spares) {
		name := fmt.Sprint("c", i+1)
		data := filepath.Join(c.Dir, name)
		if o.DataDirs != nil {
			data = filepath.Join(o.DataDirs[i], "data")
		}
		c.addCore(t, name, data, o.region(i))
	}

	// A node joins through the others, so it gets these flags when all have their addresses.
	for i, p := range c.Cores {
		seeds := slices.DeleteFunc(slices.Clone(c.Addresses[:CoreCount]), func(a string) bool { return a == c.Addresses[i] })
		p.Args = append(p.Args, "--join", strings.Join(seeds, ","))
		if i == 0 {
			p.Args = append(p.Args, "--bootstrap")
		}
		if o.Shards > 0 {
			p.Args = append(p.Args, "--shards", fmt.Sprint(o.Shards))
		}
		p.Args = append(p.Args, o.CoreFlags...)
	}

	for i := 0; i < EdgeCount && !o.NoEdges; i++ {
		c.AddEdge(t, slices.Concat(o.region(i), o.EdgeFlags)...)
	}
	if o.AnyWallClock {
		c.TokenTTL = Month
		backdate(t, c.CA, c.Dir)
	}

	stages := [][]*Process{c.Cores[:CoreCount], c.Edges}
	if o.FirstAlone {
		stages = [][]*Process{c.Cores[:1], c.Cores[1:CoreCount], c.Edges}
	}
	for _, stage := range stages {
		Launch(t, stage...)
	}
	c.SetPolicies(t, KeepEverything())
	return c
}

// NewCluster returns a cluster that has a CA and keys, but no processes.
func NewCluster(t T, program string) *Cluster {
	t.Helper()
	c := &Cluster{Program: program, Dir: t.TempDir(), TokenTTL: time.Hour}
	c.createCredentials(t)
	return c
}

// AddCore adds a core node, and does not start it. It needs the flag --bootstrap or --join.
func (c *Cluster) AddCore(t T, name string, flags ...string) *Process {
	t.Helper()
	return c.addCore(t, name, filepath.Join(c.Dir, name), flags)
}

func (c *Cluster) addCore(t T, name, data string, flags []string) *Process {
	t.Helper()
	address := FreeAddress(t)
	p := c.newServer(t, pki.Core, name, []string{"core", "--node", name, "--listen", address, "--data", data}, flags)
	c.Cores = append(c.Cores, p)
	c.Addresses = append(c.Addresses, address)
	return p
}

// JoinCore adds a core node to a running cluster, and waits until it is ready.
func (c *Cluster) JoinCore(t T, region string) {
	t.Helper()
	Launch(t, c.AddCore(t, fmt.Sprint("c", len(c.Cores)+1), "--region", region, "--join", strings.Join(c.Addresses, ",")))
}

// AddEdge adds an edge that listens for WebSocket and TCP, and does not start it.
func (c *Cluster) AddEdge(t T, flags ...string) {
	t.Helper()
	n := len(c.Edges) + 1
	web := FreeAddress(t)
	tcp := FreeAddress(t)
	flags = append([]string{"--listen-http", web, "--listen-tcp", tcp, "--limits-per-user", "100", "--drain", "2s"}, flags...)

	// Each edge first connects to a different core node, so that proposals are relayed and feeds
	// are served by followers.
	c.Edges = append(c.Edges, c.NewEdge(t, fmt.Sprint("e", n), rotate(c.Addresses, n), flags...))
	c.Endpoints = append(c.Endpoints, "ws://"+web+"/v1/ws", "tcp://"+tcp)
}

// NewEdge prepares an edge that connects to the given core nodes. The flags choose its listeners.
// It is neither started nor added to Edges.
func (c *Cluster) NewEdge(t T, name string, cores []string, flags ...string) *Process {
	t.Helper()
	command := []string{"edge-node", "--name", name, "--core", strings.Join(cores, ","), "--auth-keys", "EdDSA:" + c.PublicKeyFile}
	return c.newServer(t, pki.Edge, name, command, flags)
}

func (c *Cluster) newServer(t T, role pki.Role, name string, command, flags []string) *Process {
	t.Helper()
	_, tlsDir := c.Issue(t, role, name)
	ops := FreeAddress(t)
	p := NewProcess(t, name, c.Program, ops, slices.Concat(command, []string{"--tls", tlsDir, "--ops-listen", ops}, flags)...)
	p.Env = slices.Clone(c.Env)
	t.Cleanup(p.Kill) // a graceful shutdown takes seconds, and the data is removed anyway
	return p
}

// StartFederation starts a federation process of the working tree. It also returns the address of
// its admin API.
func StartFederation(t T, name string, cores []string, tlsDir, publicKeyFile string, flags ...string) (p *Process, api string) {
	t.Helper()
	api, ops := FreeAddress(t), FreeAddress(t)
	p = NewProcess(t, name, Binary(t), ops, append([]string{
		"federation", "--core", strings.Join(cores, ","), "--tls", tlsDir, "--listen", api, "--ops-listen", ops, "--auth-keys", "EdDSA:" + publicKeyFile,
	}, flags...)...)
	Launch(t, p)
	return p, api
}

// All returns the core nodes and then the edges.
func (c *Cluster) All() []*Process { return slices.Concat(c.Cores, c.Edges) }

// Revive starts the core nodes that are down, and waits until all processes are ready.
func (c *Cluster) Revive(t T) {
	t.Helper()
	for _, p := range c.Cores {
		if !p.Running() {
			p.Start(t)
		}
	}
	WaitReady(t, c.All()...)
}

// Dial connects a client as a user who is a member of all rooms.
func (c *Cluster) Dial(ctx context.Context, user string, endpoints ...string) (*client.Client, error) {
	return client.Dial(ctx, c.clientConfig(user, endpoints))
}

func (c *Cluster) clientConfig(user string, endpoints []string) client.Config {
	return client.Config{Endpoints: endpoints, Token: func(context.Context) (string, error) { return c.Token(user) }}
}

// rotate returns a copy of list that begins at the index first, modulo its length.
func rotate(list []string, first int) []string {
	first %= len(list)
	return slices.Concat(list[first:], list[:first])
}
