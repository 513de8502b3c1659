package bootstrap

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"path"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// renewBefore is how long before its end the user's certificate is renewed. The clusters' job has the same rule.
const renewBefore = 120 * 24 * time.Hour

// planOperator gives the user a certificate for core, or renews it. A private key that the folder has stays.
func (k *keyFolder) planOperator(p *Plan, fleet string, now time.Time) error {
	if !k.has(operatorCert) {
		return k.addOperator(p, fleet)
	}

	chain := parseCertificates(k.files[operatorCert])
	if len(chain) == 0 {
		return fmt.Errorf("%s is not a certificate; move the folder %s away to get a new one", k.path(operatorCert), k.path(operatorDir))
	}
	present := chain[0]
	if present.NotAfter.Sub(now) > renewBefore {
		return nil
	}

	// A certificate from another CA, such as Vault, is the user's to renew.
	lastDay := present.NotAfter.UTC().Format(time.DateOnly)
	if !k.has(caKey) || !isIssuedBy(k.files[operatorCert], k.files[caCert]) || len(present.URIs) != 1 {
		p.notef("%s is valid until %s, and %s cannot renew it; get a new one from the fleet's CA", k.path(operatorCert), lastDay, k.path("pki"))
		return nil
	}

	ca, err := k.authority(fleet)
	if err != nil {
		return err
	}
	renewed, err := renewOperator(ca, present)
	if err != nil {
		return fmt.Errorf("renew %s: %w", k.path(operatorCert), err)
	}
	k.renew(operatorCert, renewed, "which is valid until "+lastDay)
	return nil
}

// addOperator issues the user's first certificate, if the folder has the CA.
func (k *keyFolder) addOperator(p *Plan, fleet string) error {
	if !k.has(caKey) {
		return nil
	}
	if k.has(operatorKey) {
		p.notef("%s has a key without its certificate; restore %s, or move the folder away to get a new one", k.path(operatorDir), pki.FileCert)
		return nil
	}

	ca, err := k.authority(fleet)
	if err != nil {
		return err
	}
	issued, err := ca.Issue(pki.Operator, "admin", nil, certificateLife)
	if err != nil {
		return err
	}

	k.add(operatorCA, issued.CA)
	k.add(operatorKey, issued.Key)
	k.add(operatorCert, issued.Cert)
	return nil
}

// renewOperator returns a new certificate with the name and the public key of the present one.
func renewOperator(ca *pki.CA, present *x509.Certificate) ([]byte, error) {
	// The CA decides what a certificate says, but always makes a new key. So its certificate is only the template.
	identity := present.URIs[0]
	issued, err := ca.Issue(pki.Operator, path.Base(identity.Path), nil, certificateLife)
	if err != nil {
		return nil, err
	}
	template := parseCertificates(issued.Cert)[0]
	if template.URIs[0].String() != identity.String() {
		return nil, fmt.Errorf("it belongs to %s, which is no operator; move its folder away to get a new one", identity)
	}

	signingKey, err := ca.KeyPEM()
	if err != nil {
		return nil, err
	}
	signer, err := tls.X509KeyPair(ca.CertPEM(), signingKey)
	if err != nil {
		return nil, err
	}

	der, err := x509.CreateCertificate(rand.Reader, template, signer.Leaf, present.PublicKey, signer.PrivateKey)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}
