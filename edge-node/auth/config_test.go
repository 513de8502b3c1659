package auth

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	opsconfig "github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
)

// Keys with which tokens could be forged are refused at the start.
func TestKeysThatAreRefused(t *testing.T) {
	ed, rs := newKeyPair(t, token.EdDSA), newKeyPair(t, token.RS256)
	private, _, err := token.NewKey(token.EdDSA)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ key, want string }{
		"public key as secret":  {"HS256:" + rs.path, "must not be a PEM key"},
		"short secret":          {"HS256:" + tempfile.Write(t, "key", []byte("password")), "at least 32 bytes"},
		"wrong algorithm":       {"RS256:" + ed.path, "the key is for EdDSA, not RS256"},
		"private key":           {"EdDSA:" + tempfile.Write(t, "key", private), "PRIVATE KEY"},
		"unknown algorithm":     {"none:" + ed.path, "ALGORITHM:path"},
		"algorithm in capitals": {"EDDSA:" + ed.path, "ALGORITHM:path"},
		"no algorithm":          {ed.path, "ALGORITHM:path"},
		"no file":               {"EdDSA:" + filepath.Join(t.TempDir(), "nothing"), "no such file"},
		"not PEM":               {"EdDSA:" + tempfile.Write(t, "key", []byte("hello")), "no PEM block"},
		"too large":             {"EdDSA:" + tempfile.Write(t, "key", make([]byte, token.MaxKeySet+1)), "the limit is"},
	} {
		cfg := Default()
		cfg.Keys = []string{c.key}
		_, err := New(cfg, discard)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestConfigurationsThatAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Config)
		want   string
	}{
		"large leeway": {func(c *Config) { c.Leeway = time.Hour }, "leeway"},
		"issuer alone": {func(c *Config) { c.Issuer.Issuer = "x" }, "without keys"},
		"issuer twice": {func(c *Config) {
			c.Issuers = []Issuer{{Issuer: "x", Keys: []string{"HS256:a"}}, {Issuer: "x", Keys: []string{"HS256:a"}}}
		}, "twice"},
		"no keys in a list": {func(c *Config) { c.Issuers = []Issuer{{Issuer: "x"}} }, "no keys"},
		"plain http":        {func(c *Config) { c.JWKSURL = "http://id.example.com/" }, "https"},
		"age below refresh": {func(c *Config) { c.JWKSURL = "https://x/"; c.JWKSMaxAge = time.Second }, "shorter"},
	} {
		cfg := Default()
		c.change(&cfg)
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestConfigurationIsLoadedByFlagsAndFile(t *testing.T) {
	p := newKeyPair(t, token.EdDSA)
	cfg := struct {
		Auth Config `yaml:"auth"`
	}{Default()}
	path := filepath.Join(t.TempDir(), "c.yaml")
	if err := os.WriteFile(path, []byte("auth:\n  audience: [chat]\n  issuers:\n  - issuer: https://b\n    keys: ['EdDSA:"+p.path+"']\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := opsconfig.Load(&cfg, []string{"--config", path, "--auth-keys", "EdDSA:" + p.path, "--auth-leeway=10s"}, nil); err != nil {
		t.Fatal(err)
	}
	v := verifier(t, cfg.Auth)
	if len(v.issuers) != 2 || v.Leeway() != 10*time.Second || len(cfg.Auth.Keys) != 1 {
		t.Errorf("got %+v", v.issuers)
	}
}

func TestKeySetFile(t *testing.T) {
	h, e := newKeyPair(t, token.HS256), newKeyPair(t, token.EdDSA)
	cfg := Default()
	cfg.JWKSFile = tempfile.Write(t, "key", keySet(t, map[string]keyPair{"h": h, "e": e}))
	v := verifier(t, cfg)
	for id, p := range map[string]keyPair{"h": h, "e": e} {
		if _, err := v.Verify(t.Context(), p.sign(t, claims(), id)); err != nil {
			t.Errorf("%s: %v", id, err)
		}
	}
	if _, err := v.Verify(t.Context(), h.sign(t, claims(), "e")); err == nil {
		t.Error("a token was verified with a key that has another id")
	}
}

func TestKeysAreReadAgain(t *testing.T) {
	old, renewed := newKeyPair(t, token.EdDSA), newKeyPair(t, token.EdDSA)
	provider := newProvider(t, serve(keySet(t, map[string]keyPair{"k1": old})))
	cfg := testConfig(old)
	cfg.Issuers = []Issuer{{Issuer: "remote", JWKSURL: provider.URL}}
	v := verifier(t, cfg)
	remote := func(p keyPair, id string) error {
		c := claims()
		c.Issuer = "remote"
		_, err := v.Verify(t.Context(), p.sign(t, c, id))
		return err
	}
	if err := remote(old, "k1"); err != nil {
		t.Fatal(err)
	}
	taken := func(p keyPair) bool {
		_, err := v.Verify(t.Context(), p.sign(t, claims(), ""))
		return err == nil
	}
	if !taken(old) || taken(renewed) {
		t.Fatal("the first keys are not those in the file")
	}
	replace := func(content []byte) {
		if err := os.WriteFile(old.path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		v.Reload()
	}
	replace([]byte("half a file"))
	if !taken(old) {
		t.Error("after a reload with a broken file, the old key is not in use")
	}
	provider.set(serve(keySet(t, map[string]keyPair{"k2": renewed})))
	replace(renewed.public)
	if taken(old) || !taken(renewed) {
		t.Error("after a reload, the new key is not in use")
	}
	if err := remote(renewed, "k2"); err != nil { // Verify waits for the fetch that Reload has started
		t.Errorf("the key set was not fetched again: %v", err)
	}
}

func TestReloadDuringFetchFetchesAgain(t *testing.T) {
	old, renewed := newKeyPair(t, token.EdDSA), newKeyPair(t, token.EdDSA)
	oldSet, requested, reloaded := serve(keySet(t, map[string]keyPair{"k1": old})), make(chan struct{}), make(chan struct{})
	provider := newProvider(t, func(w http.ResponseWriter, r *http.Request) {
		close(requested)
		<-reloaded
		oldSet(w, r)
	})
	cfg := testConfig(old)
	cfg.Issuers = []Issuer{{Issuer: "remote", JWKSURL: provider.URL}}
	v := verifier(t, cfg)
	<-requested
	provider.set(serve(keySet(t, map[string]keyPair{"k2": renewed})))
	v.Reload()
	close(reloaded)

	c := claims()
	c.Issuer = "remote"
	if _, err := v.Verify(t.Context(), renewed.sign(t, c, "k2")); err != nil {
		t.Errorf("the answer from before the reload was taken for the newest: %v", err)
	}
}
