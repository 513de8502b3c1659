// Package token is the command "barrage token". It creates signing keys and tokens
// for development, tests and scripts, and shows the content of a token. In production, the
// application's server creates the tokens of its users, with any JWT library.
package token

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
)

// maxInput limits the size of a key or token, in bytes.
const maxInput = 64 << 10

// Command returns the command "barrage token".
func Command() *cli.Command {
	return &cli.Command{
		Name: "token", Summary: "Create signing keys and tokens, and inspect tokens",
		About: "In production, your back end signs its users' tokens, with any JWT library.",
		Commands: []*cli.Command{
			{
				Name: "new-key", Summary: "Create a signing key",
				About:    "The public key is written next to the private key, with .pub before the extension.\nExisting files are never overwritten.",
				Examples: "barrage token new-key --alg EdDSA --out key.pem",
				Action:   cli.Do(func() keyOptions { return keyOptions{Alg: token.EdDSA, Out: "key.pem"} }, newKey),
			},
			{
				Name: "sign", Summary: "Sign a token",
				About: `
--room grants verbs or a role in the rooms that match a pattern. The verbs are join, publish,
history, members, moderate and trace, and for the server API speak, manage and delete_room.
The roles are owner, moderator, member and muted; each implies verbs.

Without --key and without ./key.pem, it signs with the key of the server on this machine.`,
				Examples: `
barrage token sign --key key.pem --user ann --room 'lobby:*=join,publish'
barrage token sign --key key.pem --user mia --room 'lobby:*=moderator'
barrage token sign --key key.pem --user sam --room 'live:*=member' --tag subscriber --badge gold --color '#1e90ff'
# For a back end that only reads:
barrage token sign --key key.pem --user export --service --room '*=history'
# For the admin API:
barrage token sign --key admin.pem --user olga --admin operator`,
				Action: cli.Do(func() signOptions { return signOptions{Key: "key.pem", TTL: time.Hour} }, sign),
			},
			{
				Name: "show", Args: "TOKEN", Summary: "Print the header and claims of a token, without verifying it",
				About:    "If TOKEN is -, the token is read from standard input. The output is always JSON.",
				Examples: "barrage token show -",
				Action:   cli.Do(nil, show), OnlyJSON: true,
			},
		},
	}
}

type keyOptions struct {
	Alg string `yaml:"alg" value:"NAME" help:"algorithm: EdDSA, ES256, RS256 or HS256"`
	Out string `yaml:"out" value:"FILE" help:"file for the private key"`
}

func newKey(_ context.Context, c *cli.Call, o *keyOptions) error {
	private, public, err := token.NewKey(o.Alg)
	if err != nil {
		return &ops.UsageError{Err: err}
	}

	if public == nil {
		if err := ops.WriteKey(o.Out, private, 0o600); err != nil {
			return err
		}
		return c.Printf(map[string]string{"alg": o.Alg, "secret_file": o.Out},
			"secret: %s\n%s", o.Out, nextStep(o.Alg, o.Out))
	}

	pub := publicPath(o.Out)
	if err := ops.WriteKeyPair(o.Out, private, pub, public); err != nil {
		return err
	}
	return c.Printf(map[string]string{"alg": o.Alg, "private_key_file": o.Out, "public_key_file": pub},
		"private key: %s\npublic key:  %s\n%s", o.Out, pub, nextStep(o.Alg, pub))
}

// nextStep names both uses of a key, because the command cannot know which one is meant.
func nextStep(algorithm, file string) string {
	return fmt.Sprintf(`next: use the key for only one of these
  chat tokens:  barrage edge-node --auth-keys %[1]s:%[2]s …
  admin tokens: barrage federation --auth-keys %[1]s:%[2]s …`, algorithm, ops.ShellWord(file))
}

func publicPath(private string) string {
	if base, ok := strings.CutSuffix(private, ".pem"); ok {
		return base + ".pub.pem"
	}
	return private + ".pub"
}

type signOptions struct {
	Key     string        `yaml:"key" value:"FILE" help:"file with the private key, or with the HS256 secret"`
	ID      string        `yaml:"kid" value:"ID" help:"key id for the token's header"`
	User    string        `yaml:"user" value:"ID" help:"user id (sub); required"`
	Name    string        `yaml:"name" help:"display name"`
	Badge   []string      `yaml:"badge" value:"NAME" help:"badge in the user's profile; may be repeated"`
	Color   string        `yaml:"color" value:"#RRGGBB" help:"colour in the user's profile"`
	Avatar  string        `yaml:"avatar" value:"URL" help:"picture in the user's profile: an https URL, or a path that begins with /"`
	Tag     []string      `yaml:"tag" value:"NAME" help:"tag of the user, such as subscriber; may be repeated"`
	Room    roomList      `yaml:"room" value:"GRANT" help:"PATTERN=VERB,VERB or PATTERN=ROLE; may be repeated"`
	Admin   string        `yaml:"admin" value:"ROLE" help:"role in the admin API: viewer, moderator, operator or admin"`
	Service bool          `yaml:"service" help:"the token is for a back end: it has a service's rate limit, and cannot open a connection. The verbs speak, manage and delete_room imply this"`
	TTL     time.Duration `yaml:"ttl" help:"how long the token is valid; 0 means no expiry"`
	Aud     []string      `yaml:"aud" help:"audience (aud)"`
	Iss     string        `yaml:"iss" help:"issuer (iss)"`
}

// defaultKey returns the key in the working directory, or else that of "barrage serve" if it exists.
func (o *signOptions) defaultKey() string {
	name := "tokens.key"
	if o.Admin != "" {
		name = "admin.key"
	}
	for _, path := range []string{o.Key, filepath.Join(cli.DataDir(), "keys", name)} {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return o.Key
}

func sign(_ context.Context, c *cli.Call, o *signOptions) error {
	if o.User == "" {
		return ops.Usagef("--user is missing: set the user id of the token")
	}
	if o.Admin != "" && !slices.Contains(token.AdminRoles(), o.Admin) {
		return ops.Usagef("--admin %q: use one of %s", o.Admin, strings.Join(token.AdminRoles(), ", "))
	}

	if !c.Given("key") {
		o.Key = o.defaultKey()
	}
	text, err := textfile.ReadFile(o.Key, maxInput)
	if errors.Is(err, os.ErrNotExist) {
		if local := cli.CheckLocalServer(); local != nil && !c.Given("key") {
			return local
		}
		return cli.SuggestSudo(fmt.Errorf("%w; create a key with: barrage token new-key --out %s", err, o.Key))
	}
	if err != nil {
		return err
	}
	key, algorithm, err := token.ParsePrivate(text)
	if err != nil {
		return fmt.Errorf("key %s: %w", o.Key, err)
	}

	grants, err := o.Room.grants()
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	claims := token.Claims{Name: o.Name, Rooms: grants, Admin: o.Admin, Service: o.Service, Tags: o.Tag}
	now := time.Now()
	if p := (&token.Profile{Badges: o.Badge, Color: o.Color, Avatar: o.Avatar}); p.Wire() != nil {
		claims.Profile = p
	}
	claims.Subject = o.User
	claims.Issuer = o.Iss
	claims.Audience = o.Aud
	claims.IssuedAt = jwt.NewNumericDate(now)
	if o.TTL > 0 {
		claims.ExpiresAt = jwt.NewNumericDate(now.Add(o.TTL))
	}

	signed, err := token.Sign(claims, algorithm, key, o.ID)
	if err != nil {
		return &ops.UsageError{Err: err}
	}

	if o.TTL <= 0 || o.TTL > rpc.RevokeFor {
		c.Warnf("this token outlasts a revocation, which ends after 24 hours. To withdraw it, you must revoke it every day or replace the key; consider --ttl 24h or less")
	}
	return c.Printf(map[string]string{"token": signed}, "%s", signed)
}

// roomList has the values of --room, which the flag parser has split at their commas. A part
// with '=' begins a new grant, and the other parts continue the grant before them.
type roomList []string

func (l roomList) grants() ([]token.Grant, error) {
	var grants []token.Grant
	for _, part := range l {
		verb := part
		if pattern, first, ok := strings.CutLast(part, "="); ok { // the last '=', because room names may contain one too
			grants = append(grants, token.Grant{Pattern: pattern})
			verb = first
		}
		if len(grants) == 0 {
			return nil, fmt.Errorf("--room %q: write PATTERN=VERB,VERB or PATTERN=ROLE", part)
		}

		last := &grants[len(grants)-1]
		if token.Implied(verb) != nil { // only a role implies verbs
			if last.Role != "" {
				return nil, fmt.Errorf("--room %s: one grant gives one role, not %s and %s", last.Pattern, last.Role, verb)
			}
			last.Role = verb
			continue
		}

		if verbs := slices.Concat(token.Verbs(), token.ServerVerbs(), []string{token.DeleteRoom}); !slices.Contains(verbs, verb) {
			return nil, fmt.Errorf("--room: %q is neither a verb (%s) nor a role (%s)", verb,
				strings.Join(verbs, ", "), strings.Join(protocol.Roles(), ", "))
		}
		last.Verbs = append(last.Verbs, verb)
	}
	return grants, nil
}

func show(_ context.Context, c *cli.Call, _ *cli.NoFlags) error {
	raw := c.Args[0]
	if raw == "-" {
		text, err := io.ReadAll(io.LimitReader(c.In, maxInput))
		if err != nil {
			return err
		}
		raw = string(text)
	}

	parts := strings.Split(strings.TrimSpace(raw), ".")
	if len(parts) != 3 {
		return fmt.Errorf("this is not a token: it has %d dot-separated parts instead of 3. Pass the token itself, or - to read it from standard input", len(parts))
	}

	var decoded [2]map[string]any
	for i, what := range []string{"header", "claims"} {
		text, err := base64.RawURLEncoding.DecodeString(parts[i])
		if err != nil {
			return fmt.Errorf("%s: not base64url", what)
		}
		d := json.NewDecoder(strings.NewReader(string(text)))
		d.UseNumber()
		if err := d.Decode(&decoded[i]); err != nil {
			return fmt.Errorf("%s: not a JSON object", what)
		}
	}

	if err := ops.WriteJSON(c.Out, map[string]any{"header": decoded[0], "claims": decoded[1]}); err != nil {
		return err
	}
	_, err := fmt.Fprintf(c.Err, "The signature was NOT verified: anyone could have written this token.%s\n", validity(decoded[1], time.Now()))
	return err
}

// validity says when the token expires, as a text for people.
func validity(claims map[string]any, now time.Time) string {
	n, ok := claims["exp"].(json.Number)
	if !ok {
		return " It has no expiry."
	}
	seconds, err := n.Float64()
	if err != nil || seconds < 0 || seconds > 253402300799 { // the end of the year 9999
		return " Its expiry is not a date."
	}
	at := time.Unix(int64(seconds), 0)
	if left := at.Sub(now); left > 0 {
		return fmt.Sprintf(" It expires in %s, at %s.", human.Duration(left.Round(time.Second)), human.Time(at))
	}
	return fmt.Sprintf(" It expired at %s.", human.Time(at))
}
