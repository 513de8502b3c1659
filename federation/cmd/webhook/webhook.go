// Package webhook is the command "barrage webhook". It manages webhooks through the admin API
// of a federation process, and receives events on a developer's machine.
package webhook

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

var commands = ops.Commands[ops.Run]{Of: "webhook", List: []ops.Command[ops.Run]{
	{Name: "list", Help: "all webhooks:\tbarrage webhook list", Run: request("webhook list [flags]", 0, (*call).list)},
	{Name: "show", Help: "one webhook, with its keys:\tbarrage webhook show NAME", Run: request("webhook show [flags] NAME", 1, (*call).show)},
	{Name: "set", Help: "add, change or switch on a webhook:\tbarrage webhook set NAME [URL] [--rooms 'live:*'] [--events member.joined,member.left]", Run: runSet},
	{Name: "remove", Help: "remove a webhook:\tbarrage webhook remove NAME", Run: request("webhook remove [flags] NAME", 1, (*call).remove)},
	{Name: "test", Help: "send it a test event now:\tbarrage webhook test NAME", Run: request("webhook test [flags] NAME", 1, (*call).test)},
	{Name: "deliveries", Help: "the last requests to its receiver:\tbarrage webhook deliveries NAME", Run: request("webhook deliveries [flags] NAME", 1, (*call).deliveries)},
	{Name: "replay", Help: "send recent events again:\tbarrage webhook replay NAME 30m", Run: request("webhook replay [flags] NAME DURATION", 2, (*call).replay)},
	{Name: "listen", Help: "receive and print events here:\tbarrage webhook listen NAME [--listen 127.0.0.1:9000]", Run: runListen},
}, Tail: `
The commands use the admin API of "barrage federation" at --api (or BARRAGE_ADMIN_API) with
the token in --token-file (or BARRAGE_ADMIN_TOKEN_FILE); "barrage token sign --admin admin"
makes one. With the variables that "barrage dev" prints, they find its API by themselves.
`}

// Options are the flags of all commands that call the API.
type Options struct {
	API       string        `yaml:"api" help:"URL of barrage federation, or the link to its console; absent: that of barrage dev, or http://127.0.0.1:8070"`
	TokenFile string        `yaml:"token_file" help:"file with a token of role admin; the link to the console has one"`
	Timeout   time.Duration `yaml:"timeout" help:"how long to wait for an answer"`
	JSON      bool          `yaml:"json" help:"for scripts"`
}

// Validate refuses options that cannot work.
func (o Options) Validate() error {
	if o.Timeout <= 0 {
		return errors.New("timeout must be more than 0")
	}
	return nil
}

type setOptions struct {
	Options `yaml:",inline"`

	Rooms  []string `yaml:"rooms" help:"patterns of room names, such as live:*; absent: as before, or all rooms"`
	Events []string `yaml:"events" help:"types of events; absent: as before, or all but message.*"`
	NewKey bool     `yaml:"new_key" help:"replace the key that signs; the old one signs too until the key is replaced again"`
	Off    string   `yaml:"off" help:"deliver nothing, for this reason; without the flag, the webhook is switched on"`

	KeepBytes config.Bytes `yaml:"keep_bytes" help:"how much of its events a shard keeps, 1MiB to 16GiB; absent: as before, or 256MiB"`
	ReplayFor string       `yaml:"replay_for" help:"up to which age delivered events are kept for a replay, 0s to 24h; absent: as before, or 1h"`
}

type listenOptions struct {
	Options `yaml:",inline"`

	Listen string `yaml:"listen" help:"address to receive events at"`
	Key    string `yaml:"key" help:"public key (whpk_…) or secret (whsec_…) of the webhook, instead of its name"`
}

// call is one invocation.
type call struct {
	*api
	Options
	stdout io.Writer
}

// Run runs one of the subcommands.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	run, rest, err := commands.Find(args)
	if err != nil {
		return err
	}
	return run(ctx, rest, stdout, stderr)
}

// request is a subcommand that has no flags but Options.
func request(usage string, arguments int, run func(*call, context.Context, []string) error) ops.Run {
	return func(ctx context.Context, args []string, stdout, _ io.Writer) error {
		o := defaults()
		rest, err := ops.Arguments(usage, &o, args, arguments, arguments)
		if err != nil {
			return err
		}
		return o.connect(ctx, stdout, func(ctx context.Context, c *call) error { return run(c, ctx, rest) })
	}
}

// connect calls run with a client of the API.
func (o Options) connect(ctx context.Context, stdout io.Writer, run func(context.Context, *call) error) error {
	a, err := open(o.find())
	if err != nil {
		return err
	}
	defer a.client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	return run(ctx, &call{api: a, Options: o, stdout: stdout})
}
