package soak

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/cmd/bench/ledger"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/transport"
)

const usage = `Usage: barrage bench soak --server URL[,URL...] [--server URL[,URL...]] [flags]

SDK clients send messages in rooms while you test failures of the servers, for
--duration or until the first SIGINT or SIGTERM. Then every message is checked.
Each --server is a region: a client connects to one of its URLs first, and knows
those of the other regions too.

Flags
`

// Tokens issue the tokens of the clients.
type Tokens interface {
	Issue(user string) (string, error)
}

// TokenFlags are the flags for making tokens.
type TokenFlags struct{ Token, Key, KeyID, Rooms string }

type options struct {
	servers   []string   // names of the regions: the first URL of each
	endpoints [][]string // URLs of each region
	clients   int
	rooms     int
	rate      float64
	prefix    string
	filler    string
	duration  time.Duration
	patience  time.Duration
	tls       *tls.Config
	tokens    Tokens
	json      string
	keep      string
	beside    func() // runs while the clients send messages; may be nil
}

// Command is the command "barrage bench soak". tokens makes the issuer of the clients'
// tokens.
func Command(ctx context.Context, args []string, stdout, stderr io.Writer, tokens func(TokenFlags) (Tokens, error)) error {
	opt, err := parse(args, stderr, tokens)
	if errors.Is(err, flag.ErrHelp) {
		return nil
	}
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	report, err := account(ctx, opt, stderr)
	if err != nil {
		return fmt.Errorf("bench soak: %w", err)
	}
	if err := errors.Join(report.print(stderr), ops.SaveJSON(opt.json, stdout, report)); err != nil {
		return err
	}
	if len(report.Broken)+len(report.Errors) > 0 {
		return fmt.Errorf("%w: %d promises broken, %d errors", ledger.ErrDelivery, len(report.Broken), len(report.Errors))
	}
	return nil
}

func parse(args []string, stderr io.Writer, tokens func(TokenFlags) (Tokens, error)) (options, error) {
	o := options{}
	var ca string
	var size int
	var t TokenFlags
	flags := flag.NewFlagSet("bench soak", flag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.Usage = func() {
		fmt.Fprint(stderr, usage)
		flags.PrintDefaults()
	}
	flags.Func("server", "URLs of a region's edges (ws, wss, tcp, tcps, quic, https), separated by commas; repeat the flag for each region", func(s string) error {
		list, err := servers(s)
		if err == nil {
			o.servers, o.endpoints = append(o.servers, list[0]), append(o.endpoints, list)
		}
		return err
	})
	flags.IntVar(&o.clients, "clients", 6, "clients, spread over the regions")
	flags.IntVar(&o.rooms, "rooms", 1, "number of rooms; each has clients of every region")
	flags.Float64Var(&o.rate, "rate", 10, "messages per second and room")
	flags.IntVar(&size, "size", 64, "approximate size of a message's text, in bytes")
	flags.DurationVar(&o.duration, "duration", time.Minute, "maximum time for sending messages")
	flags.DurationVar(&o.patience, "patience", defaultPatience, "how long to wait for the first connections")
	flags.StringVar(&o.prefix, "room", "", "prefix of the rooms' names (default soak- and a random part)")
	flags.StringVar(&ca, "ca", "", "file with the certificates of the servers' authorities (default: the system's)")
	flags.StringVar(&t.Token, "token", "", "token to connect with, the same for all clients")
	flags.StringVar(&t.Key, "token-key", "", "file with the key to sign a token for each client: an Ed25519 private key as PEM, or an HS256 secret")
	flags.StringVar(&t.KeyID, "token-key-id", "", "kid of these tokens")
	flags.StringVar(&o.json, "json", "-", "file for the report; - is standard output")
	flags.StringVar(&o.keep, "history", "", "file for all events that the clients saw, one JSON object per line")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("%q is not a flag; try: barrage bench soak --help", flags.Arg(0))
	}
	if o.prefix == "" {
		o.prefix = "soak-" + rand.Text()[:6] + "-"
	}
	o.filler = " " + strings.Repeat(".", max(size-1, 0))
	if err := o.check(size, t); err != nil {
		return o, err
	}
	if ca != "" {
		roots, err := pki.LoadRoots(ca)
		if err != nil {
			return o, fmt.Errorf("--ca: %w", err)
		}
		o.tls = &tls.Config{RootCAs: roots}
	}
	t.Rooms = o.prefix + "*"
	var err error
	o.tokens, err = tokens(t)
	return o, err
}

// paths are the default paths of an edge's URLs.
var paths = map[string]string{"ws": transport.WebSocketPath, "wss": transport.WebSocketPath, "https": transport.WebTransportPath}

func servers(text string) (list []string, err error) {
	for _, s := range strings.Split(text, ",") {
		u, err := url.Parse(strings.TrimSpace(s))
		if err != nil {
			return nil, err
		}
		if err := transport.CheckURL(u.String()); err != nil {
			return nil, err
		}
		if path, is := paths[u.Scheme]; is && strings.TrimSuffix(u.Path, "/") == "" {
			u.Path = path
		}
		list = append(list, u.String())
	}
	return list, nil
}

// maxUserRate is the default rate limit for one user, in messages per second. Above it,
// the run would measure the limit.
const maxUserRate = 10

func (o *options) check(size int, t TokenFlags) error {
	switch {
	case len(o.servers) == 0:
		return errors.New("--server: name at least one edge, such as ws://127.0.0.1:8080/v1/ws")
	case o.rooms < 1 || o.rate <= 0:
		return errors.New("--rooms and --rate must be above 0")
	case o.clients < len(o.servers)*o.rooms || o.clients > maxClients:
		return fmt.Errorf("--clients %d: use %d, one for each region and room, to %d", o.clients, len(o.servers)*o.rooms, maxClients)
	case o.duration <= 0 || o.duration > maxDuration:
		return fmt.Errorf("--duration %s: use up to %s", o.duration, maxDuration)
	case size < 0 || size > protocol.MaxMessage-maxID:
		return fmt.Errorf("--size %d: use 0 to %d", size, protocol.MaxMessage-maxID)
	case o.rate*float64(o.rooms)/float64(o.clients) > maxUserRate:
		return fmt.Errorf("--rate %g in %d rooms is %.1f messages a second for each of %d clients; rooms let a user publish %d", o.rate, o.rooms, o.rate*float64(o.rooms)/float64(o.clients), o.clients, maxUserRate)
	case t.Token != "" && t.Key != "":
		return errors.New("--token and --token-key: give one of them")
	}
	return nil
}

// maxID is the longest id of a message, in bytes.
const maxID = 40

// identity returns the message's id, with which its text begins.
func identity(m client.Message) string {
	id, _, _ := strings.Cut(m.Text, " ")
	return id
}
