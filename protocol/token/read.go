package token

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"
)

// Limits for code that checks signatures with an issuer's keys.
const (
	// MaxKeys bounds how many keys of a key set are used. Issuers publish one for each
	// algorithm, use and tenant, and new ones ahead of time: a few dozen.
	MaxKeys = 256
	// MaxKeySet bounds a key set, in bytes. It fits MaxKeys keys with their
	// certificates.
	MaxKeySet = 1 << 20
	// MaxTried bounds the keys that one token is checked against. A token that names its
	// key (kid) needs only one check, and issuers with several keys must name it (OpenID
	// Connect Core, section 10.1).
	MaxTried = 16
)

// ed25519Name is what RFC 9864 calls EdDSA with Ed25519, the only EdDSA curve supported
// here. Keys and tokens may use either name.
const ed25519Name = "Ed25519"

func init() {
	// The signing method keeps the name EdDSA, so that other code needs no special case.
	jwt.RegisterSigningMethod(ed25519Name, func() jwt.SigningMethod { return jwt.SigningMethodEdDSA })
}

// Canonical returns the name that Algorithms uses for an algorithm: EdDSA for Ed25519.
// Other names are returned unchanged.
func Canonical(algorithm string) string {
	if algorithm == ed25519Name {
		return EdDSA
	}
	return algorithm
}

// Supported reports whether a parsed token, verified or not, is signed with one of
// Algorithms. algorithm is the name in the token's header. A token without a readable header counts as supported,
// so that the caller reports it as malformed instead.
func Supported(t *jwt.Token) (algorithm string, ok bool) {
	if t == nil || t.Header == nil {
		return "", true // the header names no algorithm
	}
	algorithm, _ = t.Header["alg"].(string)
	return algorithm, slices.Contains(Algorithms(), Canonical(algorithm))
}

// A claimKind is the JSON type that a claim must have.
type claimKind struct {
	name string
	want string
	fits func(any) bool
}

// grantKinds are the types of a grant's members.
var grantKinds = []claimKind{
	{"pattern", "a string", is[string]},
	{"verbs", "a list of strings", isList[string]},
	{"role", "a string", is[string]},
}

// claimKinds are checked in this order.
var claimKinds = []claimKind{
	{"sub", "a string", is[string]},
	{"iss", "a string", is[string]},
	{"aud", "a string or a list of strings", func(v any) bool { return is[string](v) || isList[string](v) }},
	{"exp", "a number of seconds", is[float64]},
	{"nbf", "a number of seconds", is[float64]},
	{"iat", "a number of seconds", is[float64]},
	{"rooms", "a list of grants", is[[]any]},
}

func is[T any](v any) bool {
	_, ok := v.(T)
	return ok
}

func isList[T any](v any) bool {
	list, ok := v.([]any)
	return ok && !slices.ContainsFunc(list, func(v any) bool { return !is[T](v) })
}

// Misfit explains why a token's claims could not be read: it names a claim with a wrong
// type, such as a sub that is a number. It returns "" if there is none. The text contains
// no value from the token.
func Misfit(raw string) string {
	parts := strings.Split(raw, ".")
	if len(parts) != 3 {
		return ""
	}
	var claims map[string]any
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(text, &claims) != nil {
		return ""
	}
	for _, c := range claimKinds {
		if v := claims[c.name]; v != nil && !c.fits(v) {
			return fmt.Sprintf("%s is %s; it must be %s", c.name, kind(v), c.want)
		}
	}
	grants, _ := claims["rooms"].([]any)
	for _, g := range grants {
		grant, ok := g.(map[string]any)
		if !ok && g != nil {
			return fmt.Sprintf("rooms contains %s; it must be a list of objects", kind(g))
		}
		for _, c := range grantKinds {
			if v := grant[c.name]; v != nil && !c.fits(v) {
				return fmt.Sprintf("%s in rooms is %s; it must be %s", c.name, kind(v), c.want)
			}
		}
	}
	return ""
}

func kind(v any) string {
	switch v.(type) {
	case string:
		return "a string"
	case float64:
		return "a number"
	case bool:
		return "true or false"
	case []any:
		return "a list"
	}
	return "an object"
}
