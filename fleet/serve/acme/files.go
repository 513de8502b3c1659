package acme

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/durable"
)

const (
	accountFile     = "account.key"
	certificateFile = "certificate.pem"
	backoffFile     = "backoff.json"

	placeholderHeader = "# Self-signed placeholder\n"
)

// header is the first line of File, which PEM parsers skip. It names the certificate's
// source in the same file, so that the two cannot disagree after a crash.
func (m *Manager) header() string { return "# Issued by " + m.cfg.Directory + "\n" }

func (m *Manager) loadCertificate() error {
	data, err := os.ReadFile(m.File())
	if errors.Is(err, fs.ErrNotExist) || bytes.HasPrefix(data, []byte(placeholderHeader)) {
		return m.writePlaceholder()
	}
	if err != nil {
		return err
	}

	leaf, err := parseBundle(data, m.domain)
	if err != nil {
		// Keep the old file. It may be unusable only because the configured domain has a typo, and CAs limit
		// how often they issue the same certificate again.
		old := m.File() + ".old"
		m.log.Warn("the stored public certificate is unusable; requesting a new one", "error", err, "moved_to", old)
		if err := os.Rename(m.File(), old); err != nil {
			return err
		}
		return m.writePlaceholder()
	}

	// For a certificate from another CA, renewAt stays zero, so it is replaced at once.
	if bytes.HasPrefix(data, []byte(m.header())) {
		m.renewAt = renewalTime(leaf)
	}
	if time.Now().After(leaf.NotAfter) {
		m.setProblem(fmt.Errorf("the certificate for %s has expired; wait a minute for the CA to renew it", m.domain))
	}
	return nil
}

func (m *Manager) writePlaceholder() error {
	m.setProblem(fmt.Errorf("%s has no certificate yet; wait a minute for the CA to issue it", m.domain))

	key, keyPEM, err := newKey()
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Barrage placeholder"},
		DNSNames:  []string{m.domain},
		NotBefore: time.Now().Add(-time.Hour),
		NotAfter:  time.Now().AddDate(0, 0, 1), // so short that the alert on expiry fires
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	return writeFile(m.File(), encodeBundle(placeholderHeader, [][]byte{der}, keyPEM))
}

func renewalTime(leaf *x509.Certificate) time.Time {
	lifetime := leaf.NotAfter.Sub(leaf.NotBefore)
	return leaf.NotAfter.Add(-lifetime / 3)
}

func encodeBundle(header string, chain [][]byte, keyPEM []byte) []byte {
	data := []byte(header)
	for _, der := range chain {
		data = append(data, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return append(data, keyPEM...)
}

func parseBundle(data []byte, domain string) (*x509.Certificate, error) {
	pair, err := tls.X509KeyPair(data, data)
	if err != nil {
		return nil, err
	}
	return pair.Leaf, pair.Leaf.VerifyHostname(domain)
}

func newKey() (*ecdsa.PrivateKey, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalECPrivateKey(key)
	return key, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), err
}

// loadAccountKey creates the key if it is missing.
func loadAccountKey(path string) (*ecdsa.PrivateKey, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		key, keyPEM, err := newKey()
		if err != nil {
			return nil, err
		}
		return key, writeFile(path, keyPEM)
	}
	if err != nil {
		return nil, err
	}

	if block, _ := pem.Decode(data); block != nil {
		if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
			return key, nil
		}
	}
	return nil, fmt.Errorf("%s is damaged; delete it to register a new account", path)
}

// writeFile replaces a private file atomically.
func writeFile(path string, data []byte) error { return durable.Write(path, 0o600, data) }
