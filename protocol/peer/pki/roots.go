package pki

import (
	"crypto/x509"
	"fmt"
	"os"
)

// LoadRoots reads CA certificates (PEM) that are trusted instead of the
// system's.
func LoadRoots(path string) (*x509.CertPool, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s: contains no certificate; want PEM", path)
	}
	return pool, nil
}
