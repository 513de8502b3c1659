// Package token is the command "barrage token". It creates signing keys and tokens
// for trials, tests and scripts, and shows the content of a token. In production, the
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
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/ops/textfile"
	"github.com/barrage-im/barrage/protocol/token"
)

var commands = ops.Commands[ops.Run]{Of: "token", List: []ops.Command[ops.Run]{
	{Name: "new-key", Help: "make a signing key:\tbarrage token new-key --alg EdDSA --out key.pem", Run: func(_ context.Context, args []string, stdout, _ io.Writer) error {
		return newKey(args, stdout)
	}},
	{Name: "sign", Help: "make a token with it:\tbarrage token sign --key key.pem --user ann --room 'lobby:*=join,publish'\n" +
		"or one with a role:\tbarrage token sign --key key.pem --user mia --room 'lobby:*=moderator'\n" +
		"or for the admin API:\tbarrage token sign --key admin.pem --user olga --admin operator", Run: func(_ context.Context, args []string, stdout, _ io.Writer) error {
		return sign(args, stdout, time.Now())
	}},
	{Name: "show", Help: "print a token, NOT verified:\tbarrage token show TOKEN   (- reads it from standard input)", Run: func(_ context.Context, args []string, stdout, stderr io.Writer) error {
		return show(args, os.Stdin, stdout, stderr, time.Now())
	}},
}}

// maxInput limits the size of a key or token, in bytes.
const maxInput = 64 << 10

// Run runs one of the subcommands.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	run, rest, err := commands.Find(args)
	if err != nil {
		return err
	}
	return run(ctx, rest, stdout, stderr)
}

func newKey(args []string, stdout io.Writer) error {
	o := struct {
		Alg string `yaml:"alg" help:"EdDSA, ES256, RS256 or HS256"`
		Out string `yaml:"out" help:"file for the private key; the public key is written beside it, with .pub before the extension"`
	}{Alg: token.EdDSA, Out: "key.pem"}
	if err := noArguments(ops.Flags("token new-key [--alg ALG] [--out FILE]", &o, args)); err != nil {
		return err
	}
	private, public, err := token.NewKey(o.Alg)
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	if err := ops.WriteKey(o.Out, private, 0o600); err != nil {
		return err
	}
	if public == nil {
		_, err = fmt.Fprintf(stdout, "secret: %s\nnext: barrage edge-node --auth-keys %s:%s …\n", o.Out, o.Alg, ops.ShellWord(o.Out))
		return err
	}
	pub := publicPath(o.Out)
	if err := ops.WriteKey(pub, public, 0o644); err != nil {
		return err
	}
	_, err = fmt.Fprintf(stdout, "private key: %s\npublic key:  %s\nnext: barrage edge-node --auth-keys %s:%s …\n", o.Out, pub, o.Alg, ops.ShellWord(pub))
	return err
}

func publicPath(private string) string {
	if base, ok := strings.CutSuffix(private, ".pem"); ok {
		return base + ".pub.pem"
	}
	return private + ".pub"
}

func sign(args []string, stdout io.Writer, now time.Time) error {
	o := struct {
		Key   string        `yaml:"key" help:"file with the private key, or the secret of HS256"`
		ID    string        `yaml:"kid" help:"key id for the token's header"`
		User  string        `yaml:"user" help:"user id (sub)"`
		Name  string        `yaml:"name" help:"display name"`
		Room  roomList      `yaml:"room" help:"grant as PATTERN=VERB,VERB; may be repeated; verbs: join, publish, history, members, moderate, trace, and for the server API speak, manage; or a role, which implies verbs: owner, moderator, member, muted"`
		Admin string        `yaml:"admin" help:"role in the admin API of barrage federation: viewer, moderator, operator or admin"`
		TTL   time.Duration `yaml:"ttl" help:"how long it is valid; 0: no expiry"`
		Aud   []string      `yaml:"aud" help:"audience (aud)"`
		Iss   string        `yaml:"iss" help:"issuer (iss)"`
	}{Key: "key.pem", TTL: time.Hour}
	if err := noArguments(ops.Flags("token sign --key FILE --user USER [flags]", &o, args)); err != nil {
		return err
	}
	if o.User == "" {
		return ops.Usagef("--user is missing: set the user id of the token")
	}
	if o.Admin != "" && !slices.Contains(token.AdminRoles(), o.Admin) {
		return ops.Usagef("--admin %q: use one of %s", o.Admin, strings.Join(token.AdminRoles(), ", "))
	}
	text, err := textfile.ReadFile(o.Key, maxInput)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w; make a key with: barrage token new-key --out %s", err, o.Key)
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
	c := token.Claims{Name: o.Name, Rooms: grants, Admin: o.Admin}
	c.Subject, c.Issuer, c.Audience = o.User, o.Iss, o.Aud
	c.IssuedAt = jwt.NewNumericDate(now)
	if o.TTL > 0 {
		c.ExpiresAt = jwt.NewNumericDate(now.Add(o.TTL))
	}
	signed, err := token.Sign(c, algorithm, key, o.ID)
	if err != nil {
		return &ops.UsageError{Err: err}
	}
	_, err = fmt.Fprintln(stdout, signed)
	return err
}

// roomList has the values of --room, which the flag parser has split at their commas. A part
// with '=' begins a new grant, and the other parts continue the grant before them.
type roomList []string

func (l roomList) grants() ([]token.Grant, error) {
	var grants []token.Grant
	for _, part := range l {
		verb := part
		if i := strings.LastIndexByte(part, '='); i >= 0 { // the last '=', because room names may contain one too
			grants = append(grants, token.Grant{Pattern: part[:i]})
			verb = part[i+1:]
		}
		if len(grants) == 0 {
			return nil, fmt.Errorf("--room %q: write PATTERN=VERB,VERB or PATTERN=ROLE", part)
		}
		last := &grants[len(grants)-1]
		if token.Implied(verb) != nil {
			if last.Role != "" {
				return nil, fmt.Errorf("--room %s: one grant gives one role, not %s and %s", last.Pattern, last.Role, verb)
			}
			last.Role = verb
			continue
		}
		if verbs := slices.Concat(token.Verbs(), token.ServerVerbs()); !slices.Contains(verbs, verb) {
			return nil, fmt.Errorf("--room: %q is neither a verb (%s) nor a role (%s)", verb,
				strings.Join(verbs, ", "), strings.Join(protocol.Roles(), ", "))
		}
		last.Verbs = append(last.Verbs, verb)
	}
	return grants, nil
}

func show(args []string, stdin io.Reader, stdout, stderr io.Writer, now time.Time) error {
	var o struct{}
	rest, err := ops.Flags("token show TOKEN", &o, args)
	if err != nil {
		return err
	}
	if len(rest) != 1 {
		return ops.Usagef("usage: barrage token show TOKEN")
	}
	raw := rest[0]
	if raw == "-" {
		text, err := io.ReadAll(io.LimitReader(stdin, maxInput))
		if err != nil {
			return err
		}
		raw = string(text)
	}
	parts := strings.Split(strings.TrimSpace(raw), ".")
	if len(parts) != 3 {
		return fmt.Errorf("this is not a token: it has %d parts between dots, not 3. Give the token itself, or - and the token on standard input", len(parts))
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
	if err := ops.WriteJSON(stdout, map[string]any{"header": decoded[0], "claims": decoded[1]}); err != nil {
		return err
	}
	_, err = fmt.Fprintf(stderr, "The signature was NOT verified: anyone could have written this token.%s\n", validity(decoded[1], now))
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
		return fmt.Sprintf(" It expires in %s, at %s.", left.Round(time.Second), human.Time(at))
	}
	return fmt.Sprintf(" It expired at %s.", human.Time(at))
}

func noArguments(rest []string, err error) error {
	if err == nil && len(rest) > 0 {
		return ops.Usagef("unexpected argument %q", rest[0])
	}
	return err
}
