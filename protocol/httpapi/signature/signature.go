// Package signature signs and verifies requests to an application's back end, such as
// webhooks, as Standard Webhooks 1.0 describes it (https://www.standardwebhooks.com). It
// knows neither HTTP servers nor Barrage's events.
package signature

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// The headers of every request.
const (
	HeaderID        = "Webhook-Id"
	HeaderTime      = "Webhook-Timestamp"
	HeaderSignature = "Webhook-Signature"
)

const (
	secretPrefix = "whsec_" // of a shared secret
	publicPrefix = "whpk_"  // of a public key

	// Each signature in the header begins with a prefix that names its algorithm.
	hmacPrefix    = "v1,"
	ed25519Prefix = "v1a,"
	// ed25519Named signatures also contain the webhook's name. They are newer than
	// version 1.0, and the only Ed25519 signatures that the official libraries verify.
	ed25519Named = "v2a,"
	// Tolerance is how far a request's timestamp may be in the past or the future. A
	// recorded request can be replayed for that long.
	Tolerance = 5 * time.Minute
)

// SigningKey is one key of a webhook, for all kinds of signatures.
type SigningKey struct {
	Webhook string             // its name, without a full stop
	Secret  []byte             // 24 to 64 bytes
	Private ed25519.PrivateKey // nil: only the secret signs
}

// SecretText returns the shared secret in the form for a receiver's configuration.
func (key SigningKey) SecretText() string {
	return secretPrefix + base64.StdEncoding.EncodeToString(key.Secret)
}

// PublicText returns the public key in the form for a receiver's configuration.
func (key SigningKey) PublicText() string {
	return publicPrefix + base64.StdEncoding.EncodeToString(key.Private.Public().(ed25519.PublicKey))
}

// Sign sets the headers of a request. id must not contain a full stop, because full stops
// separate the parts of the signed text. Every key adds three signatures, or one if it
// has only a secret.
func Sign(header http.Header, id string, at time.Time, body []byte, keys ...SigningKey) {
	seconds := strconv.FormatInt(at.Unix(), 10)
	text := signedText(id, seconds, body)

	var signatures []string
	for _, key := range keys {
		if key.Private != nil {
			named := sha256.Sum256(append([]byte(key.Webhook+"."), text...))
			signatures = append(signatures,
				ed25519Prefix+base64.StdEncoding.EncodeToString(ed25519.Sign(key.Private, text)),
				ed25519Named+base64.StdEncoding.EncodeToString(ed25519.Sign(key.Private, named[:])))
		}
		signatures = append(signatures, hmacPrefix+base64.StdEncoding.EncodeToString(hmacSum(key.Secret, text)))
	}

	header.Set(HeaderID, id)
	header.Set(HeaderTime, seconds)
	header.Set(HeaderSignature, strings.Join(signatures, " "))
}

func signedText(id, seconds string, body []byte) []byte {
	return append([]byte(id+"."+seconds+"."), body...)
}

func hmacSum(secret, text []byte) []byte {
	h := hmac.New(sha256.New, secret)
	h.Write(text)
	return h.Sum(nil)
}

// A Key verifies one kind of signature.
type Key struct {
	secret []byte
	public ed25519.PublicKey
}

// ParseKey reads a shared secret (whsec_…) or a public key (whpk_…).
func ParseKey(text string) (Key, error) {
	text = strings.TrimSpace(text)
	for _, prefix := range []string{secretPrefix, publicPrefix} {
		encoded, ok := strings.CutPrefix(text, prefix)
		if !ok {
			continue
		}

		raw, err := base64.StdEncoding.DecodeString(encoded)
		switch {
		case err != nil:
			return Key{}, fmt.Errorf("the text after %s is not base64; copy the whole key", prefix)
		case prefix == secretPrefix && len(raw) >= 24 && len(raw) <= 64:
			return Key{secret: raw}, nil
		case prefix == publicPrefix && len(raw) == ed25519.PublicKeySize:
			return Key{public: raw}, nil
		}
		return Key{}, fmt.Errorf("the key %s… has %d bytes; copy the whole key", prefix, len(raw))
	}
	return Key{}, errors.New("a key begins with whpk_ (public key) or whsec_ (shared secret)")
}

// ParseSecret reads a shared secret (whsec_…) to sign with.
func ParseSecret(text string) ([]byte, error) {
	k, err := ParseKey(text)
	if err == nil && k.public != nil {
		err = errors.New("a public key (whpk_…) cannot sign; use the shared secret (whsec_…)")
	}
	return k.secret, err
}

// Verify checks a request with its raw body.
func (k Key) Verify(header http.Header, body []byte, now time.Time) error {
	id := header.Get(HeaderID)
	seconds := header.Get(HeaderTime)
	signatures := header.Get(HeaderSignature)
	if id == "" || seconds == "" || signatures == "" {
		return errors.New("the request has no signature: webhook-id, webhook-timestamp and webhook-signature are needed")
	}

	n, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return errors.New("webhook-timestamp is not a number of seconds")
	}
	if skew := now.Sub(time.Unix(n, 0)).Round(time.Second); skew.Abs() > Tolerance {
		return fmt.Errorf("webhook-timestamp differs from the time here by %s; check the clocks", skew)
	}

	text := signedText(id, seconds, body)
	for s := range strings.SplitSeq(signatures, " ") {
		if k.verifies(s, text) {
			return nil
		}
	}
	return errors.New("no signature is of this key; check that it is the webhook's key, and that the body is unchanged")
}

func (k Key) verifies(signature string, text []byte) bool {
	prefix := hmacPrefix
	if k.public != nil {
		prefix = ed25519Prefix
	}
	encoded, ok := strings.CutPrefix(signature, prefix)
	if !ok {
		return false
	}
	raw, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return false
	}

	if k.public != nil {
		return ed25519.Verify(k.public, text, raw)
	}
	return subtle.ConstantTimeCompare(hmacSum(k.secret, text), raw) == 1
}
