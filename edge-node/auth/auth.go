// Package auth authenticates clients: it checks the signature and the claims of their
// tokens. Claims.May says what the user is allowed to do.
//
// Keys come only from the configuration: from files, or from one key set URL per issuer.
// A token cannot name the place of a key. Its iss selects one of the configured issuers,
// its kid selects one of that issuer's keys, and a key is used only with its own
// algorithm.
package auth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

// Claims has the user of a token and its rights.
type Claims struct {
	User    string
	Name    string    // display name; may be empty
	Expires time.Time // zero: never
	Issued  time.Time // when the token was made; zero: it does not say
	Rooms   []token.Grant
	Service bool // the token is that of an application's server
	Tags    []string
	Profile []byte // an encoded wire.Profile that has passed protocol.CheckProfile; nil: none
	Prefix  string // the issuer is confined to the rooms and users that begin with it; empty: it is not
}

// GuestPrefix begins the id of a user who has no token.
const GuestPrefix = "guest-"

// Reaches reports whether the token's issuer has anything to do with a room or a user.
func (c *Claims) Reaches(name string) bool { return strings.HasPrefix(name, c.Prefix) }

// May reports whether the claims allow the verb on the room. A room's policy
// may allow more.
func (c *Claims) May(verb, room string) bool { return token.May(c.Rooms, verb, room) }

// Role returns the user's role in the room according to the token; "" if the token gives
// none. The room's policy may change the role.
func (c *Claims) Role(room string) string { return token.Role(c.Rooms, room) }

// Verifier checks tokens. Any goroutine may call its methods.
type Verifier struct {
	// Set by New, never changed.
	issuers map[string]*issuer // by iss; "" is for tokens without iss
	sources []Issuer           // the configuration of the issuers' keys
	log     *slog.Logger
	parser  *jwt.Parser
	leeway  time.Duration
	now     func() time.Time
	refused *prometheus.CounterVec
	ignored *prometheus.CounterVec

	cache cache
}

type issuer struct {
	audience []string
	prefix   string
	// These limit the log lines about claims that cannot be used.
	badProfile, badTags rate.Sometimes
	fixed               atomic.Pointer[[]keys.Key] // from files
	remote              *remoteSet                 // nil: no key set URL
}

// New reads the key files and starts to fetch the key sets. Without a configured issuer,
// every token is refused.
func New(cfg Config, log *slog.Logger) (*Verifier, error) {
	return newVerifier(cfg, log, time.Now)
}

func newVerifier(cfg Config, log *slog.Logger, now func() time.Time) (*Verifier, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	v := &Verifier{
		issuers: map[string]*issuer{},
		sources: cfg.all(),
		log:     log,
		leeway:  cfg.Leeway,
		now:     now,
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_auth_refused_total",
			Help: "Tokens that were refused, by reason.",
		}, []string{"reason"}),
		ignored: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_auth_ignored_claims_total",
			Help: "Accepted tokens of whose claim profile or tags a part was left out, by claim.",
		}, []string{"claim"}),
	}
	v.ignored.WithLabelValues("profile")
	v.ignored.WithLabelValues("tags")
	for _, reason := range reasons {
		v.refused.WithLabelValues(reason)
	}
	options := []jwt.ParserOption{
		jwt.WithValidMethods(token.Algorithms()),
		jwt.WithStrictDecoding(),
		jwt.WithLeeway(cfg.Leeway),
		jwt.WithTimeFunc(now),
	}
	if !cfg.AllowNoExpiry {
		options = append(options, jwt.WithExpirationRequired())
	}
	v.parser = jwt.NewParser(options...)
	// Read the files first: if one has an error, no goroutine has been started yet.
	for _, c := range v.sources {
		fixed, err := keys.Read(c.Keys, c.JWKSFile, log)
		if err != nil {
			return nil, err
		}
		i := &issuer{audience: c.Audience, prefix: c.Prefix}
		i.badProfile.Interval, i.badTags.Interval = logInterval, logInterval
		i.fixed.Store(&fixed)
		v.issuers[c.Issuer] = i
	}
	for _, c := range v.sources {
		if c.JWKSURL == "" {
			continue
		}
		f, err := keys.NewGuarded(c.JWKSURL, c.JWKSAllow)
		if err != nil { // cannot happen: Validate has checked both
			v.Close()
			return nil, err
		}
		v.issuers[c.Issuer].remote = startRemote(f, c.JWKSRefresh, c.JWKSMaxAge, now, log)
	}
	return v, nil
}

// Collector returns the verifier's metrics. The process has to register them.
func (v *Verifier) Collector() prometheus.Collector {
	return prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
		v.refused.Collect(to)
		v.ignored.Collect(to)
	})
}

// Leeway returns how long a session may continue after its token has expired, because the
// clocks of the issuer and the edge may differ by that much.
func (v *Verifier) Leeway() time.Duration { return v.leeway }

// Reload reads the key files again. It also starts to fetch the key sets, but does not
// wait for them. If an issuer's files cannot be used, its old keys stay in use.
func (v *Verifier) Reload() {
	for _, c := range v.sources {
		i := v.issuers[c.Issuer]
		if fixed, err := keys.Read(c.Keys, c.JWKSFile, v.log); err != nil {
			v.log.Error("could not reload the keys of a token issuer; still using the old ones", "issuer", c.Issuer, "error", err)
		} else {
			i.fixed.Store(&fixed)
		}
		if i.remote != nil {
			i.remote.again()
		}
	}
	v.cache.clear()
}

// Close stops the fetching of key sets and waits for it.
func (v *Verifier) Close() {
	for _, i := range v.issuers {
		if i.remote != nil {
			i.remote.close()
		}
	}
}

// reasons lists those of all refusals, so that their counters start at 0.
var reasons = []string{
	"algorithm", "audience", "claims", "expired", "for_servers", "issuer", "keys_unavailable",
	"malformed", "missing", "no_expiry", "not_yet", "prefix", "signature", "too_large", "unknown_key",
}

// A refusal is the error for a token that is not accepted. Its reason is the label of the
// metric.
type refusal struct {
	reason     string
	code       protocol.Code
	message    string
	retryAfter time.Duration
}

func (r *refusal) Error() string { return r.message }

func refuse(reason, format string, args ...any) *refusal {
	return &refusal{reason: reason, code: protocol.CloseUnauthenticated, message: fmt.Sprintf(format, args...)}
}

// Verify checks a token when a client connects. If the issuer's keys have to be fetched,
// it waits a few seconds at most, or until ctx ends. The error is a *protocol.Error with
// a close code: CloseTokenExpired, CloseOverloaded (the issuer's keys are not available;
// RetryAfter says when to retry) or CloseUnauthenticated. Its message says what to do.
// The only parts of the token in it are the names of issuer, audience and algorithm,
// quoted and shortened.
func (v *Verifier) Verify(ctx context.Context, raw string) (*Claims, error) {
	claims, err := v.verify(ctx, raw)
	if err == nil {
		err = forClients(claims)
	}
	if err != nil {
		return nil, v.refusal(err)
	}
	return claims, nil
}

// refusal counts an error of verify, and converts it to one with a close code.
func (v *Verifier) refusal(err error) *protocol.Error {
	r, ok := errors.AsType[*refusal](err)
	if !ok {
		r = refuse("malformed", "the token is not a well-formed JWT")
	}
	v.refused.WithLabelValues(r.reason).Inc()
	return &protocol.Error{Code: r.code, Message: r.message, RetryAfter: r.retryAfter.Milliseconds()}
}

// Reply converts an error of Verify to the response to a refresh, which does not end the
// connection. The code is TokenInvalid, or Unavailable if a retry may succeed.
func Reply(err error) *protocol.Error {
	e := &protocol.Error{Code: protocol.TokenInvalid, Message: err.Error()}
	if verdict, ok := errors.AsType[*protocol.Error](err); ok {
		e.Message, e.RetryAfter = verdict.Message, verdict.RetryAfter
		if verdict.Code == protocol.CloseOverloaded {
			e.Code = protocol.Unavailable
		}
	}
	return e
}

func (v *Verifier) verify(ctx context.Context, raw string) (*Claims, error) {
	switch {
	case raw == "":
		return nil, refuse("missing", "the token is missing; connect with the token from your application's server")
	case len(raw) > protocol.MaxToken:
		return nil, refuse("too_large", "the token has %d bytes; the limit is %d", len(raw), protocol.MaxToken)
	case strings.Count(raw, ".") != 2:
		return nil, refuse("malformed", "the token is not a signed JWT of three parts")
	}
	var c token.Payload
	var from *issuer
	parsed, err := v.parser.ParseWithClaims(raw, &c, func(t *jwt.Token) (any, error) {
		// The token is not verified yet: use it only to check sizes and to select keys.
		from = v.issuers[c.Issuer]
		if from == nil {
			if c.Issuer == "" {
				return nil, refuse("issuer", "the token names no issuer (iss)")
			}
			return nil, refuse("issuer", "the token's issuer %s is not configured on this edge; see auth.issuer", quoteTruncated(c.Issuer))
		}
		for _, parameter := range []string{"crit", "b64"} {
			if _, has := t.Header[parameter]; has {
				return nil, refuse("malformed", "the token's header has %q, which is not supported", parameter)
			}
		}
		return from.keys(ctx, t)
	})
	if err != nil {
		return nil, classify(err, parsed, raw)
	}
	if err := from.checkAudience(c.Audience); err != nil {
		return nil, err
	}
	return v.claimsOf(&c, from)
}

// claimsOf checks and converts the payload of a token whose signature is valid.
func (v *Verifier) claimsOf(c *token.Payload, from *issuer) (*Claims, error) {
	if err := c.Check(); err != nil {
		return nil, refuse("claims", "the token's claims are invalid: %v", err)
	}
	claims := &Claims{
		User: c.Subject, Name: protocol.CleanName(c.Name), Rooms: c.Rooms, Service: c.Service || token.ForServers(c.Rooms),
		Tags: c.Tags, Prefix: from.prefix,
	}
	if !claims.Reaches(c.Subject) {
		return nil, refuse("prefix", "the token's issuer is confined to the prefix %q, so its user (sub) must begin with that", from.prefix)
	}
	v.noteIgnored(c, "profile", c.BadProfile, &from.badProfile)
	v.noteIgnored(c, "tags", c.BadTags, &from.badTags)
	if p := c.Profile.Wire(); p != nil {
		claims.Profile, _ = proto.Marshal(p) // cannot fail: Check has found only ASCII
	}
	if c.ExpiresAt != nil {
		claims.Expires = c.ExpiresAt.Time
	}
	if c.IssuedAt != nil && c.IssuedAt.Year() < 10_000 { // one in milliseconds would escape every revocation
		claims.Issued = c.IssuedAt.Time
	}
	return claims, nil
}

// logInterval is the time between log lines about one claim of one issuer.
const logInterval = 10 * time.Minute

// noteIgnored counts and logs why a part of a claim was left out, if one was.
func (v *Verifier) noteIgnored(c *token.Payload, claim string, why error, sometimes *rate.Sometimes) {
	if why == nil {
		return
	}
	v.ignored.WithLabelValues(claim).Inc()
	sometimes.Do(func() {
		v.log.Warn("accepted a token, but left out what cannot be used of one claim", "claim", claim, "reason", why, "issuer", c.Issuer, "user", c.Subject)
	})
}

// keys returns the keys that may have signed the token.
func (i *issuer) keys(ctx context.Context, t *jwt.Token) (any, error) {
	algorithm := t.Method.Alg()
	id := ""
	switch kid := t.Header["kid"].(type) {
	case nil:
	case string:
		if len(kid) > keys.MaxID {
			return nil, refuse("unknown_key", "the token's key id has %d bytes; the limit is %d", len(kid), keys.MaxID)
		}
		id = kid
	default:
		return nil, refuse("malformed", "the token's key id (kid) is not a string")
	}
	set := jwt.VerificationKeySet{Keys: keys.Match(*i.fixed.Load(), algorithm, id)}
	if len(set.Keys) == 0 && i.remote != nil {
		found, err := i.remote.find(ctx, algorithm, id)
		if err != nil {
			return nil, err
		}
		set.Keys = found
	}
	if len(set.Keys) > token.MaxTried {
		return nil, refuse("unknown_key", "%d keys may have signed this token, but at most %d are tried: set the key id (kid) in its header", len(set.Keys), token.MaxTried)
	}
	if len(set.Keys) == 0 {
		return nil, refuse("unknown_key", "the issuer has no key with this token's key id (kid) and the algorithm %s", algorithm)
	}
	return set, nil
}

// checkAudience refuses a token for another audience. It also refuses a token with an
// audience if no audience is configured (RFC 7519, 4.1.3).
func (i *issuer) checkAudience(aud []string) error {
	if len(i.audience) == 0 && len(aud) == 0 {
		return nil
	}
	for _, a := range aud {
		if slices.Contains(i.audience, a) {
			return nil
		}
	}
	switch {
	case len(aud) == 0:
		return refuse("audience", "the token names no audience (aud)")
	case len(i.audience) == 0:
		return refuse("audience", "the token is for the audience %s; set auth.audience in the edge's configuration", quoteTruncated(aud[0]))
	}
	return refuse("audience", "the token is for the audience %s, not for this service", quoteTruncated(aud[0]))
}

// classify converts an error of the parser to a refusal that does not repeat the token.
// parsed is the part of raw that the parser could read.
func classify(err error, parsed *jwt.Token, raw string) *refusal {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r
	}
	if wrong := token.Misfit(raw); errors.Is(err, jwt.ErrTokenMalformed) && wrong != "" {
		return refuse("malformed", "the token's claims cannot be read: %s", wrong)
	}
	if algorithm, ok := token.Supported(parsed); !ok && !errors.Is(err, jwt.ErrTokenMalformed) {
		return refuse("algorithm", "the token's algorithm %s is not supported; sign with one of %v", quoteTruncated(algorithm), token.Algorithms())
	}
	switch {
	case errors.Is(err, jwt.ErrTokenExpired):
		r := refuse("expired", "the token has expired; get a new one")
		r.code = protocol.CloseTokenExpired
		return r
	case errors.Is(err, jwt.ErrTokenNotValidYet):
		return refuse("not_yet", "the token is not valid yet (nbf); check the issuer's clock")
	case errors.Is(err, jwt.ErrTokenRequiredClaimMissing):
		return refuse("no_expiry", "the token has no expiry; issue it with exp")
	case errors.Is(err, jwt.ErrTokenSignatureInvalid):
		return refuse("signature", "the token's signature is not valid for the issuer's keys")
	}
	return refuse("malformed", "the token is not a well-formed JWT")
}

// quoteTruncated quotes and shortens a text from an unverified token, for an error message.
func quoteTruncated(s string) string {
	const maximum = 64
	if len(s) > maximum {
		s = s[:maximum] + "…"
	}
	return fmt.Sprintf("%+q", s)
}
