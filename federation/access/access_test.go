package access_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"
	"go.uber.org/goleak"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var discard = slog.New(slog.DiscardHandler)

// signer is a key, and the file with which barrage federation verifies its tokens.
type signer struct {
	algorithm    string
	private      any
	public, path string
}

func newSigner(t *testing.T, algorithm string) signer {
	t.Helper()
	private, public, err := token.NewKey(algorithm)
	if err != nil {
		t.Fatal(err)
	}
	key, _, err := token.ParsePrivate(private)
	if err != nil {
		t.Fatal(err)
	}
	if public == nil {
		public = private
	}
	return signer{algorithm, key, string(public), tempfile.Write(t, "file", public)}
}

func (s signer) config() keys.Issuer {
	return keys.Issuer{Keys: []string{s.algorithm + ":" + s.path}}
}

// sign makes a token with valid claims, after change has modified them.
func (s signer) sign(t *testing.T, id string, change func(jwt.MapClaims)) string {
	t.Helper()
	claims := jwt.MapClaims{"sub": "olga", "admin": "operator", "exp": time.Now().Add(time.Hour).Unix()}
	if change != nil {
		change(claims)
	}
	tok := jwt.NewWithClaims(jwt.GetSigningMethod(s.algorithm), claims)
	if id != "" {
		tok.Header["kid"] = id
	}
	raw, err := tok.SignedString(s.private)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func verifier(t *testing.T, cfg keys.Issuer) *access.Verifier {
	t.Helper()
	v, err := access.New(access.Config{Issuer: cfg}, discard)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestVerifyAcceptsAllAlgorithmsAndRoles(t *testing.T) {
	for _, algorithm := range token.Algorithms() {
		s := newSigner(t, algorithm)
		v := verifier(t, s.config())
		for i, role := range token.AdminRoles() {
			got, err := v.Verify(t.Context(), s.sign(t, "any", func(c jwt.MapClaims) { c["admin"] = role }))
			if err != nil || got.User != "olga" || got.Role != access.Role(i+1) || got.Role.String() != role {
				t.Errorf("%s, %s: %+v, %v", algorithm, role, got, err)
			}
		}
	}
}

func TestRefusalsNameTheTrueCause(t *testing.T) {
	s := newSigner(t, token.HS256)
	v := verifier(t, s.config())
	foreign, err := jwt.NewWithClaims(jwt.SigningMethodHS512, jwt.MapClaims{"sub": "olga"}).SignedString(s.private)
	if err != nil {
		t.Fatal(err)
	}
	for raw, want := range map[string]string{
		foreign: `algorithm "HS512" is not supported`,
		s.sign(t, "", func(c jwt.MapClaims) { c["sub"] = 7 }): "sub is a number; it must be a string",
	} {
		if _, err := v.Verify(t.Context(), raw); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestKeySetsAsProvidersPublishThem(t *testing.T) {
	s := newSigner(t, token.EdDSA)
	var set struct {
		Keys []map[string]any `json:"keys"`
	}
	if err := json.Unmarshal(keySet(t, s, "k"), &set); err != nil {
		t.Fatal(err)
	}
	key := set.Keys[1]
	key["alg"], key["x5t"] = "Ed25519", "a thumbprint of nothing"
	set.Keys = nil
	for i := range 40 {
		k := maps.Clone(key)
		k["kid"] = fmt.Sprint(i)
		set.Keys = append(set.Keys, k)
	}
	text, err := json.Marshal(set)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := verifier(t, keys.Issuer{JWKSFile: tempfile.Write(t, "file", text)}).Verify(t.Context(), s.sign(t, "39", nil)); err != nil {
		t.Error(err)
	}
}

func TestVerifyAcceptsAnyDisplayName(t *testing.T) {
	s := newSigner(t, token.EdDSA)
	v := verifier(t, s.config())
	got, err := v.Verify(t.Context(), s.sign(t, "", func(c jwt.MapClaims) { c["name"] = "Olga\u3000 \u202eB. " }))
	if err != nil || got.Name != "Olga B." {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestVerifyRejectsInvalidTokens(t *testing.T) {
	s, other := newSigner(t, token.EdDSA), newSigner(t, token.EdDSA)
	with := func(name string, value any) func(jwt.MapClaims) {
		return func(c jwt.MapClaims) {
			c[name] = value
			if value == nil {
				delete(c, name)
			}
		}
	}
	cfg := s.config()
	cfg.Issuer, cfg.Audience = "us", []string{"admin"}
	ours := func(change func(jwt.MapClaims)) func(jwt.MapClaims) {
		return func(c jwt.MapClaims) {
			c["iss"], c["aud"] = "us", "admin"
			change(c)
		}
	}
	v := verifier(t, cfg)
	if _, err := v.Verify(t.Context(), s.sign(t, "", ours(func(jwt.MapClaims) {}))); err != nil {
		t.Fatalf("a good token: %v", err)
	}
	unsigned, err := jwt.NewWithClaims(jwt.SigningMethodNone, jwt.MapClaims{"sub": "olga", "admin": "admin"}).SignedString(jwt.UnsafeAllowNoneSignatureType)
	if err != nil {
		t.Fatal(err)
	}
	forged, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": "olga", "admin": "admin", "iss": "us"}).SignedString([]byte(s.public))
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ raw, reason string }{
		"of a user of rooms":       {s.sign(t, "", ours(with("admin", nil))), "role"},
		"of a role that is none":   {s.sign(t, "", ours(with("admin", "king"))), "role"},
		"of another service":       {s.sign(t, "", ours(with("admin", true))), "role"},
		"that has expired":         {s.sign(t, "", ours(with("exp", time.Now().Add(-time.Minute).Unix()))), "expired"},
		"that never expires":       {s.sign(t, "", ours(with("exp", nil))), "no_expiry"},
		"of tomorrow":              {s.sign(t, "", ours(with("nbf", time.Now().Add(time.Hour).Unix()))), "not_yet"},
		"of another issuer":        {s.sign(t, "", ours(with("iss", "them"))), "issuer"},
		"without an issuer":        {s.sign(t, "", ours(with("iss", nil))), "issuer"},
		"for somebody else":        {s.sign(t, "", ours(with("aud", "chat"))), "audience"},
		"for anybody":              {s.sign(t, "", ours(with("aud", nil))), "audience"},
		"of nobody":                {s.sign(t, "", ours(with("sub", nil))), "claims"},
		"of one of our processes":  {s.sign(t, "", ours(with("sub", "spiffe://barrage/e2e/core/eu"))), "claims"},
		"by another key":           {other.sign(t, "", ours(func(jwt.MapClaims) {})), "signature"},
		"without a signature":      {unsigned, "algorithm"},
		"signed by our public key": {forged, "unknown_key"},
		"that is text":             {"hello", "malformed"},
		"that is endless":          {strings.Repeat("a", 1<<20), "too_large"},
	} {
		_, err := v.Verify(t.Context(), c.raw)
		var r *access.Refusal
		if !errors.As(err, &r) || r.Reason != c.reason || r.Message == "" || len(r.Message) > 300 {
			t.Errorf("a token %s: %v (%+v), want %s", name, err, r, c.reason)
		}
	}
}

// keySet is a JSON Web Key Set with the public key of s and with keys for other
// purposes.
func keySet(t *testing.T, s signer, id string) []byte {
	t.Helper()
	public, err := token.ParsePublic([]byte(s.public), s.algorithm)
	if err != nil {
		t.Fatal(err)
	}
	set := jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public, KeyID: "encrypts", Use: "enc"}, {Key: public, KeyID: id, Use: "sig"}, {Key: []byte("a secret that everybody can read, is none"), KeyID: "secret"}}}
	text, err := json.Marshal(set)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestKeysOfAFileWithASet(t *testing.T) {
	s := newSigner(t, token.ES256)
	v := verifier(t, keys.Issuer{JWKSFile: tempfile.Write(t, "file", keySet(t, s, "k1"))})
	if _, err := v.Verify(t.Context(), s.sign(t, "k1", nil)); err != nil {
		t.Error(err)
	}
	for _, id := range []string{"encrypts", "secret", "k2"} {
		if _, err := v.Verify(t.Context(), s.sign(t, id, nil)); err == nil {
			t.Errorf("the key %s was used", id)
		}
	}
}

func TestKeysAreReadAgain(t *testing.T) {
	old, renewed := newSigner(t, token.EdDSA), newSigner(t, token.EdDSA)
	v := verifier(t, old.config())
	taken := func(s signer) bool {
		_, err := v.Verify(t.Context(), s.sign(t, "", nil))
		return err == nil
	}
	for _, c := range []struct {
		content string
		want    signer
	}{{"half a file", old}, {renewed.public, renewed}} {
		if err := os.WriteFile(old.path, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		v.Reload()
		if !taken(c.want) {
			t.Errorf("the right key is not in use with a file of %d bytes", len(c.content))
		}
	}
}

// run fetches the verifier's keys until the test ends.
func run(t *testing.T, v *access.Verifier) {
	var running sync.WaitGroup
	running.Go(func() { v.Run(t.Context()) })
	t.Cleanup(running.Wait)
}

func TestKeyRotationIsFollowed(t *testing.T) {
	need.Tier(t, need.Slow) // waits for keys.MinFetchGap
	old, next := newSigner(t, token.EdDSA), newSigner(t, token.EdDSA)
	var set atomic.Value
	set.Store(keySet(t, old, "old"))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(set.Load().([]byte)) }))
	defer server.Close()
	v := verifier(t, keys.Issuer{JWKSURL: server.URL})
	run(t, v)
	seen := old.sign(t, "old", nil)
	if _, err := v.Verify(t.Context(), seen); err != nil {
		t.Fatal(err)
	}
	set.Store(keySet(t, next, "next"))
	_, err := v.Verify(t.Context(), next.sign(t, "next", nil))
	if r, ok := errors.AsType[*access.Refusal](err); ok {
		time.Sleep(r.RetryAfter)
		_, err = v.Verify(t.Context(), next.sign(t, "next", nil))
	}
	if err != nil {
		t.Errorf("the new key: %v", err)
	}
	_, err = v.Verify(t.Context(), seen)
	if r, ok := errors.AsType[*access.Refusal](err); !ok || r.Reason != "unknown_key" {
		t.Errorf("the withdrawn key: %v", err)
	}
}

func TestKeysAreFetched(t *testing.T) {
	algorithm := token.RS256
	if testing.Short() {
		algorithm = token.ES256 // making an RSA key takes about a second
	}
	s := newSigner(t, algorithm)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/keys" {
			http.Redirect(w, r, "/keys", http.StatusFound)
			return
		}
		w.Write(keySet(t, s, "k1")) //nolint:errcheck // the verifier will miss it
	}))
	defer server.Close()
	for path, want := range map[string]bool{"/keys": true, "/elsewhere": false} {
		v := verifier(t, keys.Issuer{JWKSURL: server.URL + path})
		run(t, v)
		_, err := v.Verify(t.Context(), s.sign(t, "k1", nil))
		if r, refused := errors.AsType[*access.Refusal](err); refused == want || refused && r.RetryAfter == 0 {
			t.Errorf("keys from %s: %v", path, err)
		}
	}
}

func TestConfigRejectsInvalidValues(t *testing.T) {
	for want, cfg := range map[string]keys.Issuer{
		"without keys":       {Issuer: "us"},
		"use ALGORITHM":      {Keys: []string{"key.pem"}},
		"must be https":      {JWKSURL: "http://id.example.com/keys"},
		"user or password":   {JWKSURL: "https://user:word@id.example.com/keys"},
		"jwks_allow":         {JWKSURL: "http://127.0.0.1/keys", JWKSAllow: []string{"inside"}},
		"no such file":       {Keys: []string{"EdDSA:/nowhere/key.pem"}},
		"want a PUBLIC KEY":  {Keys: []string{"EdDSA:access_test.go"}},
		"not a JSON Web Key": {JWKSFile: "access_test.go"},
	} {
		if _, err := access.New(access.Config{Issuer: cfg}, discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", cfg, err, want)
		}
	}
}

func TestIssuersHaveSeparateKeysAndAudiences(t *testing.T) {
	own, login := newSigner(t, token.EdDSA), newSigner(t, token.EdDSA)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(keySet(t, login, "k1")) }))
	defer server.Close()
	v, err := access.New(access.Config{Issuer: own.config(), Issuers: []keys.Issuer{
		{Issuer: "login", Audience: []string{"admin"}, JWKSURL: server.URL, JWKSAllow: []string{"127.0.0.0/8"}},
	}}, discard)
	if err != nil {
		t.Fatal(err)
	}
	run(t, v)
	accepted := func(s signer, claims jwt.MapClaims) bool {
		_, err := v.Verify(t.Context(), s.sign(t, "k1", func(c jwt.MapClaims) { maps.Copy(c, claims) }))
		return err == nil
	}
	ofLogin := jwt.MapClaims{"iss": "login", "aud": "admin"}
	await.True(t, "both issuers are accepted", func() bool { return accepted(own, nil) && accepted(login, ofLogin) })
	if accepted(own, ofLogin) || accepted(login, nil) {
		t.Error("one issuer can sign for the other")
	}
	if accepted(login, jwt.MapClaims{"iss": "login"}) || accepted(own, jwt.MapClaims{"aud": "admin"}) {
		t.Error("the audience of one issuer counts for the other")
	}
}
