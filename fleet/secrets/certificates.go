package secrets

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/barrage-im/barrage/protocol/peer/pki"
)

const (
	certificateLife = 365 * 24 * time.Hour
	renewBefore     = 120 * 24 * time.Hour // leaves months to notice that renewals fail
)

// A holder is a process or a person with a certificate, which is in the Secret NAME-tls.
type holder struct {
	role   pki.Role
	name   string
	secret *corev1.Secret // nil: it has none yet
}

// dueCertificates returns the Secrets to write, in order: the CA if it is new, then certificates.
func (r Release) dueCertificates(ctx context.Context, store Store, now time.Time) (due []*corev1.Secret, err error) {
	var holders []holder
	for i := range r.CoreNodes {
		holders = append(holders, holder{role: pki.Core, name: fmt.Sprintf("%s-core-%d", r.Name, i)})
	}
	for _, role := range []pki.Role{pki.Edge, pki.Federation, pki.Operator} {
		holders = append(holders, holder{role: role, name: r.Name + "-" + string(role)})
	}
	if r.Backup {
		holders = append(holders, holder{role: pki.Backup, name: r.Name + "-backup"})
	}

	for i, h := range holders {
		holders[i].secret, err = store.Get(ctx, h.name+"-tls")
		if err != nil {
			return nil, err
		}
	}

	caSecret, err := store.Get(ctx, r.Name+"-ca")
	if err != nil {
		return nil, err
	}
	if caSecret == nil {
		if i := slices.IndexFunc(holders, func(h holder) bool { return h.secret != nil }); i >= 0 {
			return nil, fmt.Errorf("the Secret %s-ca is missing, but %s exists, and a new CA would split the cluster; restore it, or delete the certificates' Secrets too and restart all pods", r.Name, holders[i].secret.Name)
		}
		caSecret, err = r.newCA(now)
		if err != nil {
			return nil, err
		}
		due = append(due, caSecret)
	}
	ca, err := pki.ParseCA(caSecret.Data[pki.FileCA], caSecret.Data[pki.FileCAKey])
	if err != nil {
		return nil, fmt.Errorf("the Secret %s: %w; restore it from a backup", caSecret.Name, err)
	}

	for _, h := range holders {
		s, err := h.renewed(ca, caSecret.Name, r.secret, now)
		if err != nil {
			return nil, err
		}
		if s != nil {
			due = append(due, s)
		}
	}
	return due, nil
}

func (r Release) newCA(now time.Time) (*corev1.Secret, error) {
	ca, err := pki.NewCA(r.Name, now)
	if err != nil {
		return nil, err
	}
	key, err := ca.KeyPEM()
	return r.secret(r.Name+"-ca", entries{pki.FileCA: ca.CertPEM(), pki.FileCAKey: key}), err
}

// renewed returns the holder's Secret with a new certificate, or nil if the present one is good.
// A certificate is also renewed when the list of CAs has changed, provided that processes with the
// old and the new certificate would accept each other.
func (h holder) renewed(ca *pki.CA, caSecret string, newSecret func(string, entries) *corev1.Secret, now time.Time) (*corev1.Secret, error) {
	var old pki.Certificate
	if h.secret != nil {
		old = pki.Certificate{CA: h.secret.Data[pki.FileCA], Cert: h.secret.Data[pki.FileCert], Key: h.secret.Data[pki.FileKey]}
	}
	credentials, err := old.Credentials()
	oldIsValid := err == nil
	name := h.name
	if oldIsValid { // it may have been issued by hand, and a running process refuses another name
		name = credentials.Identity().Name
	}

	fresh, err := ca.Issue(h.role, name, nil, certificateLife)
	if err != nil {
		return nil, err
	}
	data := entries{pki.FileCA: fresh.CA, pki.FileCert: fresh.Cert, pki.FileKey: fresh.Key}
	if h.secret == nil {
		return newSecret(h.name+"-tls", data), nil
	}

	// Processes with the old and the new certificate must accept each other.
	if !trusted(*fresh, old.CA) || oldIsValid && !trusted(old, fresh.CA) {
		return nil, fmt.Errorf("the Secrets %s and %s have different authorities; restore the one that was changed, or delete the first to get a new certificate", h.secret.Name, caSecret)
	}
	if oldIsValid && bytes.Equal(old.CA, fresh.CA) && credentials.Expires().Sub(now) > renewBefore {
		return nil, nil
	}
	maps.Copy(h.secret.Data, data)
	return h.secret, nil
}

// trusted reports whether a process with these CAs accepts the certificate.
func trusted(c pki.Certificate, caCerts []byte) bool {
	c.CA = caCerts
	_, err := c.Credentials()
	return err == nil
}
