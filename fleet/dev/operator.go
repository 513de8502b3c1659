package dev

import (
	"crypto/ed25519"
	"path/filepath"
	"time"

	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

const operatorName = "dev"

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

	key, err := stack.EnsurePrivateKey(filepath.Join(dir, stack.FilterKey))
	if err != nil {
		return err
	}

	// A developer may have replaced or deleted the key, and the edges must trust the current one.
	publicKey, err := bundle.MarshalPublicKey(key.Public().(ed25519.PublicKey))
	if err != nil {
		return err
	}
	return durable.Write(filepath.Join(dir, stack.FilterPublic), 0o600, publicKey)
}

// publicKey is the file with the key that edges trust for filter rules.
func (f *federation) publicKey() string { return filepath.Join(f.operatorDir(), stack.FilterPublic) }
