// Package region is the command "barrage region". With it an operator drains a
// region, returns it to service, or marks it as lost. It uses the Operator service of
// a core node.
package region

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
	"github.com/barrage-im/barrage/protocol/transport"
)

// request is a subcommand. It sends a request to a core node.
type request struct {
	usage    string
	min, max int // arguments
	run      func(*client, context.Context, []string) error
}

var requests = ops.Commands[request]{Of: "region", List: []ops.Command[request]{
	{Name: "list", Help: "regions with state and load:\tbarrage region list", Run: request{"region list [flags]", 0, 0, (*client).list}},
	{Name: "show", Help: "one region, nodes and edges:\tbarrage region show REGION", Run: request{"region show [flags] REGION", 1, 1, (*client).show}},
	{Name: "drain", Help: "move clients and leaders out:\tbarrage region drain REGION [--reason WHY] [--no-wait]", Run: request{"region drain [flags] REGION", 1, 1, (*client).drain}},
	{Name: "return", Help: "return it to service:\tbarrage region return REGION", Run: request{"region return [flags] REGION", 1, 1, (*client).returnToService}},
	{Name: "lose", Help: "mark it as lost (unreachable):\tbarrage region lose REGION [--reason WHY]", Run: request{"region lose [flags] REGION", 1, 1, (*client).lose}},
	{Name: "endpoints", Help: "URLs where its clients connect:\tbarrage region endpoints REGION [URL...]", Run: request{"region endpoints [flags] REGION [URL...]", 1, 17, (*client).endpoints}},
}, Tail: `
The commands ask the core node at --server (or BARRAGE_CORE_SERVER) with the
credentials in --tls (or BARRAGE_OPERATOR_TLS); "barrage cert issue --role operator"
creates them. Use a node outside of the region.
`}

// drainTimeout is the default time that drain waits for a region to become empty. It
// covers an edge's drain (20 s by default), its margin and the checks.
const drainTimeout = 10 * time.Minute

type options struct {
	operator.Options `yaml:",inline"`

	JSON   bool   `yaml:"json" help:"for scripts"`
	Reason string `yaml:"reason" help:"with drain and lose: the reason, for other operators"`
	NoWait bool   `yaml:"no_wait" help:"with drain: do not wait until the region is empty"`
}

// client is one invocation.
type client struct {
	options
	rpc    rpc.OperatorClient
	stdout io.Writer
}

// Run runs one of the subcommands.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	verb, rest, err := requests.Find(args)
	if err != nil {
		return err
	}
	o := options{Options: operator.Defaults()}
	if args[0] == "drain" {
		o.Timeout = drainTimeout
	}
	if rest, err = ops.Arguments(verb.usage, &o, rest, verb.min, verb.max); err != nil {
		return err
	}
	switch {
	case o.Reason != "" && args[0] != "drain" && args[0] != "lose":
		return ops.Usagef("--reason can only be used with drain and lose")
	case o.NoWait && args[0] != "drain":
		return ops.Usagef("--no-wait can only be used with drain")
	}
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	return o.Call(ctx, stderr, func(ctx context.Context, core rpc.OperatorClient) error {
		return verb.run(&client{options: o, rpc: core, stdout: stdout}, ctx, rest)
	})
}

func (c *client) list(ctx context.Context, _ []string) error {
	st, err := c.rpc.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	views := viewRegions(st)
	if c.JSON {
		return ops.WriteJSON(c.stdout, views)
	}
	return writeRegions(c.stdout, views)
}

// find returns the current state of a region.
func (c *client) find(ctx context.Context, name string) (regionView, error) {
	st, err := c.rpc.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return regionView{}, err
	}
	views := viewRegions(st)
	names := make([]string, 0, len(views))
	for _, v := range views {
		if v.Region == name {
			return v, nil
		}
		names = append(names, v.Region)
	}
	return regionView{}, protocol.Errorf(protocol.NotFound, "unknown region %q; known regions: %s", name, strings.Join(names, " "))
}

func (c *client) show(ctx context.Context, args []string) error {
	v, err := c.find(ctx, args[0])
	if err != nil {
		return err
	}
	if c.JSON {
		return ops.WriteJSON(c.stdout, v)
	}
	return writeRegion(c.stdout, v)
}

// put changes a region, unless another user has changed it in the meantime.
func (c *client) put(ctx context.Context, was regionView, state, reason string, endpoints []string) error {
	res, err := c.rpc.SetRegion(ctx, &rpc.PutRegion{
		Region: &rpc.Region{Name: was.Region, State: state, Reason: reason, Endpoints: endpoints}, Expect: was.State,
	})
	if err != nil {
		return err
	}
	return res.Err()
}

// say prints the result of a change: the region's new state as JSON, or a sentence.
func (c *client) say(ctx context.Context, name, format string, args ...any) error {
	if c.JSON {
		return c.show(ctx, []string{name})
	}
	_, err := fmt.Fprintf(c.stdout, format+"\n", args...)
	return err
}

func (c *client) returnToService(ctx context.Context, args []string) error {
	v, err := c.find(ctx, args[0])
	if err != nil {
		return err
	}
	if err := c.put(ctx, v, rpc.RegionActive, "", v.Endpoints); err != nil {
		return err
	}
	return c.say(ctx, v.Region, "%s is active and accepts clients; those that have moved to other regions return within ten minutes", v.Region)
}

func (c *client) lose(ctx context.Context, args []string) error {
	v, err := c.find(ctx, args[0])
	if err != nil {
		return err
	}
	if err := c.put(ctx, v, rpc.RegionLost, c.Reason, v.Endpoints); err != nil {
		return err
	}
	said := "%s is marked as lost: no clients and no leaders are moved there"
	if len(v.Nodes) > 0 {
		said += ". Its core nodes still count in every majority; if they are lost permanently, run: barrage core remove " + v.Nodes[0].Node
	}
	return c.say(ctx, v.Region, said, v.Region)
}

func (c *client) endpoints(ctx context.Context, args []string) error {
	urls := args[1:]
	for _, raw := range urls {
		if err := transport.CheckURL(raw); err != nil {
			return ops.Usagef("endpoint %w", err)
		}
	}
	v, err := c.find(ctx, args[0])
	if err != nil {
		return err
	}
	if err := c.put(ctx, v, v.State, v.Reason, urls); err != nil {
		return err
	}
	if len(urls) == 0 {
		return c.say(ctx, v.Region, "clients of %s connect directly to its edges", v.Region)
	}
	return c.say(ctx, v.Region, "clients of %s connect through %d endpoints", v.Region, len(urls))
}
