package auth

import (
	"os"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/token"
)

// A token of a request is verified once. It becomes invalid when it expires or its key is removed.
func TestTokensOfRequestsAreRemembered(t *testing.T) {
	key, now := newKeyPair(t, token.EdDSA), noon
	cfg := testConfig(key)
	v := verifierAt(t, cfg, func() time.Time { return now })
	c := claims()
	c.Rooms = []token.Grant{{Pattern: "*", Verbs: []string{token.Speak}}}
	raw := key.sign(t, c, "")
	first, err := v.VerifyRequest(t.Context(), raw)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := v.VerifyRequest(t.Context(), raw); again != first {
		t.Errorf("the token was verified again: %v", err)
	}
	if _, err := v.Verify(t.Context(), raw); codeOf(err) != protocol.CloseUnauthenticated {
		t.Errorf("a client connects with a token for servers: %v", err)
	}
	now = noon.Add(time.Hour + cfg.Leeway)
	if _, err := v.VerifyRequest(t.Context(), raw); codeOf(err) != protocol.CloseTokenExpired {
		t.Errorf("after its end: %v", err)
	}
	now = noon
	c.ExpiresAt = jwt.NewNumericDate(noon.Add(2 * time.Hour))
	raw = key.sign(t, c, "")
	if _, err := v.VerifyRequest(t.Context(), raw); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(key.path, newKeyPair(t, token.EdDSA).public, 0o600); err != nil {
		t.Fatal(err)
	}
	v.Reload()
	if _, err := v.VerifyRequest(t.Context(), raw); codeOf(err) != protocol.CloseTokenExpired {
		t.Errorf("after its key was replaced: %v", err)
	}
}

func BenchmarkVerifyRequest(b *testing.B) {
	key := newKeyPair(b, token.EdDSA)
	v := verifier(b, testConfig(key))
	raw := key.sign(b, claims(), "")
	b.ReportAllocs()
	for b.Loop() {
		if _, err := v.VerifyRequest(b.Context(), raw); err != nil {
			b.Fatal(err)
		}
	}
}
