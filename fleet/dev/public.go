package dev

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"path/filepath"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// publicLife is how long the certificate of QUIC is valid. Browsers only accept a
// certificate by its fingerprint if it is valid for at most 14 days in total.
const publicLife = 10 * 24 * time.Hour

func (f *federation) publicDir() string { return filepath.Join(f.cfg.Data, "public") }

// createQUICCertificate creates the certificate of QUIC and WebTransport, and returns its
// fingerprint. With the fingerprint, browsers accept it although they do not know the
// CA.
func (f *federation) createQUICCertificate() (fingerprint string, err error) {
	certificate, err := f.ca.Issue(pki.Public, "dev", []string{"127.0.0.1", "localhost"}, publicLife)
	if err != nil {
		return "", err
	}
	block, _ := pem.Decode(certificate.Cert)
	if block == nil {
		return "", errors.New("no certificate was made")
	}
	sum := sha256.Sum256(block.Bytes)
	return hex.EncodeToString(sum[:]), certificate.Write(f.publicDir())
}
