// Package reach connects to core nodes through the Kubernetes API, so that an operator
// needs neither a route into the cluster nor a shell in a pod. It only carries bytes: TLS
// runs from the command to the core node, and both check each other's certificate.
package reach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

const (
	// searchTimeout limits the search for a pod that responds.
	searchTimeout = 20 * time.Second
	// hedgeDelay is how long a pod or a cluster may be silent before the next one is tried as well.
	hedgeDelay = 1500 * time.Millisecond
	// pingEvery is how soon a connection that has gone silent is tested. gRPC allows no less.
	pingEvery = 10 * time.Second
	// retryEvery is the backoff after a search that found no pod.
	retryEvery = time.Second
)

const coreSelector = "app.kubernetes.io/name=core"

// Certificate contains the --tls flag of commands that use this package. Embed it in their flags with yaml:",inline".
type Certificate struct {
	TLS string `yaml:"tls" value:"DIR" env:"BARRAGE_OPERATOR_TLS" context:"tls" help:"directory with the operator's ca.crt, tls.crt and tls.key"`
}

// Core is the core pods of a fleet or a Helm release. They are listed anew for each connection.
type Core struct {
	// Only limits the pods, if it is set. A pod has the name of its node.
	Only func(pod string) bool

	clusters   []cluster
	hedgeDelay time.Duration
}

// Fleet returns the core of a fleet. An empty kubeconfig is the one that kubectl uses.
func Fleet(f *spec.Fleet, kubeconfig string) *Core {
	core := &Core{hedgeDelay: hedgeDelay}
	for _, r := range f.Regions {
		for _, c := range r.Clusters {
			if c.Voters > 0 || c.Learner > 0 {
				core.clusters = append(core.clusters, cluster{c.Name, kubeconfig, c.Context, f.Namespace, coreSelector})
			}
		}
	}
	return core
}

// Release returns the core of a Helm release. The other arguments may be empty, and then
// have the defaults of kubectl.
func Release(name, kubeconfig, kubeContext, namespace string) *Core {
	return &Core{hedgeDelay: hedgeDelay, clusters: []cluster{
		{"release " + name, kubeconfig, kubeContext, namespace, coreSelector + ",app.kubernetes.io/instance=" + name},
	}}
}

// In returns the part of a fleet's core that runs in one cluster.
func (c *Core) In(name string) (*Core, error) {
	var names []string
	for _, one := range c.clusters {
		if one.name == name {
			return &Core{c.Only, []cluster{one}, c.hedgeDelay}, nil
		}
		names = append(names, one.name)
	}
	return nil, fmt.Errorf("no core node runs in a cluster named %q; choose one of %v", name, names)
}

// Dial returns a client connection with the operator's certificate in tlsDir; the caller must
// close it. If its pod goes away, running calls fail as Unavailable, and later ones use
// another pod. Warnings about the certificate go to log.
func (c *Core) Dial(tlsDir string, log io.Writer) (*grpc.ClientConn, error) {
	return operator.Options{Server: "core", TLS: tlsDir}.Dial(log,
		grpc.WithContextDialer(c.pipe),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingEvery, Timeout: pingEvery}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: retryEvery, Multiplier: 1, MaxDelay: retryEvery}, MinConnectTimeout: 2 * searchTimeout,
		}))
}

// Explain turns the error of a call on a connection from Dial into a message for the operator.
func Explain(err error) error {
	if status.Code(err) != codes.Unavailable {
		return rpc.Explain(err, "in Kubernetes")
	}

	detail, handshake := strings.CutPrefix(rpc.Detail(err), "authentication handshake failed: ")
	if handshake && !strings.HasPrefix(detail, errNoPod.Error()) {
		detail += "; check that the certificate in --tls is from this fleet's CA"
	}
	return fmt.Errorf("reach core through the Kubernetes API: %s", strings.ReplaceAll(detail, `\"`, `"`))
}

// A pipe is gRPC's end of an in-memory connection, whose other end is forwarded to a core pod.
type pipe struct {
	net.Conn
	cancel context.CancelFunc
	done   chan struct{}
	err    error // why no pod was found; set before done is closed
}

// pipe is the dialer for gRPC. It returns before a pod is found, because the search needs the first bytes
// of gRPC's TLS handshake. If the search fails, Read returns its error.
func (c *Core) pipe(ctx context.Context, _ string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // it lasts until Close
	near, far := net.Pipe()
	p := &pipe{Conn: near, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		p.err = c.forward(ctx, far, func(string) {})
	}()
	return p, nil
}

func (p *pipe) Read(b []byte) (int, error) {
	n, err := p.Conn.Read(b)
	if errors.Is(err, io.EOF) {
		<-p.done
		err = cmp.Or(p.err, err)
	}
	return n, err
}

func (p *pipe) Close() error {
	p.cancel()
	<-p.done
	return p.Conn.Close()
}
