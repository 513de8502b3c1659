package dev

import (
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// The operator's directory has the files that commands need: the certificate for
// --tls, the key pair that signs filter rules, and the link to the console for "barrage
// webhook".
const (
	operatorName = "dev"
	filePrivate  = "filter.key"
	filePublic   = "filter.pub"
	fileConsole  = "console.url"
)

func (f *federation) operatorDir() string { return filepath.Join(f.cfg.Data, folderOperator) }

// makeOperator writes the operator's directory. Every start renews the certificate.
// The key stays the same, because rules that it has signed are in force.
func makeOperator(ca *pki.CA, dir string, life time.Duration) error {
	certificate, err := ca.Issue(pki.Operator, operatorName, nil, life)
	if err != nil {
		return err
	}
	if err := certificate.Write(dir); err != nil {
		return err
	}
	key, err := signingKey(filepath.Join(dir, filePrivate))
	if err != nil {
		return err
	}
	public, err := bundle.MarshalPublicKey(key.Public().(ed25519.PublicKey))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, filePublic), public, 0o600)
}

// publicKey is the file with the key that edges trust for filter rules.
func (f *federation) publicKey() string { return filepath.Join(f.operatorDir(), filePublic) }

// signingKey loads the key that signs filter rules, or creates it.
func signingKey(path string) (ed25519.PrivateKey, error) {
	text, err := readOrCreate(path, func() ([]byte, error) {
		_, key, err := ed25519.GenerateKey(nil)
		if err != nil {
			return nil, err
		}
		return bundle.MarshalPrivateKey(key)
	})
	if err != nil {
		return nil, err
	}
	key, err := bundle.ParsePrivateKey(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return key, nil
}
