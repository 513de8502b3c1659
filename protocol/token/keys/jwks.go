package keys

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"github.com/barrage-im/barrage/protocol/token"
)

const (
	// MaxID bounds a key id, in bytes. A SHA-256 thumbprint has 43.
	MaxID = 128
	// maxSkipped bounds the number of skipped keys for which a reason is reported.
	maxSkipped = 16
)

// Errors of ParseSet. Their texts contain no part of a key.
var (
	// ErrNoKeys is a valid set without a usable key. It withdraws the keys that the set had before.
	ErrNoKeys = errors.New("it has no usable key")
	// ErrWrongFormat is a document that is often mistaken for a key set.
	ErrWrongFormat = errors.New("it is not in the format of a JSON Web Key Set")
	// ErrNotASet is any other text, such as an error page.
	ErrNotASet = errors.New(`it is not a JSON Web Key Set, which looks like {"keys": [...]}`)
)

// jwk is one JSON Web Key (RFC 7517, 7518 and 8037), with the fields that are used here.
type jwk struct {
	Type      string `json:"kty"`
	ID        string `json:"kid"`
	Algorithm string `json:"alg"`
	Use       string `json:"use"`
	Curve     string `json:"crv"`
	X         string `json:"x"`
	Y         string `json:"y"`
	N         string `json:"n"`
	E         string `json:"e"`
	K         string `json:"k"`
}

// ParseSet reads a JSON Web Key Set. It skips keys for other uses and algorithms, and
// keys after the first token.MaxKeys; skipped has the reasons. Shared secrets are accepted only
// if secrets is true, for files: a secret at a URL that anyone can fetch would not be
// secret.
func ParseSet(text []byte, secrets bool) (keys []Key, skipped []string, err error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(text, &set); err != nil || set.Keys == nil {
		return nil, nil, notASet(text)
	}
	if len(set.Keys) == 0 {
		return nil, nil, fmt.Errorf("%w: its list of keys is empty", ErrNoKeys)
	}

	for n, raw := range set.Keys {
		if len(keys) == token.MaxKeys {
			skipped = append(skipped, fmt.Sprintf("the last %d keys: only the first %d are used", len(set.Keys)-n, token.MaxKeys))
			break
		}
		k, err := parseKey(raw, secrets)
		switch {
		case err == nil:
			keys = append(keys, k)
		case len(skipped) < maxSkipped:
			skipped = append(skipped, fmt.Sprintf("key %d: %v", n+1, err))
		}
	}

	if len(keys) == 0 {
		return nil, skipped, fmt.Errorf("%w: %s", ErrNoKeys, strings.Join(skipped, "; "))
	}
	return keys, skipped, nil
}

// notASet says what a text is instead of a key set, and what to do.
func notASet(text []byte) error {
	switch {
	case bytes.Contains(text, []byte("-----BEGIN")):
		return fmt.Errorf("%w: it has PEM certificates or keys; use the provider's JWK URL, or list PEM files in auth.keys", ErrWrongFormat)
	case bytes.Contains(text, []byte(`"jwks_uri"`)):
		return fmt.Errorf("%w: it is a discovery document; use the URL in its jwks_uri", ErrWrongFormat)
	case json.Valid(text) && bytes.Contains(text, []byte(`"kty"`)):
		return fmt.Errorf(`%w: it is a single key or a bare list; write {"keys": [...]}`, ErrWrongFormat)
	}
	return ErrNotASet
}

func parseKey(raw json.RawMessage, secrets bool) (Key, error) {
	var j jwk
	if err := json.Unmarshal(raw, &j); err != nil {
		return Key{}, errors.New("not a JSON Web Key")
	}
	if j.Use != "" && j.Use != "sig" {
		return Key{}, errors.New("not for signatures")
	}
	if len(j.ID) > MaxID {
		return Key{}, fmt.Errorf("its id has %d bytes; the limit is %d", len(j.ID), MaxID)
	}

	material, err := j.material()
	if err != nil {
		return Key{}, err
	}

	algorithm := token.HS256
	if _, secret := material.([]byte); !secret {
		if algorithm, err = token.AlgorithmOf(material); err != nil {
			return Key{}, err
		}
	} else if !secrets {
		return Key{}, errors.New("shared secrets (kty oct) are accepted from files only")
	}
	if j.Algorithm != "" && token.Canonical(j.Algorithm) != algorithm {
		return Key{}, fmt.Errorf("it is for the algorithm %+.64q, which is not supported; use one of %v", j.Algorithm, token.Algorithms())
	}
	return Key{j.ID, algorithm, material}, nil
}

const (
	anySize            = 0  // for decode
	p256CoordinateSize = 32 // bytes
	uncompressedPoint  = 4  // the first byte of a point with both coordinates (SEC 1)
)

// material decodes the key. Its errors contain no part of the key.
func (j *jwk) material() (any, error) {
	switch {
	case j.Type == "OKP" && j.Curve == "Ed25519":
		x, err := decode(j.X, ed25519.PublicKeySize)
		return ed25519.PublicKey(x), err
	case j.Type == "EC" && j.Curve == "P-256":
		x, errX := decode(j.X, p256CoordinateSize)
		y, errY := decode(j.Y, p256CoordinateSize)
		if err := errors.Join(errX, errY); err != nil {
			return nil, err
		}

		point := append(append([]byte{uncompressedPoint}, x...), y...)
		k, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), point)
		if err != nil {
			return nil, errors.New("its point is not on the curve")
		}
		return k, nil
	case j.Type == "RSA":
		n, errN := decode(j.N, anySize)
		e, errE := decode(j.E, anySize)
		if err := errors.Join(errN, errE); err != nil {
			return nil, err
		}

		exponent := new(big.Int).SetBytes(e)
		validExponent := exponent.IsInt64() && exponent.Int64() >= 3 && exponent.Int64() < 1<<31 && exponent.Bit(0) == 1
		if len(n) > token.MaxRSA/8 || !validExponent {
			return nil, errors.New("its modulus or exponent is out of range")
		}
		return &rsa.PublicKey{N: new(big.Int).SetBytes(n), E: int(exponent.Int64())}, nil
	case j.Type == "oct":
		k, err := decode(j.K, anySize)
		if err == nil && len(k) < token.MinSecret {
			err = fmt.Errorf("a secret needs at least %d bytes", token.MinSecret)
		}
		return k, err
	}
	return nil, errors.New("its type is not supported; use Ed25519, P-256 or RSA")
}

// decode decodes base64url without padding. If size is 0, any length except 0 is valid.
func decode(text string, size int) ([]byte, error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) == 0 || size > 0 && len(b) != size {
		return nil, errors.New("one of its numbers is missing or malformed")
	}
	return b, nil
}
