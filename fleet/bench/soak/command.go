package soak

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/transport"
)

type options struct {
	Regions        regions       `yaml:"server" value:"URLS" help:"URLs of a region's edges (ws, wss, tcp, tcps, quic, https), separated by commas; repeat the flag for each region"`
	Clients        int           `yaml:"clients" help:"clients that publish in turn, spread over the regions and rooms"`
	Viewers        int           `yaml:"viewers" help:"additional clients that only read; the report has their longest silence"`
	Rooms          int           `yaml:"rooms" help:"number of rooms; each has clients of every region"`
	Rate           float64       `yaml:"rate" help:"messages per second and room; an average unless --clients is a multiple of --rooms"`
	Size           int           `yaml:"size" help:"approximate size of a message's text, in bytes"`
	Duration       time.Duration `yaml:"duration" help:"maximum time for sending messages"`
	ConnectTimeout time.Duration `yaml:"patience" help:"how long to wait for the first connections"`
	Prefix         string        `yaml:"room" value:"PREFIX" help:"prefix of the rooms' names (default soak- and a random part)"`
	CA             string        `yaml:"ca" value:"FILE" help:"CA certificates for verifying the edges (default: the system's)"`
	Tokens         TokenFlags    `yaml:",inline"`
	JSON           string        `yaml:"json" value:"FILE" help:"file for the report; - is standard output"`
	History        string        `yaml:"history" value:"FILE" help:"file for all events that the clients saw, one JSON object per line"`

	filler string
	tls    *tls.Config
	issuer *Issuer
	beside func() // runs while the clients send messages; may be nil
}

// Command returns the command "barrage bench soak".
func Command() *cli.Command {
	defaults := func() options {
		return options{Clients: 6, Rooms: 1, Rate: 10, Size: 64, Duration: time.Minute, ConnectTimeout: defaultTimeout, JSON: "-"}
	}
	return &cli.Command{
		Name: "soak", Summary: "Run a long load test with SDK clients while you make servers fail", OnlyJSON: true,
		About: `
The clients send messages for --duration, or until the first SIGINT or SIGTERM. Then every
message is checked. Each --server is a region: a client connects to one of its URLs first,
and also knows those of the other regions. Every delivery to a client or viewer takes about
200 bytes of memory until the end.`,
		Examples: "barrage bench soak --server wss://eu.example.com --server wss://us.example.com --duration 10m",
		Action: cli.Do(defaults, func(ctx context.Context, c *cli.Call, o *options) error {
			return runCommand(ctx, *o, c.Out, c.Err)
		}).Lenient(),
	}
}

func runCommand(ctx context.Context, opt options, stdout, stderr io.Writer) error {
	if err := opt.prepare(); err != nil {
		return &ops.UsageError{Err: err}
	}

	report, err := runAndReport(ctx, opt, stderr)
	if err != nil {
		return err
	}

	if err := errors.Join(report.print(stderr), ops.SaveJSON(opt.JSON, stdout, report)); err != nil {
		return err
	}
	if len(report.Broken)+len(report.Errors) > 0 {
		return fmt.Errorf("%w: %d promises broken, %d errors", ledger.ErrDelivery, len(report.Broken), len(report.Errors))
	}
	return nil
}

// prepare sets the fields that are derived from the flags, and reads the files that they
// name.
func (o *options) prepare() (err error) {
	if o.Prefix == "" {
		o.Prefix = "soak-" + rand.Text()[:6] + "-"
	}
	o.filler = " " + strings.Repeat(".", max(o.Size-1, 0))

	if o.CA != "" {
		roots, err := pki.LoadRoots(o.CA)
		if err != nil {
			return fmt.Errorf("--ca: %w", err)
		}
		o.tls = &tls.Config{RootCAs: roots}
	}

	o.Tokens.Rooms = o.Prefix + "*"
	o.issuer, err = NewIssuer(o.Tokens)
	return err
}

// paths are the default paths of an edge's URLs.
var paths = map[string]string{"ws": transport.WebSocketPath, "wss": transport.WebSocketPath, "https": transport.WebTransportPath}

// regions has the URLs of each region. The first URL of a region is also its name.
type regions struct{ urls [][]string }

// UnmarshalText adds the region of one --server flag.
func (r *regions) UnmarshalText(text []byte) error {
	var list []string
	for _, s := range strings.Split(string(text), ",") {
		u, err := url.Parse(strings.TrimSpace(s))
		if err != nil {
			return err
		}
		if err := transport.CheckURL(u.String()); err != nil {
			return err
		}
		if path, ok := paths[u.Scheme]; ok && strings.TrimSuffix(u.Path, "/") == "" {
			u.Path = path
		}
		list = append(list, u.String())
	}
	r.urls = append(r.urls, list)
	return nil
}

// maxUserRate is the default rate limit for one user, in messages per second. Above it,
// the run would measure the limit.
const maxUserRate = 10

// Validate checks the flags.
func (o *options) Validate() error {
	switch {
	case len(o.Regions.urls) == 0:
		return errors.New("--server: name at least one edge, such as ws://127.0.0.1:8080/v1/ws")
	case o.Rooms < 1 || o.Rate <= 0:
		return errors.New("--rooms and --rate must be above 0")
	case o.Rate*maxDuration.Seconds() < 1:
		return fmt.Errorf("--rate %g: use at least one message in %s", o.Rate, maxDuration)
	case o.Clients < o.minClients() || o.Clients > maxClients:
		return fmt.Errorf("--clients %d: use %d to %d; each room needs a publisher, and a publisher or viewer in each region", o.Clients, o.minClients(), maxClients)
	case o.Viewers < 0 || o.Viewers > maxClients-o.Clients:
		return fmt.Errorf("--viewers %d: use 0 to %d", o.Viewers, maxClients-o.Clients)
	case o.Duration <= 0 || o.Duration > maxDuration:
		return fmt.Errorf("--duration %s: use up to %s", o.Duration, maxDuration)
	case o.Size > protocol.MaxMessage-maxID:
		return fmt.Errorf("--size %d: use 0 to %d", o.Size, protocol.MaxMessage-maxID)
	case o.Rate*float64(o.Rooms)/float64(o.Clients) > maxUserRate:
		return fmt.Errorf("--rate %g in %d rooms is %.1f messages a second for each of %d clients; rooms let a user publish %d", o.Rate, o.Rooms, o.Rate*float64(o.Rooms)/float64(o.Clients), o.Clients, maxUserRate)
	}
	return o.Tokens.Check()
}

// minClients gives each room a publisher, and a publisher or a viewer in every region.
func (o *options) minClients() int {
	return max(o.Rooms, len(o.Regions.urls)*o.Rooms-o.Viewers)
}

// maxID is the longest id of a message, in bytes.
const maxID = 40
