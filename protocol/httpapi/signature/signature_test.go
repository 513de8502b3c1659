package signature_test

import (
	"crypto/ed25519"
	"net/http"
	"strings"
	"testing"
	"time"

	official "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/barrage-im/barrage/protocol/httpapi/signature"
)

func signingKey(letter string) signature.SigningKey {
	return signature.SigningKey{Secret: []byte(strings.Repeat(letter, 32)), Private: ed25519.NewKeyFromSeed([]byte(strings.Repeat(letter, 32)))}
}

func key(t *testing.T, text string) signature.Key {
	t.Helper()
	k, err := signature.ParseKey(text)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// The official library must accept requests that are signed with the current key and the
// previous one.
func TestSignaturePassesOfficialLibrary(t *testing.T) {
	header, body := http.Header{}, []byte(`{"a":"ü"}`)
	signature.Sign(header, "msg_1", time.Now(), body, signingKey("b"), signingKey("a"))
	for _, letter := range []string{"a", "b", "c"} {
		w, err := official.NewWebhook(signingKey(letter).SecretText())
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Verify(body, header); (err == nil) != (letter != "c") {
			t.Errorf("with key %s: %v", letter, err)
		}
	}
}

func TestVerify(t *testing.T) {
	now, body := time.Unix(1_800_000_000, 0), []byte("{}")
	for _, text := range []string{signingKey("a").SecretText(), signingKey("a").PublicText()} {
		k := key(t, text)
		for want, change := range map[string]func(http.Header) ([]byte, time.Time){
			"":                  func(http.Header) ([]byte, time.Time) { return body, now.Add(time.Minute) },
			"body is unchanged": func(http.Header) ([]byte, time.Time) { return []byte("{ }"), now },
			"by 6m0s":           func(http.Header) ([]byte, time.Time) { return body, now.Add(6 * time.Minute) },
			"by -6m0s":          func(http.Header) ([]byte, time.Time) { return body, now.Add(-6 * time.Minute) },
			"is not a number":   func(h http.Header) ([]byte, time.Time) { h.Set("webhook-timestamp", "x"); return body, now },
			"has no signature":  func(h http.Header) ([]byte, time.Time) { h.Del("webhook-signature"); return body, now },
			"no signature is of this key": func(h http.Header) ([]byte, time.Time) {
				h.Set("webhook-signature", "v1 v1, v1,! v1a, v1a,AAAA v2,x")
				return body, now
			},
		} {
			header := http.Header{}
			signature.Sign(header, "msg_1", now, body, signingKey("a"))
			got, at := change(header)
			if err := k.Verify(header, got, at); want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
				t.Errorf("%.6s: %v, want %q", text, err, want)
			}
		}
		header := http.Header{}
		signature.Sign(header, "msg_1", now, body, signingKey("b"))
		if k.Verify(header, body, now) == nil {
			t.Errorf("%.6s: another key's signature was accepted", text)
		}
	}
}

func TestBadKeys(t *testing.T) {
	for text, want := range map[string]string{
		"":                   "begins with whpk_",
		"secret":             "begins with whpk_",
		"whsec_!":            "not base64",
		"whsec_AAAA":         "has 3 bytes",
		"whpk_AAAAAAAAAAAAA": "not base64",
	} {
		if _, err := signature.ParseKey(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// Senders that have no key pair sign with the secret alone.
func TestSecretAloneSigns(t *testing.T) {
	secret, err := signature.ParseSecret(signingKey("a").SecretText() + "\n")
	if err != nil {
		t.Fatal(err)
	}
	header, now, body := http.Header{}, time.Unix(1_800_000_000, 0), []byte("{}")
	signature.Sign(header, "msg_1", now, body, signature.SigningKey{Secret: secret})
	if err := key(t, signingKey("a").SecretText()).Verify(header, body, now); err != nil {
		t.Error(err)
	}
	if list := header.Get(signature.HeaderSignature); strings.Contains(list, " ") {
		t.Errorf("one secret gave several signatures: %s", list)
	}
	if _, err := signature.ParseSecret(signingKey("a").PublicText()); err == nil || !strings.Contains(err.Error(), "cannot sign") {
		t.Errorf("a public key to sign with: %v", err)
	}
}
