package transport

import (
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"

	"github.com/quic-go/quic-go"
)

// resetKey returns the key with which a listener can prove that a QUIC connection no
// longer exists (RFC 9000, section 10.3). It is derived from the private key of the
// certificate. That key is secret, and it is shared by all listeners that a client may
// reach at one address: a restarted process, or the edges behind a load balancer. If the
// private key cannot be read, for example in a hardware module, there is no reset key,
// and clients detect the loss by a timeout.
func resetKey(config *tls.Config) *quic.StatelessResetKey {
	var certificate *tls.Certificate
	if len(config.Certificates) > 0 {
		certificate = &config.Certificates[0]
	} else if config.GetCertificate != nil {
		certificate, _ = config.GetCertificate(&tls.ClientHelloInfo{}) // without one there is no key
	}
	if certificate == nil {
		return nil
	}

	secret, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	if err != nil {
		return nil
	}
	key, err := hkdf.Key(sha256.New, secret, nil, "barrage QUIC stateless reset", len(quic.StatelessResetKey{}))
	if err != nil {
		return nil
	}
	return (*quic.StatelessResetKey)(key)
}
