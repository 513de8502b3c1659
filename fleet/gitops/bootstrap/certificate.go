package bootstrap

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// certificateLife is the default of barrage cert issue.
const certificateLife = 365 * 24 * time.Hour

// certificate returns the certificate that clients see: the user's, or one for tests.
func (s *secretPlanner) certificate(entries) (entries, error) {
	var hosts []string
	for _, endpoint := range s.cluster.region.Endpoints {
		u, _ := url.Parse(endpoint) // spec.Parse has checked it
		hosts = append(hosts, u.Hostname())
	}
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))

	// A certificate in the folder may itself be one for tests. If it does not fit, a new one is issued.
	own := s.keys.files[publicCert]
	if own != nil {
		isForTests := isIssuedBy(own, s.keys.files[caCert])
		err := checkCertificate(own, s.keys.files[publicKey], hosts)
		if err != nil && !isForTests {
			return nil, fmt.Errorf("%s: %w", s.keys.path(publicCert), err)
		}
		if isForTests {
			s.noteTestCertificate()
		}
		if err == nil {
			return entries{corev1.TLSCertKey: own, corev1.TLSPrivateKeyKey: s.keys.files[publicKey]}, nil
		}
	}

	ca, err := s.keys.authority(s.fleet.Name)
	if err != nil {
		return nil, err
	}
	issued, err := ca.Issue(pki.Public, "test-certificate", append(hosts, "edge."+s.fleet.Namespace+".svc"), certificateLife)
	if err != nil {
		return nil, err
	}

	// Only a fleet that was set up for test certificates trusts them.
	if !isIssuedBy(issued.Cert, s.keys.files[publicCA]) {
		return nil, fmt.Errorf("put your certificate into %s and its key into %s, or set secrets.public_issuer", s.keys.path(publicCert), s.keys.path(publicKey))
	}
	s.noteTestCertificate()
	return entries{corev1.TLSCertKey: issued.Cert, corev1.TLSPrivateKeyKey: issued.Key}, nil
}

func checkCertificate(certificate, key []byte, hosts []string) error {
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return fmt.Errorf("%w; it needs its key in tls.key", err)
	}
	if time.Now().After(pair.Leaf.NotAfter) {
		return errors.New("it has expired; renew it")
	}

	for _, host := range hosts {
		if pair.Leaf.VerifyHostname(host) != nil {
			return fmt.Errorf("it is not valid for %s; it must name the hosts of all endpoints", host)
		}
	}
	return nil
}

// isIssuedBy reports whether one of the CAs has signed a certificate of a chain. Both are PEM.
func isIssuedBy(chain, authorities []byte) bool {
	for _, certificate := range parseCertificates(chain) {
		if slices.ContainsFunc(parseCertificates(authorities), func(ca *x509.Certificate) bool { return certificate.CheckSignatureFrom(ca) == nil }) {
			return true
		}
	}
	return false
}

func parseCertificates(text []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, certificate)
		}
	}
	return all
}
