package auth

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

func TestRotationWorksInBothDirections(t *testing.T) {
	for name, ids := range map[string][2]string{"new id": {"a", "b"}, "same id": {"a", "a"}, "no id": {"", ""}} {
		old, next := newKeyPair(t, token.EdDSA), newKeyPair(t, token.EdDSA)
		p, c := newProvider(t, serve(keySet(t, map[string]keyPair{ids[0]: old}))), &clock{at: noon}
		v := remoteVerifier(t, c.now, p.URL)
		if _, err := v.VerifyRequest(t.Context(), old.by(t, 0, ids[0])); err != nil {
			t.Fatal(err)
		}
		p.set(serve(keySet(t, map[string]keyPair{ids[1]: next})))
		c.advance(keys.MinFetchGap)
		if _, err := v.VerifyRequest(t.Context(), next.by(t, 0, ids[1])); err != nil {
			t.Errorf("%s: the new key: %v", name, err)
		}
		if _, err := v.VerifyRequest(t.Context(), old.by(t, 0, ids[0])); codeOf(err) != protocol.CloseUnauthenticated {
			t.Errorf("%s: the withdrawn key: %v", name, err)
		}
		if n := p.fetches(); n != 2 {
			t.Errorf("%s: %d fetches, want 2", name, n)
		}
	}
}

func TestOnlyAKeySetWithdrawsKeys(t *testing.T) {
	for response, withdrawn := range map[string]bool{
		`{"keys":[]}`:                           true,
		`{"keys":[{"kty":"EC","crv":"P-521"}]}`: true,
		`{"error":"maintenance"}`:               false,
		`<html>`:                                false,
	} {
		k := newKeyPair(t, token.EdDSA)
		set := keySet(t, map[string]keyPair{"k": k})
		p, path := newProvider(t, serve(set)), tempfile.Write(t, "key", set)
		v := verifier(t, Config{Issuers: []Issuer{{Issuer: "https://issuer-0", JWKSURL: p.URL}, {Issuer: "https://issuer-1", JWKSFile: path}}})
		if _, err := v.Verify(t.Context(), k.by(t, 0, "k")); err != nil {
			t.Fatal(err)
		}
		p.set(serve([]byte(response)))
		if err := os.WriteFile(path, []byte(response), 0o600); err != nil {
			t.Fatal(err)
		}
		v.Reload()
		_, _ = v.Verify(t.Context(), k.by(t, 0, "other")) // waits for the fetch
		for issuer, source := range []string{"URL", "file"} {
			if _, err := v.Verify(t.Context(), k.by(t, issuer, "k")); (err != nil) != withdrawn {
				t.Errorf("%s in the %s: got %v, want withdrawn = %t", response, source, err, withdrawn)
			}
		}
	}
}

func TestAllKeysOfAnIssuerAreTried(t *testing.T) {
	first, second, fetched := newKeyPair(t, token.EdDSA), newKeyPair(t, token.EdDSA), newKeyPair(t, token.EdDSA)
	v := verifier(t, Config{Issuer: Issuer{
		Keys:    []string{"EdDSA:" + tempfile.Write(t, "key", slices.Concat(first.public, second.public))},
		JWKSURL: newProvider(t, serve(keySet(t, map[string]keyPair{"k": fetched}))).URL,
	}})
	for name, k := range map[string]keyPair{"first in the file": first, "second in the file": second, "at the URL": fetched} {
		if _, err := v.Verify(t.Context(), k.sign(t, claims(), "k")); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestUnusableKeySetIsExplained(t *testing.T) {
	for _, c := range []struct {
		response, want string
		code           protocol.Code
	}{
		{`{"k":"-----BEGIN CERTIFICATE-----\n"}`, "PEM certificates", protocol.CloseUnauthenticated},
		{`{"issuer":"a","jwks_uri":"b"}`, "use the URL in its jwks_uri", protocol.CloseUnauthenticated},
		{`{"kty":"OKP"}`, "single key", protocol.CloseUnauthenticated},
		{`{"keys":[]}`, "is empty", protocol.CloseUnauthenticated},
		{`{"keys":[{"kty":"EC","crv":"P-521"}]}`, "use Ed25519, P-256 or RSA", protocol.CloseUnauthenticated},
		{`<html>`, "not a JSON Web Key Set", protocol.CloseOverloaded}, // may be an error page
	} {
		v := remoteVerifier(t, func() time.Time { return noon }, newProvider(t, serve([]byte(c.response))).URL)
		for range 2 { // during and after the first fetch
			_, err := v.Verify(t.Context(), newKeyPair(t, token.EdDSA).by(t, 0, "k"))
			if codeOf(err) != c.code || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "jwks_url") {
				t.Errorf("%s: got %v, want %v with %q", c.response, err, c.code, c.want)
			}
		}
		if _, err := New(Config{Issuer: Issuer{JWKSFile: tempfile.Write(t, "key", []byte(c.response))}}, discard); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s in a file: got %v, want %q", c.response, err, c.want)
		}
	}
}

func TestClaimsKnowWhenTheirKeyIsRemoved(t *testing.T) {
	old, kept, stranger := newKeyPair(t, token.EdDSA), newKeyPair(t, token.EdDSA), newKeyPair(t, token.EdDSA)
	path := tempfile.Write(t, "key", slices.Concat(old.public, kept.public))
	v := verifier(t, Config{Issuer: Issuer{Keys: []string{"EdDSA:" + path}}})
	var verified []*Claims
	for _, k := range []keyPair{old, kept} {
		c, err := v.Verify(t.Context(), k.sign(t, claims(), ""))
		if err != nil {
			t.Fatal(err)
		}
		verified = append(verified, c)
	}

	if err := os.WriteFile(path, kept.public, 0o600); err != nil {
		t.Fatal(err)
	}
	v.Reload()

	if !verified[0].KeyRemoved() || verified[1].KeyRemoved() {
		t.Errorf("got removed %t for the old key and %t for the other, want true and false", verified[0].KeyRemoved(), verified[1].KeyRemoved())
	}
	if _, err := v.Verify(t.Context(), old.sign(t, claims(), "")); codeOf(err) != protocol.CloseTokenExpired {
		t.Errorf("the removed key: got %v, want a request for a new token", err)
	}
	if _, err := v.Verify(t.Context(), stranger.sign(t, claims(), "")); codeOf(err) != protocol.CloseUnauthenticated {
		t.Errorf("an unknown key: got %v, want unauthenticated", err)
	}
}
