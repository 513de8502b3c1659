package pki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/format/textfile"
)

// reloadEvery is the shortest time between two checks of the files by handshakes.
const reloadEvery = time.Second

// Credentials are this process's certificate and the CAs that it trusts. They are
// reloaded when the files change, so certificates can be replaced without a restart. If
// the new files are invalid, the error is logged and the old certificates stay in use.
type Credentials struct {
	// Set when made, never changed.
	dir string // empty: in memory
	log *slog.Logger
	now func() time.Time

	mu        sync.Mutex // guards the fields below
	current   *material
	checkedAt time.Time
	lastStamp string // stamp of the files read last, valid or not
	lastErr   error  // why those files are not used; nil: they are
}

// material is the content of the files, read together; it never changes.
type material struct {
	id      Identity
	cert    tls.Certificate
	roots   *x509.CertPool
	expires time.Time // of the chain from cert to one of roots
	issued  time.Time // of the certificate in that chain that expires first
}

// Load reads ca.crt, tls.crt and tls.key of dir. A nil log is the default one.
func Load(dir string, log *slog.Logger) (*Credentials, error) {
	if log == nil {
		log = slog.Default()
	}

	c := &Credentials{dir: dir, log: log, now: time.Now}
	c.lastStamp = c.stamp() // before reading, so that no change is missed
	m, err := readMaterial(dir)
	if err != nil {
		return nil, fmt.Errorf("load credentials %s: %w", dir, err)
	}
	c.current = m
	c.checkedAt = c.now()
	return c, nil
}

// Identity is the identity of this process.
func (c *Credentials) Identity() Identity { return c.get().id }

// Expires returns when other processes stop accepting this one's certificate: the
// earliest expiry in its chain, the root included.
func (c *Credentials) Expires() time.Time { return c.get().expires }

// Collector exports Expires, so that operators can be warned in time.
func (c *Credentials) Collector() prometheus.Collector { return ExpiryCollector(c.Expires) }

// ExpiryCollector exports when a certificate expires.
func ExpiryCollector(expires func() time.Time) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barrage_certificate_expires_timestamp_seconds", Help: "When the certificate for other processes or one of its authorities expires, in Unix time.",
	}, func() float64 { return float64(expires().Unix()) })
}

// get returns the newest usable material.
func (c *Credentials) get() *material {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dir == "" {
		return c.current
	}
	now := c.now()
	if now.Sub(c.checkedAt) < reloadEvery {
		return c.current
	}

	c.checkedAt = now
	switch s := c.stamp(); {
	case s != c.lastStamp:
		c.lastStamp = s
		c.read(c.log)
	case c.lastErr != nil: // a repair of the files' permissions does not change the stamp
		c.read(slog.New(slog.DiscardHandler))
	}
	return c.current
}

// Reload reads the files now, even if they seem unchanged.
func (c *Credentials) Reload() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dir != "" {
		c.checkedAt = c.now()
		c.lastStamp = c.stamp()
		c.read(c.log)
	}
}

// read loads the files and uses them if they are valid. It writes to errorLog if they are not. It is called with mu held.
func (c *Credentials) read(errorLog *slog.Logger) {
	m, err := readMaterial(c.dir)
	c.lastErr = err
	switch {
	case err != nil:
		errorLog.Error("new credentials are invalid; still using the old ones", "dir", c.dir, "error", err)
	case m.id != c.current.id:
		c.lastErr = fmt.Errorf("%s is for %s, not for %s", FileCert, m.id, c.current.id)
		errorLog.Error("new credentials have another identity; still using the old ones. Restart the process to change its identity",
			"dir", c.dir, "identity", c.current.id.String(), "found", m.id.String())
	default:
		c.log.Info("credentials replaced", "dir", c.dir, "until", m.expires)
		c.current = m
	}
}

// stamp returns a text that changes when one of the files does.
func stamp(paths ...string) string {
	s := ""
	for _, path := range paths {
		if fi, err := os.Stat(path); err == nil {
			s += fmt.Sprintf("%d.%d ", fi.ModTime().UnixNano(), fi.Size())
		} else {
			s += "? "
		}
	}
	return s
}

// stamp returns the stamp of the three files.
func (c *Credentials) stamp() string {
	return stamp(filepath.Join(c.dir, FileCA), filepath.Join(c.dir, FileCert), filepath.Join(c.dir, FileKey))
}

func readMaterial(dir string) (*material, error) {
	var parts [3][]byte
	for i, name := range []string{FileCA, FileCert, FileKey} {
		b, err := textfile.ReadFile(filepath.Join(dir, name), MaxFile)
		if err != nil {
			return nil, err
		}
		parts[i] = b
	}
	return parseMaterial(parts[0], parts[1], parts[2])
}

func parseMaterial(caPEM, certPEM, keyPEM []byte) (*material, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(caPEM) {
		return nil, errors.New("no PEM certificate in " + FileCA)
	}

	cert, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", FileCert, FileKey, err)
	}
	id, err := certificateIdentity(cert.Leaf)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", FileCert, err)
	}

	m := &material{id: id, cert: cert, roots: roots}
	chain, err := x509.ParseCertificates(slices.Concat(cert.Certificate...))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", FileCert, err)
	}
	verified, err := m.verify(chain, x509.ExtKeyUsageClientAuth, time.Now())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", FileCert, err)
	}
	m.issued, m.expires = expiry(verified)
	return m, nil
}

// expiry returns the validity period of the certificate that limits how long peers accept this process. A chain is
// valid until its first certificate expires. There are several chains when a CA was renewed with the same key.
// Peers accept any of them, so the chain that lasts longest counts.
func expiry(chains [][]*x509.Certificate) (issued, expires time.Time) {
	for _, chain := range chains {
		firstToExpire := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if firstToExpire.NotAfter.After(expires) {
			issued, expires = firstToExpire.NotBefore, firstToExpire.NotAfter
		}
	}
	return issued, expires
}

// ServerConfig is mutual TLS 1.3 for a listener. It accepts every role of this cluster.
// The listener decides what a role may do (PeerIdentity).
func (c *Credentials) ServerConfig(alpn ...string) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             alpn,
		SessionTicketsDisabled: true, // check every connection against the current certificates
		ClientAuth:             tls.RequireAnyClientCert,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return &c.get().cert, nil
		},
		VerifyConnection: func(state tls.ConnectionState) error {
			_, err := c.verifyPeer(state, x509.ExtKeyUsageClientAuth)
			return err
		},
	}
}

// ClientConfig is mutual TLS 1.3 towards a peer that must belong to the same cluster and
// have this role. The host name that was dialled is not checked.
func (c *Credentials) ClientConfig(expect Role, alpn ...string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: alpn,
		// VerifyConnection below checks the chain and the URI. Only the check of the host
		// name is left out.
		InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &c.get().cert, nil
		},
		VerifyConnection: func(state tls.ConnectionState) error {
			id, err := c.verifyPeer(state, x509.ExtKeyUsageServerAuth)
			if err != nil {
				return err
			}
			if id.Role != expect {
				return fmt.Errorf("%w: %s where a %s was expected", ErrIdentity, id, expect)
			}
			return nil
		},
	}
}

func (c *Credentials) verifyPeer(state tls.ConnectionState, usage x509.ExtKeyUsage) (Identity, error) {
	id, err := PeerIdentity(state)
	if err != nil {
		return Identity{}, err
	}

	m := c.get()
	if _, err := m.verify(state.PeerCertificates, usage, time.Now()); err != nil {
		return Identity{}, fmt.Errorf("%w %s: %w", ErrIdentity, id, err)
	}
	if id.Cluster != m.id.Cluster {
		return Identity{}, fmt.Errorf("%w: %s is not of cluster %s", ErrIdentity, id, m.id.Cluster)
	}
	return id, nil
}

// verify returns the valid chains from the first certificate to a root.
func (m *material) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage, now time.Time) ([][]*x509.Certificate, error) {
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	return chain[0].Verify(x509.VerifyOptions{
		Roots:         m.roots,
		Intermediates: intermediates,
		CurrentTime:   now,
		KeyUsages:     []x509.ExtKeyUsage{usage},
	})
}
