package verify

import (
	"errors"
	"fmt"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol/token"
)

// Reasons for a refusal that callers treat in their own way.
const (
	Expired         = "expired"
	KeysUnavailable = "keys_unavailable"
)

// Reasons lists the reasons of all refusals by Verify, so that their counters can start at 0.
func Reasons() []string {
	return []string{
		"algorithm", "audience", "claims", Expired, "issuer", KeysUnavailable,
		"malformed", "missing", "no_expiry", "not_yet", "signature", "too_large", "unknown_key",
	}
}

// A Refusal says why a token is not accepted.
type Refusal struct {
	Reason string // the label of a metric
	// Message is for the client. The only parts of the token in it are the names of issuer,
	// audience and algorithm, quoted and shortened.
	Message    string
	RetryAfter time.Duration // when the same token may be accepted; 0: a retry does not help
	// Signed has the token's claims if its signature is valid, and is nil otherwise. They say who was refused, and grant nothing.
	Signed *token.Payload
	// Claimed has them otherwise, as far as they could be read. Anybody may have written those.
	Claimed *token.Payload
}

func (r *Refusal) of(signed *token.Payload) *Refusal {
	r.Signed = signed
	return r
}

func (r *Refusal) Error() string { return r.Message }

// Refuse returns a refusal after which a retry does not help.
func Refuse(reason, format string, args ...any) *Refusal {
	return &Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func unknownIssuer(name string) *Refusal {
	if name == "" {
		return Refuse("issuer", "the token names no issuer (iss), and this server has no keys for such tokens; see auth.keys and auth.issuer")
	}
	return Refuse("issuer", "the token's issuer %s is not configured on this server; see auth.issuer", quoteTruncated(name))
}

// classify converts an error of the parser to a refusal that does not repeat the token.
// parsed is the part of raw that the parser could read.
func classify(err error, parsed *jwt.Token, raw string) *Refusal {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return r
	}
	if wrong := token.Misfit(raw); errors.Is(err, jwt.ErrTokenMalformed) && wrong != "" {
		return Refuse("malformed", "the token's claims cannot be read: %s", wrong)
	}
	if algorithm, ok := token.Supported(parsed); !ok && !errors.Is(err, jwt.ErrTokenMalformed) {
		return Refuse("algorithm", "the token's algorithm %s is not supported; sign with one of %v", quoteTruncated(algorithm), token.Algorithms())
	}
	switch {
	case errors.Is(err, jwt.ErrTokenExpired):
		return Refuse(Expired, "the token has expired; get a new one")
	case errors.Is(err, errUnknownKey):
		return Refuse("unknown_key", "the issuer has no key with this token's key id (kid) and the algorithm %s", parsed.Method.Alg())
	case errors.Is(err, jwt.ErrTokenNotValidYet):
		return Refuse("not_yet", "the token is not valid yet (nbf); check the issuer's clock")
	case errors.Is(err, jwt.ErrTokenRequiredClaimMissing):
		return Refuse("no_expiry", "the token has no expiry; issue it with exp")
	case errors.Is(err, jwt.ErrTokenSignatureInvalid):
		return Refuse("signature", "the token's signature is not valid for the issuer's keys")
	}
	return Refuse("malformed", "the token is not a well-formed JWT")
}

// quoteTruncated quotes and shortens a text from an unverified token, for an error message.
func quoteTruncated(s string) string {
	const maximum = 64
	if len(s) > maximum {
		s = s[:maximum] + "…"
	}
	return fmt.Sprintf("%+q", s)
}
