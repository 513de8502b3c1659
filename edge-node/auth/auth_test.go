package auth

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	dto "github.com/prometheus/client_model/go"
	"go.uber.org/goleak"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var discard = slog.New(slog.DiscardHandler)

// keyPair is a signing key, and the file with its public key or secret.
type keyPair struct {
	algorithm string
	private   any
	public    []byte // PEM, or the secret
	path      string // file with public
}

func newKeyPair(t testing.TB, algorithm string) keyPair {
	t.Helper()
	private, public, err := newKey(algorithm)
	if err != nil {
		t.Fatal(err)
	}
	key, got, err := token.ParsePrivate(private)
	if err != nil || got != algorithm {
		t.Fatalf("%s: read back as %s: %v", algorithm, got, err)
	}
	if public == nil {
		public = private
	}
	return keyPair{algorithm, key, public, tempfile.Write(t, "key", public)}
}

// rsaKey is made only once, because that takes up to a second. No test needs two.
var rsaKey struct {
	once            sync.Once
	private, public []byte
	err             error
}

func newKey(algorithm string) (private, public []byte, err error) {
	if algorithm != token.RS256 {
		return token.NewKey(algorithm)
	}
	rsaKey.once.Do(func() { rsaKey.private, rsaKey.public, rsaKey.err = token.NewKey(algorithm) })
	return rsaKey.private, rsaKey.public, rsaKey.err
}

// noon is the time of the verifier in these tests.
var noon = time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)

func verifier(t testing.TB, cfg Config) *Verifier {
	t.Helper()
	return verifierAt(t, cfg, func() time.Time { return noon })
}

func verifierAt(t testing.TB, cfg Config, now func() time.Time) *Verifier {
	t.Helper()
	v, err := newVerifier(cfg, discard, now)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(v.Close)
	return v
}

func testConfig(keys ...keyPair) Config {
	c := Default()
	for _, k := range keys {
		c.Keys = append(c.Keys, k.algorithm+":"+k.path)
	}
	return c
}

// claims returns claims that are valid at noon.
func claims() token.Claims {
	c := token.Claims{Name: "Ann", Rooms: []token.Grant{{Pattern: "lobby:*", Verbs: []string{token.Join, token.Publish}}}}
	c.Subject = "ann"
	c.ExpiresAt = jwt.NewNumericDate(noon.Add(time.Hour))
	return c
}

func (p keyPair) sign(t testing.TB, c token.Claims, id string) string {
	t.Helper()
	s, err := token.Sign(c, p.algorithm, p.private, id)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// raw signs any claims, including those that token.Sign refuses.
func (p keyPair) raw(t testing.TB, header, payload map[string]any) string {
	t.Helper()
	tok := jwt.New(jwt.GetSigningMethod(p.algorithm))
	maps.Copy(tok.Header, header)
	tok.Claims = jwt.MapClaims(payload)
	s, err := tok.SignedString(p.private)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func codeOf(err error) protocol.Code {
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		return e.Code
	}
	return 0
}

// counted returns how many tokens the verifier has refused for this reason.
func counted(t *testing.T, v *Verifier, reason string) float64 {
	t.Helper()
	var m dto.Metric
	if err := v.refused.WithLabelValues(reason).Write(&m); err != nil {
		t.Fatal(err)
	}
	return m.GetCounter().GetValue()
}

func TestVerifySupportsAllAlgorithms(t *testing.T) {
	for _, algorithm := range token.Algorithms() {
		p := newKeyPair(t, algorithm)
		got, err := verifier(t, testConfig(p)).Verify(t.Context(), p.sign(t, claims(), "any"))
		if err != nil {
			t.Errorf("%s: %v", algorithm, err)
			continue
		}
		if got.User != "ann" || got.Name != "Ann" || !got.Expires.Equal(noon.Add(time.Hour)) {
			t.Errorf("%s: got %+v", algorithm, got)
		}
	}
}

func TestGrantsAllowByPatternAndVerb(t *testing.T) {
	c := &Claims{Rooms: []token.Grant{
		{Pattern: "lobby:*", Verbs: []string{token.Join}},
		{Pattern: "a*b*c", Verbs: []string{token.Publish, "future-verb"}},
	}}
	for _, x := range []struct {
		verb, room string
		want       bool
	}{
		{token.Join, "lobby:1", true},
		{token.Join, "lobby:", true},
		{token.Join, "lobby", false},
		{token.Join, "xlobby:1", false},
		{token.Publish, "lobby:1", false},
		{token.Publish, "a-b-c", true},
		{token.Publish, "a-b-c-d", false},
		{token.History, "a-b-c", false},
		{"", "lobby:1", false},
	} {
		if got := c.May(x.verb, x.room); got != x.want {
			t.Errorf("May(%q, %q) = %t", x.verb, x.room, got)
		}
	}
}

func part(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // maps of strings
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// Forged, damaged and invalid tokens are refused. The reason is counted, and the message
// does not repeat the token.
func TestBadTokens(t *testing.T) {
	ed, rs, es, hs := newKeyPair(t, token.EdDSA), newKeyPair(t, token.RS256), newKeyPair(t, token.ES256), newKeyPair(t, token.HS256)
	stranger := newKeyPair(t, token.EdDSA)
	strangerKeys := newProvider(t, serve(keySet(t, map[string]keyPair{"k": stranger})))
	payload := map[string]any{"sub": "mallory", "exp": noon.Add(time.Hour).Unix()}
	with := func(changes map[string]any) map[string]any {
		m := maps.Clone(payload)
		for k, v := range changes {
			m[k] = v
			if v == nil {
				delete(m, k)
			}
		}
		return m
	}
	none, err := jwt.NewWithClaims(jwt.SigningMethodNone, jwt.MapClaims(payload)).SignedString(jwt.UnsafeAllowNoneSignatureType)
	if err != nil {
		t.Fatal(err)
	}
	confused := func(key []byte) string {
		s, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims(payload)).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	es384, err := jwt.NewWithClaims(jwt.SigningMethodHS512, jwt.MapClaims(payload)).SignedString(hs.private)
	if err != nil {
		t.Fatal(err)
	}
	good := ed.sign(t, claims(), "")
	alg := func(name string) string { // the good token with another alg
		return part(map[string]string{"alg": name}) + good[strings.Index(good, "."):]
	}
	last := good[len(good)-1]
	flipped := byte('A')
	if good[len(good)-2] == 'A' {
		flipped = 'Q'
	}
	for name, c := range map[string]struct {
		token  string
		reason string
		code   protocol.Code
	}{
		"empty":                        {"", "missing", protocol.CloseUnauthenticated},
		"not a JWT":                    {"hello", "malformed", protocol.CloseUnauthenticated},
		"two parts":                    {"a.b", "malformed", protocol.CloseUnauthenticated},
		"extra dots":                   {good + ".x", "malformed", protocol.CloseUnauthenticated},
		"only dots":                    {strings.Repeat(".", 8000), "malformed", protocol.CloseUnauthenticated},
		"empty parts":                  {"..", "malformed", protocol.CloseUnauthenticated},
		"1 MiB":                        {strings.Repeat("a", 1<<20), "too_large", protocol.CloseUnauthenticated},
		"one byte above the limit":     {strings.Repeat("a", protocol.MaxToken+1), "too_large", protocol.CloseUnauthenticated},
		"not base64":                   {"!!!." + good[strings.Index(good, ".")+1:], "malformed", protocol.CloseUnauthenticated},
		"padding":                      {strings.Replace(good, ".", "=.", 1), "malformed", protocol.CloseUnauthenticated},
		"trailing bits":                {good[:len(good)-1] + string(trailing(last)), "malformed", protocol.CloseUnauthenticated},
		"header is no object":          {part("x") + good[strings.Index(good, "."):], "malformed", protocol.CloseUnauthenticated},
		"alg none":                     {none, "algorithm", protocol.CloseUnauthenticated},
		"alg None":                     {alg("None"), "algorithm", protocol.CloseUnauthenticated},
		"alg nOnE":                     {alg("nOnE"), "algorithm", protocol.CloseUnauthenticated},
		"alg eddsa":                    {alg("eddsa"), "algorithm", protocol.CloseUnauthenticated},
		"alg EDDSA":                    {alg("EDDSA"), "algorithm", protocol.CloseUnauthenticated},
		"alg hs256":                    {alg("hs256"), "algorithm", protocol.CloseUnauthenticated},
		"alg empty":                    {alg(""), "algorithm", protocol.CloseUnauthenticated},
		"alg missing":                  {part(map[string]string{"typ": "JWT"}) + good[strings.Index(good, "."):], "algorithm", protocol.CloseUnauthenticated},
		"alg a number":                 {part(map[string]int{"alg": 1}) + good[strings.Index(good, "."):], "algorithm", protocol.CloseUnauthenticated},
		"alg not allowed":              {es384, "algorithm", protocol.CloseUnauthenticated},
		"HS256 with RSA public key":    {confused(rs.public), "signature", protocol.CloseUnauthenticated},
		"HS256 with EC public key":     {confused(es.public), "signature", protocol.CloseUnauthenticated},
		"HS256 with empty key":         {confused([]byte{}), "signature", protocol.CloseUnauthenticated},
		"key of a stranger":            {stranger.raw(t, nil, payload), "signature", protocol.CloseUnauthenticated},
		"signature changed":            {good[:len(good)-2] + string(flipped) + good[len(good)-1:], "signature", protocol.CloseUnauthenticated},
		"signature of another payload": {good[:strings.LastIndex(good, ".")+1] + ed.raw(t, nil, payload)[strings.LastIndex(ed.raw(t, nil, payload), ".")+1:], "signature", protocol.CloseUnauthenticated},
		"crit":                         {ed.raw(t, map[string]any{"crit": []string{"x"}}, payload), "malformed", protocol.CloseUnauthenticated},
		"b64":                          {ed.raw(t, map[string]any{"b64": false}, payload), "malformed", protocol.CloseUnauthenticated},
		"kid a number":                 {ed.raw(t, map[string]any{"kid": 7}, payload), "malformed", protocol.CloseUnauthenticated},
		"kid of 1 KiB":                 {ed.raw(t, map[string]any{"kid": strings.Repeat("k", 1024)}, payload), "unknown_key", protocol.CloseUnauthenticated},
		"issuer steers":                {stranger.raw(t, map[string]any{"jku": strangerKeys.URL}, with(map[string]any{"iss": strangerKeys.URL})), "issuer", protocol.CloseUnauthenticated},
		"expired":                      {ed.raw(t, nil, with(map[string]any{"exp": noon.Add(-DefaultLeeway - time.Second).Unix()})), "expired", protocol.CloseTokenExpired},
		"expired long ago":             {ed.raw(t, nil, with(map[string]any{"exp": 1})), "expired", protocol.CloseTokenExpired},
		"exp negative":                 {ed.raw(t, nil, with(map[string]any{"exp": -5})), "expired", protocol.CloseTokenExpired},
		"exp missing":                  {ed.raw(t, nil, with(map[string]any{"exp": nil})), "no_expiry", protocol.CloseUnauthenticated},
		"exp a string":                 {ed.raw(t, nil, with(map[string]any{"exp": "tomorrow"})), "malformed", protocol.CloseUnauthenticated},
		"exp beyond dates":             {ed.raw(t, nil, with(map[string]any{"exp": 1e15})), "claims", protocol.CloseUnauthenticated},
		"nbf in the future":            {ed.raw(t, nil, with(map[string]any{"nbf": noon.Add(DefaultLeeway + time.Second).Unix()})), "not_yet", protocol.CloseUnauthenticated},
		"for somebody else":            {ed.raw(t, nil, with(map[string]any{"aud": "other"})), "audience", protocol.CloseUnauthenticated},
		"no user":                      {ed.raw(t, nil, with(map[string]any{"sub": nil})), "claims", protocol.CloseUnauthenticated},
		"user not a string":            {ed.raw(t, nil, with(map[string]any{"sub": 7})), "malformed", protocol.CloseUnauthenticated},
		"user too long":                {ed.raw(t, nil, with(map[string]any{"sub": strings.Repeat("u", protocol.MaxUser+1)})), "claims", protocol.CloseUnauthenticated},
		"user with newline":            {ed.raw(t, nil, with(map[string]any{"sub": "a\nb"})), "claims", protocol.CloseUnauthenticated},
		"rooms not a list":             {ed.raw(t, nil, with(map[string]any{"rooms": "*"})), "malformed", protocol.CloseUnauthenticated},
		"too many grants":              {ed.raw(t, nil, with(map[string]any{"rooms": make([]token.Grant, token.MaxGrants+1)})), "claims", protocol.CloseUnauthenticated},
		"empty pattern":                {ed.raw(t, nil, with(map[string]any{"rooms": []token.Grant{{}}})), "claims", protocol.CloseUnauthenticated},
		"pattern too long":             {ed.raw(t, nil, with(map[string]any{"rooms": []token.Grant{{Pattern: strings.Repeat("*", protocol.MaxRoomName+1)}}})), "claims", protocol.CloseUnauthenticated},
	} {
		t.Run(name, func(t *testing.T) {
			v := verifier(t, testConfig(ed, rs, es, hs))
			got, err := v.Verify(t.Context(), c.token)
			if err == nil {
				t.Fatalf("the token was accepted as %+v", got)
			}
			if codeOf(err) != c.code {
				t.Errorf("code is %v (%v), want %v", codeOf(err), err, c.code)
			}
			if n := counted(t, v, c.reason); n != 1 {
				t.Errorf("the refusal was not counted as %q: %v", c.reason, err)
			}
			for _, p := range strings.Split(c.token, ".") {
				if len(p) > 8 && strings.Contains(err.Error(), p) {
					t.Errorf("the message repeats a part of the token: %v", err)
				}
			}
		})
	}
}

// trailing sets the two unused bits of the last character of an Ed25519
// signature, which a lenient decoder ignores.
func trailing(c byte) byte {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	return alphabet[strings.IndexByte(alphabet, c)|1]
}

func TestDisplayNameNeverCausesRefusal(t *testing.T) {
	p := newKeyPair(t, token.EdDSA)
	v := verifier(t, testConfig(p))
	for name, want := range map[string]string{
		"山田\u3000太郎": "山田 太郎", "John  Smith ": "John Smith", "\x1b[31m": "[31m",
		strings.Repeat("n", protocol.MaxName+1): strings.Repeat("n", protocol.MaxName),
	} {
		raw := p.raw(t, nil, map[string]any{"sub": "_V1StGXR8", "exp": noon.Add(time.Hour).Unix(), "name": name})
		if got, err := v.Verify(t.Context(), raw); err != nil || got.Name != want || got.User != "_V1StGXR8" {
			t.Errorf("%+q: %+v, %v", name, got, err)
		}
	}
}

func TestRefusalsNameTheTrueCause(t *testing.T) {
	p, hs := newKeyPair(t, token.EdDSA), newKeyPair(t, token.HS256)
	v := verifier(t, testConfig(p, hs))
	foreign, err := jwt.NewWithClaims(jwt.SigningMethodHS512, jwt.MapClaims{"sub": "ann", "exp": noon.Add(time.Hour).Unix()}).SignedString(hs.private)
	if err != nil {
		t.Fatal(err)
	}
	for raw, want := range map[string]string{
		foreign:                                 `algorithm "HS512" is not supported; sign with one of`,
		p.raw(t, nil, map[string]any{"sub": 7}): "sub is a number; it must be a string",
		p.raw(t, nil, map[string]any{"sub": "ann", "exp": "tomorrow"}):                                               "exp is a string; it must be a number",
		p.raw(t, nil, map[string]any{"sub": "ann", "rooms": "*"}):                                                    "rooms is a string; it must be a list",
		p.raw(t, nil, map[string]any{"sub": "ann", "rooms": []any{"lobby"}}):                                         "rooms contains a string; it must be a list of objects",
		p.raw(t, nil, map[string]any{"sub": "ann", "aud": []any{1}}):                                                 "aud is a list; it must be a string or a list of strings",
		p.raw(t, nil, map[string]any{"sub": "ann", "rooms": []any{map[string]any{"pattern": "*", "verbs": "join"}}}): "verbs in rooms is a string; it must be a list",
	} {
		if _, err := v.Verify(t.Context(), raw); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// Tokens may have claims for other services. These must not lead to a refusal.
func TestClaimsThatDecideNothingKeepNobodyOut(t *testing.T) {
	p := newKeyPair(t, token.EdDSA)
	v := verifier(t, testConfig(p))
	raw := p.raw(t, nil, map[string]any{
		"sub": "ann", "exp": noon.Add(time.Hour).Unix(), "rooms": []any{map[string]any{"pattern": "*", "verbs": []any{"join"}}},
		"admin": true, "jti": 7, "name": map[string]any{"first": "Ann"},
	})
	if got, err := v.Verify(t.Context(), raw); err != nil || got.User != "ann" || got.Name != "" || !got.May("join", "lobby") {
		t.Errorf("%+v, %v", got, err)
	}
}

// Ed25519 is another name for EdDSA, used by WebCrypto and RFC 9864.
func TestEd25519ByItsOtherName(t *testing.T) {
	p := newKeyPair(t, token.EdDSA)
	c := claims()
	raw := p.raw(t, map[string]any{"alg": "Ed25519"}, map[string]any{"sub": "ann", "exp": c.ExpiresAt.Unix()})
	set := bytes.Replace(keySet(t, map[string]keyPair{"k": p}), []byte(`"EdDSA"`), []byte(`"Ed25519"`), 1)
	for name, cfg := range map[string]Config{
		"a key file": {Issuer: Issuer{Keys: []string{"Ed25519:" + p.path}}},
		"a key set":  {Issuer: Issuer{JWKSFile: tempfile.Write(t, "key", set)}},
	} {
		v := verifier(t, cfg)
		for _, raw := range []string{raw, p.sign(t, c, "")} {
			if _, err := v.Verify(t.Context(), raw); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

// Times just inside and just outside the leeway.
func TestLeeway(t *testing.T) {
	p := newKeyPair(t, token.EdDSA)
	for name, c := range map[string]struct {
		exp, nbf time.Duration
		ok       bool
	}{
		"just inside exp":  {-DefaultLeeway + time.Second, 0, true},
		"at the end":       {-DefaultLeeway, 0, false},
		"nbf at the edge":  {time.Hour, DefaultLeeway, true},
		"nbf just outside": {time.Hour, DefaultLeeway + time.Second, false},
		"five minutes":     {-5 * time.Minute, 0, false},
	} {
		tc := claims()
		tc.ExpiresAt = jwt.NewNumericDate(noon.Add(c.exp))
		tc.NotBefore = jwt.NewNumericDate(noon.Add(c.nbf))
		got, err := verifier(t, testConfig(p)).Verify(t.Context(), p.sign(t, tc, ""))
		if (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
		if err == nil && !got.Expires.Equal(tc.ExpiresAt.Time) {
			t.Errorf("%s: expires %v", name, got.Expires)
		}
	}
}

func TestYear9999IsTakenAndNoExpiryOnlyWhenAllowed(t *testing.T) {
	p := newKeyPair(t, token.EdDSA)
	c := claims()
	c.ExpiresAt = jwt.NewNumericDate(time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC))
	if _, err := verifier(t, testConfig(p)).Verify(t.Context(), p.sign(t, c, "")); err != nil {
		t.Errorf("exp in 9999: %v", err)
	}
	c.ExpiresAt = nil
	cfg := testConfig(p)
	cfg.AllowNoExpiry = true
	got, err := verifier(t, cfg).Verify(t.Context(), p.sign(t, c, ""))
	if err != nil || !got.Expires.IsZero() {
		t.Errorf("got %+v, %v", got, err)
	}
}

// A key of one issuer must not verify tokens of another, whatever the key id is.
func TestIssuersDoNotShareKeys(t *testing.T) {
	a, b := newKeyPair(t, token.EdDSA), newKeyPair(t, token.EdDSA)
	cfg := Default()
	cfg.Issuers = []Issuer{
		{Issuer: "https://a", Audience: []string{"chat"}, Keys: []string{"EdDSA@k1:" + a.path}},
		{Issuer: "https://b", Keys: []string{"EdDSA@k1:" + b.path}},
	}
	v := verifier(t, cfg)
	sign := func(p keyPair, issuer, audience, id string) string {
		c := claims()
		c.Issuer = issuer
		if audience != "" {
			c.Audience = []string{audience}
		}
		return p.sign(t, c, id)
	}
	for name, c := range map[string]struct {
		token string
		ok    bool
	}{
		"a by a":              {sign(a, "https://a", "chat", "k1"), true},
		"b by b":              {sign(b, "https://b", "", "k1"), true},
		"a by b":              {sign(b, "https://a", "chat", "k1"), false},
		"b by a":              {sign(a, "https://b", "", "k1"), false},
		"no issuer":           {sign(a, "", "chat", "k1"), false},
		"issuer in capitals":  {sign(a, "HTTPS://A", "chat", "k1"), false},
		"other key id":        {sign(a, "https://a", "chat", "k2"), false},
		"no key id":           {sign(a, "https://a", "chat", ""), true},
		"audience missing":    {sign(a, "https://a", "", "k1"), false},
		"audience wrong":      {sign(a, "https://a", "Chat", "k1"), false},
		"unexpected audience": {sign(b, "https://b", "chat", "k1"), false},
	} {
		if _, err := v.Verify(t.Context(), c.token); (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestReplyDoesNotEndTheConnection(t *testing.T) {
	for _, c := range []struct{ from, to protocol.Code }{
		{protocol.CloseUnauthenticated, protocol.TokenInvalid},
		{protocol.CloseTokenExpired, protocol.TokenInvalid},
		{protocol.CloseOverloaded, protocol.Unavailable},
	} {
		got := Reply(&protocol.Error{Code: c.from, Message: "m", RetryAfter: 7})
		if got.Code != c.to || got.Message != "m" || got.RetryAfter != 7 {
			t.Errorf("%v was converted to %v", c.from, got)
		}
	}
}

func TestEmptyConfigAcceptsNobody(t *testing.T) {
	p := newKeyPair(t, token.EdDSA)
	if _, err := verifier(t, Default()).Verify(t.Context(), p.sign(t, claims(), "")); codeOf(err) != protocol.CloseUnauthenticated {
		t.Errorf("got %v", err)
	}
}

func BenchmarkVerify(b *testing.B) {
	for _, algorithm := range token.Algorithms() {
		b.Run(algorithm, func(b *testing.B) {
			p := newKeyPair(b, algorithm)
			v, raw := verifier(b, testConfig(p)), p.sign(b, claims(), "")
			b.ReportAllocs()
			for b.Loop() {
				if _, err := v.Verify(b.Context(), raw); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func FuzzVerify(f *testing.F) {
	p := newKeyPair(f, token.HS256)
	cfg := testConfig(p)
	v := verifier(f, cfg)
	good := p.sign(f, claims(), "k")
	f.Add(good)
	f.Add(good + ".")
	f.Add(part(map[string]any{"alg": "none"}) + "." + part(map[string]any{"sub": "x"}) + ".")
	f.Fuzz(func(t *testing.T, raw string) {
		got, err := v.Verify(t.Context(), raw)
		if err == nil && raw != good {
			t.Errorf("a forged token was accepted as %+v: %q", got, raw)
		}
		if err != nil && codeOf(err) < 4000 {
			t.Errorf("not a close code: %v", err)
		}
	})
}
