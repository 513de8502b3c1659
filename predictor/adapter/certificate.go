package adapter

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// selfSignedLifetime is how long a generated certificate is valid. It is longer than any
// process runs.
const selfSignedLifetime = 10 * 365 * 24 * time.Hour

// certificate returns the TLS configuration of the server. Clients may present a
// certificate. It is verified at each request and not in the handshake, because the
// CAs that the cluster trusts can change.
func certificate(cfg Config, log *slog.Logger) (*tls.Config, error) {
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12, ClientAuth: tls.RequestClientCert}
	if cfg.Cert == "" {
		own, err := selfSigned(time.Now())
		if err != nil {
			return nil, fmt.Errorf("make a certificate: %w", err)
		}
		tlsConfig.Certificates = []tls.Certificate{own}
		return tlsConfig, nil
	}

	cert, err := pki.OpenServing(cfg.Cert, cfg.Key, log)
	if err != nil {
		return nil, fmt.Errorf("cert and key: %w", err)
	}
	tlsConfig.GetCertificate = cert.Newest // the API server opens few connections
	return tlsConfig, nil
}

// selfSigned creates a certificate that clients cannot verify.
func selfSigned(now time.Time) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}

	template := &x509.Certificate{
		SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: "barrage predictor"},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(selfSignedLifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}
