package auth

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

// provider is an identity provider on loopback. A test sets its responses.
type provider struct {
	*httptest.Server
	fetched chan struct{} // one for each request, before it is answered

	mu       sync.Mutex // guards response
	response http.HandlerFunc
}

func newProvider(t *testing.T, response http.HandlerFunc) *provider {
	t.Helper()
	p := &provider{fetched: make(chan struct{}, 100), response: response}
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.fetched <- struct{}{}
		p.mu.Lock()
		response := p.response
		p.mu.Unlock()
		response(w, r)
	}))
	t.Cleanup(p.Close)
	return p
}

func (p *provider) set(response http.HandlerFunc) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.response = response
}

func fails(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }

// keySet encodes the public keys as a JSON Web Key Set, with their ids.
func keySet(t testing.TB, pairs map[string]keyPair) []byte {
	t.Helper()
	var set struct {
		Keys []map[string]string `json:"keys"`
	}
	b64 := base64.RawURLEncoding.EncodeToString
	for id, p := range pairs {
		j := map[string]string{"kid": id, "use": "sig", "alg": p.algorithm}
		switch k := p.private.(type) {
		case ed25519.PrivateKey:
			j["kty"], j["crv"], j["x"] = "OKP", "Ed25519", b64(k.Public().(ed25519.PublicKey))
		case *ecdsa.PrivateKey:
			point, err := k.PublicKey.Bytes()
			if err != nil {
				t.Fatal(err)
			}
			j["kty"], j["crv"], j["x"], j["y"] = "EC", "P-256", b64(point[1:33]), b64(point[33:])
		case *rsa.PrivateKey:
			j["kty"], j["n"], j["e"] = "RSA", b64(k.N.Bytes()), b64(big.NewInt(int64(k.E)).Bytes())
		case []byte:
			j["kty"], j["k"] = "oct", b64(k)
		}
		set.Keys = append(set.Keys, j)
	}
	text, err := json.Marshal(set)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func serve(text []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(text) }
}

// clock is a clock that a test can advance.
type clock struct {
	mu sync.Mutex // guards at
	at time.Time
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at
}

func (c *clock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = c.at.Add(d)
}

func remoteVerifier(t *testing.T, now func() time.Time, urls ...string) *Verifier {
	t.Helper()
	cfg := Default()
	for i, u := range urls {
		cfg.Issuers = append(cfg.Issuers, Issuer{Issuer: fmt.Sprintf("https://issuer-%d", i), JWKSURL: u})
	}
	return verifierAt(t, cfg, now)
}

// by signs a token of an issuer. It is valid for a year, so that it does not expire when
// a test advances the clock.
func (p keyPair) by(t *testing.T, issuer int, id string) string {
	c := claims()
	c.Issuer = fmt.Sprintf("https://issuer-%d", issuer)
	c.ExpiresAt = jwt.NewNumericDate(noon.Add(365 * 24 * time.Hour))
	return p.sign(t, c, id)
}

func (p *provider) fetches() int { return len(p.fetched) }

func TestKeysOfEveryKindAreFetched(t *testing.T) {
	pairs := map[string]keyPair{}
	for _, a := range []string{token.EdDSA, token.ES256, token.RS256} {
		pairs[a] = newKeyPair(t, a)
	}
	secret := newKeyPair(t, token.HS256)
	all := map[string]keyPair{"secret": secret}
	maps.Copy(all, pairs)
	p := newProvider(t, serve(keySet(t, all)))
	v := remoteVerifier(t, func() time.Time { return noon }, p.URL)
	for id, k := range pairs {
		if _, err := v.Verify(t.Context(), k.by(t, 0, id)); err != nil {
			t.Errorf("%s: %v", id, err)
		}
	}
	if _, err := v.Verify(t.Context(), secret.by(t, 0, "secret")); err == nil {
		t.Error("a secret from a URL was used")
	}
}

// Two issuers use the same key id for different keys.
func TestSameKeyIDUnderTwoIssuers(t *testing.T) {
	a, b := newKeyPair(t, token.EdDSA), newKeyPair(t, token.EdDSA)
	pa, pb := newProvider(t, serve(keySet(t, map[string]keyPair{"k": a}))), newProvider(t, serve(keySet(t, map[string]keyPair{"k": b})))
	v := remoteVerifier(t, func() time.Time { return noon }, pa.URL, pb.URL)
	for _, c := range []struct {
		key    keyPair
		issuer int
		ok     bool
	}{{a, 0, true}, {b, 1, true}, {a, 1, false}, {b, 0, false}} {
		if _, err := v.Verify(t.Context(), c.key.by(t, c.issuer, "k")); (err == nil) != c.ok {
			t.Errorf("issuer %d: %v", c.issuer, err)
		}
	}
}

// Any number of unknown key ids causes only one fetch in ten seconds.
func TestUnknownKeyIDsCauseFewFetches(t *testing.T) {
	known, stranger := newKeyPair(t, token.EdDSA), newKeyPair(t, token.EdDSA)
	p := newProvider(t, serve(keySet(t, map[string]keyPair{"k": known})))
	c := &clock{at: noon}
	v := remoteVerifier(t, c.now, p.URL)
	if _, err := v.Verify(t.Context(), known.by(t, 0, "k")); err != nil {
		t.Fatal(err)
	}
	for i := range 200 {
		_, err := v.Verify(t.Context(), stranger.by(t, 0, fmt.Sprint("x", i)))
		if codeOf(err) != protocol.CloseOverloaded {
			t.Fatalf("right after a fetch: %v", err)
		}
	}
	if n := p.fetches(); n != 1 {
		t.Errorf("%d fetches, want only the first one", n)
	}
	c.advance(keys.MinFetchGap)
	for range 50 {
		if _, err := v.Verify(t.Context(), stranger.by(t, 0, "x")); codeOf(err) != protocol.CloseUnauthenticated {
			t.Fatalf("after a fetch without the key: %v", err)
		}
		c.advance(time.Second)
	}
	if n := p.fetches(); n != 2 {
		t.Errorf("%d fetches, want 2: the unknown key id should be remembered", n)
	}
}

func TestNewKeyIsFoundWhenATokenNeedsIt(t *testing.T) {
	old, next := newKeyPair(t, token.EdDSA), newKeyPair(t, token.EdDSA)
	p := newProvider(t, serve(keySet(t, map[string]keyPair{"old": old})))
	c := &clock{at: noon}
	v := remoteVerifier(t, c.now, p.URL)
	if _, err := v.Verify(t.Context(), old.by(t, 0, "old")); err != nil {
		t.Fatal(err)
	}
	p.set(serve(keySet(t, map[string]keyPair{"next": next})))
	c.advance(keys.MinFetchGap)
	var all sync.WaitGroup
	for range 20 {
		raw := next.by(t, 0, "next")
		all.Go(func() {
			if _, err := v.Verify(t.Context(), raw); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if n := p.fetches(); n != 2 {
		t.Errorf("%d fetches for twenty waiting clients, want 2 in all", n)
	}
	c.advance(keys.MinFetchGap)
	if _, err := v.Verify(t.Context(), old.by(t, 0, "old")); codeOf(err) != protocol.CloseUnauthenticated {
		t.Errorf("the withdrawn key: %v", err)
	}
}

// During an outage of the provider, clients can connect until the keys are too old.
func TestStaleKeysServeThroughAnOutage(t *testing.T) {
	k := newKeyPair(t, token.EdDSA)
	p := newProvider(t, serve(keySet(t, map[string]keyPair{"k": k})))
	c := &clock{at: noon}
	v := remoteVerifier(t, c.now, p.URL)
	if _, err := v.Verify(t.Context(), k.by(t, 0, "k")); err != nil {
		t.Fatal(err)
	}
	p.set(fails)
	c.advance(keys.DefaultMaxAge - time.Second)
	if _, err := v.Verify(t.Context(), k.by(t, 0, "k")); err != nil {
		t.Errorf("within the age: %v", err)
	}
	if _, err := v.Verify(t.Context(), k.by(t, 0, "new")); codeOf(err) != protocol.CloseOverloaded {
		t.Errorf("an unknown key during the outage: %v", err)
	}
	c.advance(time.Second)
	_, err := v.Verify(t.Context(), k.by(t, 0, "k"))
	if codeOf(err) != protocol.CloseOverloaded {
		t.Fatalf("beyond the age: %v", err)
	}
	if refused, _ := errors.AsType[*protocol.Error](err); refused.RetryAfter <= 0 {
		t.Errorf("the error has no RetryAfter: %v", refused)
	}
	p.set(serve(keySet(t, map[string]keyPair{"k": k})))
	c.advance(keys.MinFetchGap)
	if _, err := v.Verify(t.Context(), k.by(t, 0, "k")); err != nil {
		t.Errorf("after the outage: %v", err)
	}
}

func TestWaitingEndsWithTheCaller(t *testing.T) {
	release := make(chan struct{})
	p := newProvider(t, func(http.ResponseWriter, *http.Request) { <-release })
	defer close(release)
	v := remoteVerifier(t, func() time.Time { return noon }, p.URL)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := v.Verify(ctx, newKeyPair(t, token.EdDSA).by(t, 0, "k")); codeOf(err) != protocol.CloseOverloaded {
		t.Errorf("got %v", err)
	}
}

// The size of a provider's response is limited, and redirects are not followed.
func TestHostileProviders(t *testing.T) {
	good := keySet(t, map[string]keyPair{"k": newKeyPair(t, token.EdDSA)})
	reached := make(chan struct{}, 1)
	elsewhere := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		reached <- struct{}{}
		_, _ = w.Write(good)
	}))
	defer elsewhere.Close()
	for name, response := range map[string]http.HandlerFunc{
		"redirect": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, elsewhere.URL, http.StatusFound)
		},
		"too large": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprintf(w, `{"pad":"%s","keys":[]}`, strings.Repeat("x", token.MaxKeySet))
		},
		"not JSON":    serve([]byte("<html>")),
		"no keys":     serve([]byte(`{"keys":[]}`)),
		"500":         fails,
		"wrong curve": serve([]byte(`{"keys":[{"kty":"EC","crv":"P-256","x":"AAAA","y":"AAAA"}]}`)),
	} {
		p := newProvider(t, response)
		f, err := keys.NewCheckedRemote(p.URL, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		if keys, _, err := f.Fetch(t.Context()); err == nil {
			t.Errorf("%s: got %d keys", name, len(keys))
		}
	}
	select {
	case <-reached:
		t.Error("a redirect was followed")
	default:
	}
}

func TestLargeKeySets(t *testing.T) {
	k := newKeyPair(t, token.EdDSA)
	one := keySet(t, map[string]keyPair{"KID": k})
	one = one[bytes.IndexByte(one, '[')+1 : bytes.LastIndexByte(one, ']')]
	set := func(n int) []byte { // the first key has an unsupported type
		text := []byte(`{"keys":[{"kty":"EC","crv":"P-521"}`)
		for i := range n {
			text = append(append(text, ','), bytes.Replace(one, []byte("KID"), fmt.Append(nil, i), 1)...)
		}
		return append(text, "]}"...)
	}
	for _, c := range []struct {
		keys    int
		id      string
		problem string
	}{
		{17, "16", ""},
		{token.MaxTried, "", ""},
		{token.MaxTried + 1, "", "set the key id (kid)"},
		{token.MaxKeys, fmt.Sprint(token.MaxKeys - 1), ""},
		{token.MaxKeys + 1, "0", ""},
		{token.MaxKeys + 1, fmt.Sprint(token.MaxKeys), "the issuer has no key"},
	} {
		v := verifier(t, Config{Issuer: Issuer{JWKSFile: tempfile.Write(t, "key", set(c.keys))}})
		_, err := v.Verify(t.Context(), k.sign(t, claims(), c.id))
		if c.problem == "" && err != nil || c.problem != "" && (err == nil || !strings.Contains(err.Error(), c.problem)) {
			t.Errorf("key %q of %d: %v, want %q", c.id, c.keys, err, c.problem)
		}
	}
}

func FuzzKeySet(f *testing.F) {
	f.Add(string(keySet(f, map[string]keyPair{"k": newKeyPair(f, token.EdDSA), "r": newKeyPair(f, token.RS256), "h": newKeyPair(f, token.HS256)})))
	f.Add(`{"keys":[{"kty":"RSA","n":"AQAB","e":"AQAB"}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		found, _, err := keys.ParseSet([]byte(text), false)
		if err == nil && (len(found) == 0 || len(found) > token.MaxKeys) {
			t.Errorf("%d keys", len(found))
		}
		for _, k := range found {
			if got, err := token.AlgorithmOf(k.Material); err != nil || got != k.Algorithm {
				t.Errorf("a key for %s has the algorithm %s: %v", got, k.Algorithm, err)
			}
		}
	})
}
