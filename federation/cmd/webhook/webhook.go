// Package webhook is the command "barrage webhook". It manages webhooks through the admin API
// of a federation process, and receives events on a developer's machine.
package webhook

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// Command returns the command "barrage webhook".
func Command() *cli.Command {
	defaults := options{TLS: operator.Defaults().TLS, Timeout: 30 * time.Second}
	request := func(run func(*call, context.Context, []string) error) cli.Action {
		return cli.Do(func() options { return defaults }, func(ctx context.Context, c *cli.Call, o *options) error {
			return o.connect(ctx, c, func(ctx context.Context, c *call) error { return run(c, ctx, c.Args) })
		})
	}
	return &cli.Command{
		Name: "webhook", Summary: "Manage webhooks, and receive their events",
		About: `
These commands call the admin API of "barrage federation" at --api, with the token in
--token-file. "barrage token sign --admin admin" creates a token. With the variables that
"barrage dev" prints, they need neither flag.`,
		Commands: []*cli.Command{
			{Name: "list", Summary: "List the webhooks", Examples: "barrage webhook list", Action: request((*call).list)},
			{Name: "show", Args: "NAME", Summary: "Show a webhook and its keys", Examples: "barrage webhook show shop", Action: request((*call).show)},
			{
				Name: "set", Args: "NAME [URL]", Summary: "Add, change or enable a webhook",
				About:    "Settings that you leave out keep their values, except that the webhook is enabled unless\nyou give --off. The secret is printed only when it is new, or with -o json.",
				Examples: "barrage webhook set shop https://shop.example.com/events --rooms 'live:*'\nbarrage webhook set shop --events 'member.*,message.*'\nbarrage webhook set shop --off maintenance",
				Action: cli.Do(func() setOptions { return setOptions{options: defaults} }, func(ctx context.Context, c *cli.Call, o *setOptions) error {
					return o.connect(ctx, c, func(ctx context.Context, c *call) error { return c.set(ctx, c.Args, o) })
				}),
			},
			{Name: "remove", Args: "NAME", Summary: "Remove a webhook", Examples: "barrage webhook remove shop", Action: request((*call).remove)},
			{Name: "test", Args: "NAME", Summary: "Send a test event to a webhook", Examples: "barrage webhook test shop", Action: request((*call).test)},
			{
				Name: "deliveries", Args: "NAME", Summary: "List the latest delivery attempts",
				Examples: "barrage webhook deliveries shop", Action: request((*call).deliveries),
			},
			{
				Name: "replay", Args: "NAME DURATION", Summary: "Send recent events again",
				Examples: "barrage webhook replay shop 30m", Action: request((*call).replay),
			},
			{
				Name: "listen", Args: "[NAME]", Summary: "Receive events on this machine, and print them",
				About:    "The command verifies each signature with the key of the webhook NAME, or with --key.\nWith -o json, it prints one event per line.",
				Examples: "barrage webhook set local http://127.0.0.1:9000/\nbarrage webhook listen local",
				Action:   cli.Do(func() listenOptions { return listenOptions{options: defaults, Listen: "127.0.0.1:9000"} }, listen),
			},
		},
	}
}

// options are the flags of all commands that call the API. API comes before TokenFile, because a
// context's token is used only with that context's address.
type options struct {
	API       string        `yaml:"api" value:"URL" env:"BARRAGE_ADMIN_API" context:"api" help:"URL of barrage federation, or a console link; by default the dev server's, or http://127.0.0.1:8070"`
	TokenFile string        `yaml:"token_file" value:"FILE" env:"BARRAGE_ADMIN_TOKEN_FILE" context:"token-file" help:"file with a token of role admin; a console link already has one"`
	TLS       string        `yaml:"tls" value:"DIR" env:"BARRAGE_OPERATOR_TLS" context:"tls" help:"operator directory of a dev server, which has its console link"`
	Timeout   time.Duration `yaml:"timeout" help:"how long to wait for the result"`
}

// Validate refuses options that cannot work.
func (o options) Validate() error { return operator.Options{Timeout: o.Timeout}.Validate() }

type setOptions struct {
	options `yaml:",inline"`

	Rooms  []string `yaml:"rooms" value:"PATTERN,..." help:"rooms whose events are sent, such as live:* (default: all)"`
	Events []string `yaml:"events" value:"TYPE,..." help:"event types to send, or patterns such as message.* (default: all except message.*)"`
	NewKey bool     `yaml:"new_key" help:"rotate the signing key; the old key also signs until the next rotation"`
	Off    string   `yaml:"off" value:"REASON" help:"pause the webhook; its events wait for up to 24 hours"`

	KeepBytes config.Bytes `yaml:"keep_bytes" help:"how much each shard stores of the webhook's events, 1MiB to 16GiB (default: 256MiB)"`
	ReplayFor string       `yaml:"replay_for" value:"DURATION" help:"how long delivered events are kept for replay, 0s to 24h (default: 1h)"`

	MaxBodyBytes config.Bytes `yaml:"max_body_bytes" help:"size of the largest request body, 4KiB to 4MiB (default: 96KiB)"`
	HeadersFile  string       `yaml:"headers_file" value:"FILE" help:"file with a line 'Name: value' for each request header; an empty file removes all"`
}

type listenOptions struct {
	options `yaml:",inline"`

	Listen string `yaml:"listen" value:"HOST:PORT" help:"address to listen on"`
	Key    string `yaml:"key" value:"KEY" help:"public key (whpk_…) or secret (whsec_…) of the webhook, instead of NAME"`
}

// call is one run of a command that is connected to the API.
type call struct {
	*cli.Call
	*api
}

// connect calls run with a client of the API.
func (o options) connect(ctx context.Context, c *cli.Call, run func(context.Context, *call) error) error {
	link, tokenFile, err := o.find(c)
	if err != nil {
		return err
	}
	a, err := open(link, tokenFile)
	if err != nil {
		return err
	}
	defer a.client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	return run(ctx, &call{c, a})
}
