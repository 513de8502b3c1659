// Package operator connects a command to a core node with an operator's certificate. It
// has the flags for the address and the certificate, and makes received text safe to
// print.
package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Options are the flags of every command that calls a core node; inline them.
type Options struct {
	Server  string        `yaml:"server" value:"HOST:PORT" env:"BARRAGE_CORE_SERVER" context:"server" help:"addresses of core nodes, separated by commas"`
	TLS     string        `yaml:"tls" value:"DIR" env:"BARRAGE_OPERATOR_TLS" context:"tls" help:"directory with the operator's ca.crt, tls.crt and tls.key"`
	Timeout time.Duration `yaml:"timeout" help:"how long to wait for the result"`
}

// Defaults returns the options that apply without flags, variables or a saved context: a core
// node on this machine, and the directory ./operator.
func Defaults() Options {
	return Options{Server: "127.0.0.1:7000", TLS: cli.OperatorDir, Timeout: 10 * time.Second}
}

// Validate returns an error if the options cannot work.
func (o Options) Validate() error {
	if o.Timeout <= 0 {
		return errors.New("--timeout must be greater than 0")
	}
	return nil
}

// A Call is one run of a command that is connected to a core node.
type Call struct {
	*cli.Call
	Core rpc.OperatorClient
}

func (o Options) options() Options { return o }

// Do is cli.Do for a command whose flags O are Options, or inline them. It connects to the
// core node, and applies the timeout to the whole of run.
func Do[O interface{ options() Options }](defaults O, run func(context.Context, Call, *O) error) cli.Action {
	return cli.Do(func() O { return defaults }, func(ctx context.Context, c *cli.Call, flags *O) error {
		o := (*flags).options()
		ctx, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		return o.Call(ctx, c.Err, func(ctx context.Context, core rpc.OperatorClient) error { return run(ctx, Call{c, core}, flags) })
	})
}

// About tells the readers of a command's help how it finds the cluster.
const About = `
These commands call the core node at --server, with the operator's certificate in --tls.
"barrage cert issue --role operator" creates one, and "barrage context set" saves both flags.`

// Call connects to the core node, calls f, and explains errors of gRPC to the user. It
// writes warnings to log. The caller applies the timeout, because some commands send
// many requests.
func (o Options) Call(ctx context.Context, log io.Writer, f func(context.Context, rpc.OperatorClient) error) error {
	conn, err := o.Connect(ctx, log)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()

	err = f(ctx, rpc.NewOperatorClient(conn))

	// The server on this machine writes its credentials before its core node listens.
	usesLocalServer := o.TLS == filepath.Join(cli.DataDir(), cli.OperatorDir)
	if usesLocalServer && status.Code(err) == codes.Unavailable {
		if local := cli.CheckLocalServer(); local != nil {
			return local
		}
	}
	return rpc.Explain(err, o.Server)
}

// Dial connects to the first core node that responds. It writes warnings about the certificate
// to log. The caller must close the connection.
func (o Options) Dial(log io.Writer, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	if o.Server == "" {
		return nil, ops.Usagef("--server is empty; use HOST:PORT of a core node")
	}

	target := "passthrough:///" + o.Server
	if strings.Contains(o.Server, ",") {
		nodes, err := listResolver(o.Server)
		if err != nil {
			return nil, &ops.UsageError{Err: err}
		}
		target = nodes.Scheme() + ":///core"
		more = append(more, grpc.WithResolvers(nodes))
	}

	creds, err := pki.Load(o.TLS, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		return nil, o.explainCredentials(err)
	}
	conn, err := grpc.NewClient(target, append(more, grpc.WithNoProxy(),
		grpc.WithTransportCredentials(credentials.NewTLS(creds.ClientConfig(pki.Core, "h2"))))...)
	if err != nil {
		return nil, fmt.Errorf("core node %s: %w", o.Server, err)
	}
	return conn, nil
}

// explainCredentials adds a remedy to an error from loading the operator's certificate.
func (o Options) explainCredentials(err error) error {
	explained := fmt.Errorf("%w; name the operator's directory with --tls, or create one: barrage cert issue --role operator", err)

	// Without flags and without ./operator, the user may mean the server on this machine.
	defaults := Defaults()
	if o.Server == defaults.Server && o.TLS == defaults.TLS && errors.Is(err, fs.ErrNotExist) {
		if local := cli.CheckLocalServer(); local != nil {
			return local
		}
		explained = fmt.Errorf("%w\nif barrage serve runs on this machine, it creates one itself: wait until it is ready, and set BARRAGE_DATA if it has --data", explained)
	}
	return cli.SuggestSudo(explained)
}

// listResolver gives gRPC the addresses in a list. gRPC starts on the next address when one fails or
// has not finished its handshake after 250 ms, and keeps the first connection that works.
func listResolver(list string) (resolver.Builder, error) {
	servers, err := cli.SplitServers(list)
	if err != nil {
		return nil, err
	}

	var state resolver.State
	for _, server := range servers {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: server, ServerName: server})
	}
	nodes := manual.NewBuilderWithScheme("nodes")
	nodes.InitialState(state)
	return nodes, nil
}

// Printable escapes text from others, so that it cannot control the operator's terminal.
func Printable(s string) string {
	quoted := fmt.Sprintf("%q", s)
	quoted = quoted[1 : len(quoted)-1]
	return strings.ReplaceAll(quoted, `\"`, `"`)
}
