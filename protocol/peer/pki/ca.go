package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// Files of a credentials directory.
const (
	FileCA    = "ca.crt" // the cluster's CAs; more than one while they are replaced
	FileCAKey = "ca.key" // needed only where certificates are issued
	FileCert  = "tls.crt"
	FileKey   = "tls.key"
)

const (
	// caLifetime is how long a CA is valid. It is long because a forgotten
	// renewal would stop the cluster. A CA can be replaced earlier without
	// downtime.
	caLifetime = 10 * 365 * 24 * time.Hour
	// clockSkew is how far apart the clocks of two processes may be.
	clockSkew = 5 * time.Minute
)

// A CA issues the certificates of one cluster.
type CA struct {
	cluster string
	cert    *x509.Certificate
	key     *ecdsa.PrivateKey
	others  []*x509.Certificate // further CAs in its ca.crt, which members trust too
}

// NewCA makes a CA for a cluster, valid from now on.
func NewCA(cluster string, now time.Time) (*CA, error) {
	if err := checkName("cluster", cluster); err != nil {
		return nil, fmt.Errorf("create CA: %w", err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("create CA: %w", err)
	}

	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "barrage " + cluster},
		URIs:                  []*url.URL{{Scheme: "spiffe", Host: "barrage", Path: "/" + cluster}},
		NotBefore:             now.Add(-clockSkew),
		NotAfter:              now.Add(caLifetime),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLen:            1, // it may sign intermediates, so that its own key can stay offline
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}

	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("create CA: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("create CA: %w", err)
	}
	return &CA{cluster: cluster, cert: cert, key: key}, nil
}

// LoadCA reads ca.crt and ca.key of a directory. If ca.crt contains several CAs, the
// one that belongs to the key issues, and its certificates come with all of them.
func LoadCA(dir string) (*CA, error) {
	certPEM, err := textfile.ReadFile(filepath.Join(dir, FileCA), MaxFile)
	if err != nil {
		return nil, fmt.Errorf("load CA: %w", err)
	}
	keyPEM, err := textfile.ReadFile(filepath.Join(dir, FileCAKey), MaxFile)
	if err != nil {
		return nil, fmt.Errorf("load CA: %w", err)
	}
	ca, err := ParseCA(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("load CA %s: %w", dir, err)
	}
	return ca, nil
}

// ParseCA is LoadCA for the contents of the two files.
func ParseCA(certPEM, keyPEM []byte) (*CA, error) {
	all := parseCAs(certPEM)
	if len(all) == 0 {
		return nil, errors.New("no PEM certificate in " + FileCA)
	}
	if !slices.ContainsFunc(all, madeHere) {
		return nil, errors.New(FileCA + " is not a CA created by barrage cert")
	}

	block, _ := pem.Decode(keyPEM)
	if block == nil {
		return nil, errors.New("no PEM key in " + FileCAKey)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, errors.New(FileCAKey + " is not a PKCS #8 key")
	}

	key, ok := parsed.(*ecdsa.PrivateKey)
	i := slices.IndexFunc(all, func(c *x509.Certificate) bool { return ok && madeHere(c) && key.PublicKey.Equal(c.PublicKey) })
	if i < 0 {
		return nil, errors.New(FileCAKey + " does not belong to " + FileCA)
	}
	cert := all[i]
	return &CA{cluster: cert.URIs[0].Path[1:], cert: cert, key: key, others: slices.Delete(all, i, i+1)}, nil
}

// madeHere reports whether c is a CA like those of NewCA.
func madeHere(c *x509.Certificate) bool {
	return c.IsCA && len(c.URIs) == 1 && len(c.URIs[0].Path) >= 2
}

// parseCAs returns the certificates in the text of a ca.crt. It skips everything
// else, as a process does when it loads the file.
func parseCAs(text []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, cert)
		}
	}
	return all
}

// bundle returns the text of a ca.crt that contains each of the CAs once.
func bundle(all []*x509.Certificate) (text []byte) {
	for i, cert := range all {
		if !slices.ContainsFunc(all[:i], cert.Equal) {
			text = append(text, encodeCert(cert.Raw)...)
		}
	}
	return text
}

// Issued returns when a CA of this package has issued a certificate, in whole seconds.
func Issued(certificate *x509.Certificate) time.Time { return certificate.NotBefore.Add(clockSkew) }

// Created returns when this CA was created.
func (ca *CA) Created() time.Time { return Issued(ca.cert) }

// OlderThan reports whether this CA was created before another.
func (ca *CA) OlderThan(other *CA) bool { return ca.cert.NotBefore.Before(other.cert.NotBefore) }

// Superseded reports whether ca.crt has further CAs, and all of them are newer than this one.
func (ca *CA) Superseded() bool {
	isNotNewer := func(other *x509.Certificate) bool { return !other.NotBefore.After(ca.cert.NotBefore) }
	return len(ca.others) > 0 && !slices.ContainsFunc(ca.others, isNotNewer)
}

// Cluster is the cluster whose certificates this CA issues.
func (ca *CA) Cluster() string { return ca.cluster }

// CertPEM is the CA's certificate, which every member needs, followed by the
// other CAs of its ca.crt.
func (ca *CA) CertPEM() []byte { return bundle(append([]*x509.Certificate{ca.cert}, ca.others...)) }

// KeyPEM is the content of ca.key.
func (ca *CA) KeyPEM() ([]byte, error) { return encodeKey(ca.key) }

// Write stores ca.crt and ca.key in dir, readable by the owner only.
func (ca *CA) Write(dir string) error {
	keyPEM, err := ca.KeyPEM()
	if err != nil {
		return fmt.Errorf("write CA: %w", err)
	}
	return writeFiles(dir, file{FileCAKey, keyPEM}, file{FileCA, ca.CertPEM()})
}

// Issue makes a certificate for a role and name, valid for ttl. hosts (names or IP
// addresses) are for other tools; Barrage itself checks them only for the role Public,
// which needs at least one.
func (ca *CA) Issue(role Role, name string, hosts []string, ttl time.Duration) (*Certificate, error) {
	id := Identity{Cluster: ca.cluster, Role: role, Name: name}
	switch {
	case role == Public && len(hosts) == 0:
		return nil, errors.New("issue certificate: the role public needs host names: name the hosts under which clients reach the edges")
	case role == Public:
		if err := checkName("name", name); err != nil {
			return nil, fmt.Errorf("issue certificate: %w", err)
		}
	default:
		if err := id.check(); err != nil {
			return nil, fmt.Errorf("issue certificate: %w", err)
		}
	}

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}

	now := time.Now()
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: string(role) + " " + name},
		URIs:        []*url.URL{id.uri()},
		NotBefore:   now.Add(-clockSkew),
		NotAfter:    now.Add(ttl),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	switch role {
	case Core, Hook: // other processes connect to these roles
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	case Public:
		template.URIs = nil
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	case Edge, Operator, Federation, Backup:
	}

	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, h)
		}
	}

	der, err := x509.CreateCertificate(rand.Reader, template, ca.cert, &key.PublicKey, ca.key)
	if err != nil {
		return nil, fmt.Errorf("issue certificate for %s: %w", id, err)
	}
	keyPEM, err := encodeKey(key)
	if err != nil {
		return nil, fmt.Errorf("issue certificate for %s: %w", id, err)
	}
	return &Certificate{CA: ca.CertPEM(), Cert: encodeCert(der), Key: keyPEM}, nil
}

// Certificate is what a process needs to prove its identity and to check its peers. Each
// part is PEM encoded.
type Certificate struct {
	CA, Cert, Key []byte
}

// Write stores ca.crt, tls.crt and tls.key in dir, readable by the owner only. If the
// ca.crt there contains several CAs, they all stay: the CA is being replaced,
// and peers may still have certificates of any of them.
func (c *Certificate) Write(dir string) error {
	before, err := textfile.ReadFile(filepath.Join(dir, FileCA), MaxFile)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("write credentials: %w", err)
	}

	trusted := c.CA
	if kept := parseCAs(before); len(kept) > 1 {
		trusted = bundle(append(kept, parseCAs(c.CA)...))
	}
	return (&Certificate{CA: trusted, Cert: c.Cert, Key: c.Key}).Overwrite(dir)
}

// Overwrite is like Write, but the process then trusts only the CAs of the certificate.
func (c *Certificate) Overwrite(dir string) error {
	return writeFiles(dir, file{FileCA, c.CA}, file{FileKey, c.Key}, file{FileCert, c.Cert})
}

// ReplacesCA reports whether Write would end the trust in the CA that dir has now.
func (c *Certificate) ReplacesCA(dir string) bool {
	before, _ := textfile.ReadFile(filepath.Join(dir, FileCA), MaxFile) // Write reports an unreadable file
	present := parseCAs(before)
	return len(present) == 1 && !slices.ContainsFunc(parseCAs(c.CA), present[0].Equal)
}

// Credentials returns credentials in memory, which are never reloaded.
func (c *Certificate) Credentials() (*Credentials, error) {
	m, err := parseMaterial(c.CA, c.Cert, c.Key)
	if err != nil {
		return nil, fmt.Errorf("credentials: %w", err)
	}
	return &Credentials{current: m}, nil
}

func encodeCert(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func encodeKey(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

type file struct {
	name string
	data []byte
}

// writeFiles replaces each file atomically, so that a reloading process never reads half
// a file.
func writeFiles(dir string, files ...file) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("write credentials: %w", err)
	}
	for _, f := range files {
		if err := durable.Write(filepath.Join(dir, f.name), 0o600, f.data); err != nil {
			return fmt.Errorf("write credentials: %w", err)
		}
	}
	return nil
}
