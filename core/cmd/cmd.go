// Package cmd implements the command "barrage core", which runs a node or sends a request to a running one.
package cmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/api"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

const usage = `Usage: barrage core [flags]           run a core node; see barrage core --help
       barrage core status [flags]    nodes and shards of the cluster
       barrage core compare [flags]   check that all replicas have the same data
       barrage core join-info         how to add another node
       barrage core remove NODE       remove a node from the cluster
       barrage core transfer SHARD [NODE]  transfer the leadership of a shard
       barrage core renew --data DIR --to DIR  create a new cluster from a stopped node's data
       barrage core level [hold|release] [REASON]  show the level of data formats that the cluster uses; hold keeps it, so that you can go back to the previous version
`

// maxWords bounds the arguments of a command that takes a reason.
const maxWords = 64

// client is one call of a subcommand that sends a request to a running node.
type client struct {
	Server  string        `yaml:"server" help:"host:port of a core node; also BARRAGE_CORE_SERVER"`
	TLS     string        `yaml:"tls" help:"directory with ca.crt, tls.crt and tls.key of role operator; also BARRAGE_OPERATOR_TLS"`
	Output  string        `yaml:"output" short:"o" help:"table or json"`
	Timeout time.Duration `yaml:"timeout" help:"how long to wait for an answer"`

	rpc    rpc.OperatorClient
	stdout io.Writer
}

// Validate refuses unknown output formats.
func (c *client) Validate() error {
	if c.Output != "table" && c.Output != "json" {
		return fmt.Errorf("output %q: use table or json", c.Output)
	}
	return nil
}

// request is a subcommand that sends a request to a running node.
type request struct {
	usage    string
	min, max int // arguments
	run      func(*client, context.Context, []string) error
}

var requests = ops.Commands[request]{Of: "core", Unknown: unknown, List: []ops.Command[request]{
	{Name: "status", Run: request{"core status [flags]", 0, 0, (*client).status}},
	{Name: "compare", Run: request{"core compare [flags]", 0, 0, (*client).compare}},
	{Name: "join-info", Run: request{"core join-info [flags]", 0, 0, (*client).joinInfo}},
	{Name: "remove", Run: request{"core remove [flags] NODE", 1, 1, (*client).remove}},
	{Name: "transfer", Run: request{"core transfer [flags] SHARD [NODE]", 1, 2, (*client).transfer}},
	{Name: "level", Run: request{"core level [flags] [hold|release] [REASON]", 0, maxWords, (*client).decideLevel}},
}}

func unknown(word, _ string, _ []string) error {
	return ops.Usagef("core %s: unknown command\n%s", word, strings.TrimSpace(usage))
}

// Run runs a node, or the subcommand in args[0].
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return command(ctx, args, stdout)
	}
	if args[0] == "renew" { // works without a running node
		return renew(args[1:], stdout, stderr)
	}
	verb, args, err := requests.Find(args)
	if err != nil {
		return err
	}
	defaults := operator.Defaults()
	c := &client{Server: defaults.Server, TLS: defaults.TLS, Output: "table", Timeout: defaults.Timeout, stdout: stdout}
	rest, err := ops.Arguments(verb.usage, c, args, verb.min, verb.max)
	if err != nil {
		return err
	}
	creds, err := pki.Load(c.TLS, slog.New(slog.NewTextHandler(stderr, nil)))
	if err != nil {
		return fmt.Errorf("%w; set the operator's directory with --tls, or create one with barrage cert", err)
	}
	conn, err := api.Dial(c.Server, creds, nil)
	if err != nil {
		return fmt.Errorf("core node %s: %w", c.Server, err)
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	c.rpc = rpc.NewOperatorClient(conn)
	return rpc.Explain(verb.run(c, ctx, rest), c.Server)
}

func command(ctx context.Context, args []string, stdout io.Writer) error {
	cfg := core.Default()
	_, rest, err := ops.Load("core", &cfg, args, os.Environ())
	if err != nil {
		return err
	}
	if len(rest) > 0 {
		return ops.Usagef("core %s: unexpected argument\n%s", rest[0], strings.TrimSpace(usage))
	}
	return core.Run(ctx, cfg, stdout)
}

func (c *client) joinInfo(ctx context.Context, _ []string) error {
	st, err := c.rpc.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	if st.GetState().GetCluster() == "" {
		return fmt.Errorf("core node %s is not a member of a cluster yet; choose another node with --server", c.Server)
	}
	var join []string
	for _, n := range st.GetState().GetNodes() {
		if !n.GetRemoved() {
			join = append(join, n.GetAddress())
		}
	}
	shards := 0
	for _, p := range st.GetState().GetPlacements() {
		shards += len(p.GetShards())
	}
	if c.Output == "json" {
		return json.NewEncoder(c.stdout).Encode(map[string]any{"cluster": st.GetState().GetCluster(), "join": join, "shards": shards})
	}
	_, err = fmt.Fprintf(c.stdout, `cluster %s, %d shards
1. on a machine that has the cluster's ca.key:
   barrage cert issue --role core --name NAME
2. on the new node, with that directory:
   barrage core --node NAME --region REGION --tls DIR --data DIR --listen HOST:PORT --join %s
`, st.GetState().GetCluster(), shards, strings.Join(join, ","))
	return err
}

func (c *client) remove(ctx context.Context, args []string) error {
	res, err := c.rpc.DropNode(ctx, &rpc.RemoveNode{Id: args[0]})
	if err := refused(res, err); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.stdout, "removed %s from the cluster; stop the node and remove its data directory\n", args[0])
	return err
}

func (c *client) transfer(ctx context.Context, args []string) error {
	req := &rpc.TransferLeaderRequest{}
	if _, err := fmt.Sscan(args[0], &req.Shard); err != nil {
		return ops.Usagef("shard %q: use a number, 0 for control", args[0])
	}
	if len(args) == 2 {
		req.Node = args[1]
	}
	res, err := c.rpc.TransferLeader(ctx, req)
	if err := refused(res, err); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.stdout, "transferred the leadership of shard %d\n", req.GetShard())
	return err
}

func refused(res *rpc.ControlResult, err error) error {
	if err != nil {
		return err
	}
	return res.Err()
}

func (c *client) json(m proto.Message) error {
	b, err := protojson.MarshalOptions{UseProtoNames: true, Multiline: true, EmitUnpopulated: true}.Marshal(m)
	if err != nil {
		return err
	}
	_, err = c.stdout.Write(append(b, '\n'))
	return err
}
