package pki

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
)

// SigningKey returns this process's private key and its chain of certificates (DER), for a
// signature that other processes check with KeyOf.
func (c *Credentials) SigningKey() (crypto.PrivateKey, [][]byte) {
	m := c.get()
	return m.cert.PrivateKey, m.cert.Certificate
}

// KeyOf returns the public key of a chain of certificates (DER), if the chain is valid now and
// belongs to a process of this cluster with this role.
func (c *Credentials) KeyOf(chain [][]byte, expect Role) (crypto.PublicKey, error) {
	parsed, err := x509.ParseCertificates(slices.Concat(chain...))
	if err != nil {
		return nil, err
	}
	id, err := c.verifyPeer(tls.ConnectionState{PeerCertificates: parsed}, x509.ExtKeyUsageClientAuth)
	if err != nil {
		return nil, err
	}
	if id.Role != expect {
		return nil, fmt.Errorf("%w: %s where a %s was expected", ErrIdentity, id, expect)
	}
	return parsed[0].PublicKey, nil
}
