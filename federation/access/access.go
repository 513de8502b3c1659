// Package access authenticates callers of the admin API. It checks a token's
// signature and claims, and reads the caller's role from it. It does not decide what
// a role may do.
package access

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

// Role is a role in the admin API. Each role may do everything that the roles before
// it may do.
type Role int

// The roles. An operation that requires NoRole is refused to all callers.
const (
	NoRole    Role = iota
	Viewer         // sees regions, machines and the list of rooms
	Moderator      // sees members and messages, and moderates
	Operator       // moves clients and leaders between regions
	Admin          // changes the policies of all rooms

	// Public operations need no token.
	Public Role = -1
)

func (r Role) String() string {
	switch {
	case r == Public:
		return "anybody"
	case r < Viewer || r > Admin:
		return "nobody"
	}
	return token.AdminRoles()[r-1]
}

// MarshalText returns the role as it is written in tokens.
func (r Role) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// Caller is the user of a verified token.
type Caller struct {
	User    string    `json:"user" doc:"as core's audit log names you"`
	Name    string    `json:"name,omitempty"`
	Role    Role      `json:"role" doc:"viewer, moderator, operator or admin"`
	Expires time.Time `json:"expires"`
}

// A Refusal says why a token was refused. Reason is the label of a metric. Message is
// for the client, and contains nothing of the token.
type Refusal struct {
	Reason, Message string
	Temporary       bool // the issuer's keys are not available now
}

func (r *Refusal) Error() string { return r.Message }

// Verifier checks tokens. Its methods are safe for concurrent use.
type Verifier struct {
	// Set by New, never changed.
	parser  *jwt.Parser
	issuers map[string]*issuer // by iss; "" is for tokens without iss

	// Sessions verifies the rest of a token that begins with SessionPrefix. It is set before the
	// first call of Verify, or stays nil.
	Sessions func(raw string) (*Caller, error)
}

// SessionPrefix begins the token of somebody who has signed in to the console. No JWT begins with it.
const SessionPrefix = "session~"

// New reads the key files. Run fetches the key set at jwks_url.
func New(cfg Config, log *slog.Logger) (*Verifier, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	v := &Verifier{
		issuers: map[string]*issuer{},
		parser:  jwt.NewParser(jwt.WithValidMethods(token.Algorithms()), jwt.WithStrictDecoding(), jwt.WithLeeway(leeway), jwt.WithExpirationRequired()),
	}
	for _, c := range cfg.all() {
		i, err := newIssuer(c, log)
		if err != nil {
			return nil, err
		}
		v.issuers[c.Issuer] = i
	}
	return v, nil
}

// Reload reads the key files again, and makes Run fetch the key set. If the files
// cannot be used, the old keys stay in use.
func (v *Verifier) Reload() {
	for _, i := range v.issuers {
		i.reload()
	}
}

// Verify returns the caller of a token. The error is a *Refusal.
func (v *Verifier) Verify(raw string) (*Caller, error) {
	if len(raw) > protocol.MaxToken {
		return nil, &Refusal{Reason: "too_large", Message: fmt.Sprintf("the token has more than %d bytes", protocol.MaxToken)}
	}
	if session, ok := strings.CutPrefix(raw, SessionPrefix); ok && v.Sessions != nil {
		return v.Sessions(session)
	}
	var c token.Payload
	var from *issuer
	parsed, err := v.parser.ParseWithClaims(raw, &c, func(t *jwt.Token) (any, error) {
		from = v.issuers[c.Issuer]
		if from == nil {
			return nil, &Refusal{Reason: "issuer", Message: "barrage federation has no keys for the token's issuer (iss); see auth.keys, auth.issuer and auth.issuers"}
		}
		return from.keys(t)
	})
	if err != nil {
		return nil, refusal(err, parsed, raw)
	}
	role := Role(slices.Index(token.AdminRoles(), c.Admin) + 1)
	switch err := c.Check(); {
	case !from.forUs(c.Audience):
		return nil, &Refusal{Reason: "audience", Message: "the token is not for this service (aud); see auth.audience of barrage federation"}
	case err != nil:
		return nil, &Refusal{Reason: "claims", Message: "the token's claims are not usable: " + err.Error()}
	case role == NoRole:
		return nil, &Refusal{Reason: "role", Message: "the token gives no role here: its claim admin must be one of " + strings.Join(token.AdminRoles(), ", ")}
	}
	return &Caller{User: c.Subject, Name: protocol.CleanName(c.Name), Role: role, Expires: c.ExpiresAt.UTC()}, nil
}

// forUs checks the audience. A token for another service is refused. If no audience
// is configured, every token that names one is refused (RFC 7519, 4.1.3).
func (i *issuer) forUs(aud []string) bool {
	if len(i.cfg.Audience) == 0 {
		return len(aud) == 0
	}
	return slices.ContainsFunc(aud, func(a string) bool { return slices.Contains(i.cfg.Audience, a) })
}

// keys returns the keys that may have signed the token.
func (i *issuer) keys(t *jwt.Token) (any, error) {
	for _, parameter := range []string{"crit", "b64"} {
		if _, has := t.Header[parameter]; has {
			return nil, &Refusal{Reason: "malformed", Message: "the token's header asks for what is not supported: " + parameter}
		}
	}
	id, _ := t.Header["kid"].(string)
	set := jwt.VerificationKeySet{Keys: keys.Match(*i.fixed.Load(), t.Method.Alg(), id)}
	if len(set.Keys) == 0 && i.cfg.JWKSURL != "" {
		f := i.fetched.Load()
		if f == nil || time.Since(f.at) > i.cfg.JWKSMaxAge {
			return nil, &Refusal{Reason: "keys_unavailable", Message: "the issuer's keys are not available now (auth.jwks_url); try again later", Temporary: true}
		}
		set.Keys = keys.Match(f.keys, t.Method.Alg(), id)
	}
	if len(set.Keys) > token.MaxTried {
		return nil, &Refusal{Reason: "unknown_key", Message: fmt.Sprintf("any of %d keys may have signed this token, and at most %d are tried: name the key (kid) in its header", len(set.Keys), token.MaxTried)}
	}
	if len(set.Keys) == 0 {
		return nil, &Refusal{Reason: "unknown_key", Message: "no key of barrage federation has this token's key id (kid) and algorithm; see auth.keys"}
	}
	return set, nil
}

// refusal turns an error of the parser into a Refusal that contains nothing of the
// token. parsed is the part of raw that the parser could read.
func refusal(err error, parsed *jwt.Token, raw string) *Refusal {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return r
	}
	if wrong := token.Misfit(raw); errors.Is(err, jwt.ErrTokenMalformed) && wrong != "" {
		return &Refusal{Reason: "malformed", Message: "the token's claims cannot be read: " + wrong}
	}
	if algorithm, ok := token.Supported(parsed); !ok && !errors.Is(err, jwt.ErrTokenMalformed) {
		return &Refusal{Reason: "algorithm", Message: fmt.Sprintf("the token's algorithm %+.64q is not supported; sign with one of %s", algorithm, strings.Join(token.Algorithms(), ", "))}
	}
	switch {
	case errors.Is(err, jwt.ErrTokenExpired):
		return &Refusal{Reason: "expired", Message: "the token has expired; get a new one"}
	case errors.Is(err, jwt.ErrTokenNotValidYet):
		return &Refusal{Reason: "not_yet", Message: "the token is not valid yet (nbf); check the issuer's clock"}
	case errors.Is(err, jwt.ErrTokenRequiredClaimMissing):
		return &Refusal{Reason: "no_expiry", Message: "the token never expires; issue it with exp"}
	case errors.Is(err, jwt.ErrTokenSignatureInvalid):
		return &Refusal{Reason: "signature", Message: "the token's signature is not valid for the keys of barrage federation"}
	}
	return &Refusal{Reason: "malformed", Message: "this is not a token that barrage federation can check: sign a JWT with one of " + strings.Join(token.Algorithms(), ", ")}
}

// Run fetches the keys at jwks_url, if it is set, until ctx ends.
func (v *Verifier) Run(ctx context.Context) error {
	var fetching sync.WaitGroup
	for _, i := range v.issuers {
		if i.cfg.JWKSURL != "" {
			fetching.Go(func() { i.run(ctx) })
		}
	}
	<-ctx.Done()
	fetching.Wait()
	return nil
}
