package webhook

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"

	"github.com/barrage-im/barrage/protocol/httpapi/signature"
)

const (
	minSecretBytes = 32      // bytes of the secret file
	maxSecretBytes = 4 << 10 // limits what is read if the path is wrong
	minVariety     = 8       // distinct byte values; a random secret has more
)

// MakeSecret says how to make the secret file.
const MakeSecret = "openssl rand -hex -out webhooks.secret 32"

// keys derives the keys of all webhooks from one secret, so that the cluster's state
// needs no secrets, and all federation processes sign alike.
type keys struct{ root []byte }

func readKeys(path string) (*keys, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("%w; make the file with: %s", err, MakeSecret)
	}
	if !info.Mode().IsRegular() || info.Size() > maxSecretBytes {
		return nil, fmt.Errorf("%s is not a file of %d to %d bytes; make one with: %s", path, minSecretBytes, maxSecretBytes, MakeSecret)
	}
	root, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	variety := map[byte]bool{}
	for _, b := range root {
		variety[b] = true
	}
	if len(root) < minSecretBytes || len(variety) < minVariety {
		return nil, fmt.Errorf("%s does not have %d random bytes; make it with: %s", path, minSecretBytes, MakeSecret)
	}
	// Editors and shells add or remove the last newline, and the keys must not depend
	// on it.
	return &keys{root: bytes.TrimRight(root, "\r\n")}, nil
}

// pair derives the HMAC secret and the Ed25519 key of a webhook. Raising number rotates both.
func (k *keys) pair(name string, number uint32) signature.SigningKey {
	derive := func(purpose string) []byte {
		out, err := hkdf.Key(sha256.New, k.root, nil, fmt.Sprintf("barrage webhook %s %d %s", purpose, number, name), ed25519.SeedSize)
		if err != nil {
			panic(errors.Join(errors.New("webhook: HKDF refuses a constant length"), err))
		}
		return out
	}
	return signature.SigningKey{Webhook: name, Secret: derive("hmac"), Private: ed25519.NewKeyFromSeed(derive("ed25519"))}
}

// pairs returns the keys that sign now: the current one and the one before. So a receiver
// can switch to the new key at any time.
func (k *keys) pairs(name string, number uint32) []signature.SigningKey {
	list := []signature.SigningKey{k.pair(name, number)}
	if number > firstKey {
		list = append(list, k.pair(name, number-1))
	}
	return list
}

// Check reads the secret that New reads.
func (c Config) Check() error {
	if c.Secret == "" {
		return nil
	}
	if _, err := readKeys(c.Secret); err != nil {
		return fmt.Errorf("secret: %w", err)
	}
	return nil
}
