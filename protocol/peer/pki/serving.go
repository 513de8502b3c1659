package pki

import (
	"crypto/rsa"
	"crypto/tls"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// servingEvery is the shortest time between two checks of the files by handshakes.
const servingEvery = 10 * time.Second

// A ServingCertificate is the certificate that a listener sends to clients, signed by a
// CA that they trust. It is reloaded when its files change, so it can be renewed
// without a restart. If the new files are invalid, the old certificate stays in use. A
// nil ServingCertificate means a listener without TLS.
type ServingCertificate struct {
	// Set when made, never changed.
	cert, key string
	log       *slog.Logger

	mu         sync.Mutex // guards the fields below
	current    *tls.Certificate
	checkedAt  time.Time
	lastStamp  string // stamp of the files read last, valid or not
	lastErr    error  // why those files are not used; nil: they are
	warnsOfRSA bool
}

// OpenServing reads a certificate and its key.
func OpenServing(cert, key string, log *slog.Logger) (*ServingCertificate, error) {
	c := &ServingCertificate{cert: cert, key: key, log: log}
	if err := c.read(time.Now(), stamp(cert, key)); err != nil {
		return nil, err
	}
	return c, nil
}

// Config returns the TLS configuration of a listener for these protocols, or nil without
// a certificate.
func (c *ServingCertificate) Config(alpn ...string) *tls.Config {
	if c == nil {
		return nil
	}
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     alpn,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.at(time.Now()), nil },

		// Small first records let a browser begin to draw a page. A client can use only whole frames, so they would
		// just cost more writes.
		DynamicRecordSizingDisabled: true,
	}
}

// WarnOfRSA logs a warning if the key is an RSA key, now and whenever one is loaded later. It is for listeners whose
// capacity depends on the cost of a handshake.
func (c *ServingCertificate) WarnOfRSA() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.warnsOfRSA = true
	c.report(nil)
}

// Collector exports when the certificate expires. c must not be nil.
func (c *ServingCertificate) Collector() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barrage_public_certificate_expires_timestamp_seconds", Help: "When the certificate for clients expires, in Unix time.",
	}, func() float64 { return float64(c.at(time.Now()).Leaf.NotAfter.Unix()) })
}

// Reload reads the files now, even if they seem unchanged.
func (c *ServingCertificate) Reload() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.report(c.read(time.Now(), stamp(c.cert, c.key)))
}

// Newest is a GetCertificate function that reads the files for every handshake, so a
// renewal takes effect at once. It is for listeners with few connections. Invalid files
// are logged only once.
func (c *ServingCertificate) Newest(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh(time.Now(), stamp(c.cert, c.key))
	return c.current, nil
}

// at returns the newest valid certificate.
func (c *ServingCertificate) at(now time.Time) *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.checkedAt) >= servingEvery {
		c.checkedAt = now

		// Unusable files are read again, because a repair of their permissions does not change the stamp.
		if s := stamp(c.cert, c.key); s != c.lastStamp || c.lastErr != nil {
			c.refresh(now, s)
		}
	}
	return c.current
}

// refresh reads the files, and logs what is wrong only if they have changed. It is called with mu held.
func (c *ServingCertificate) refresh(now time.Time, s string) {
	changed := s != c.lastStamp
	err := c.read(now, s)
	if changed {
		c.report(err)
	}
}

// read replaces the certificate if the files are valid. It is called with mu held.
func (c *ServingCertificate) read(now time.Time, s string) error {
	c.checkedAt, c.lastStamp = now, s
	pair, err := LoadKeyPair(c.cert, c.key)
	c.lastErr = err
	if err == nil {
		c.current = &pair
	}
	return err
}

// report logs what is wrong after a read of the files, if anything. It is called with mu held.
func (c *ServingCertificate) report(err error) {
	if err != nil {
		c.log.Error("could not read the certificate for clients; still using the old one", "cert", c.cert, "key", c.key, "error", err)
		return
	}

	if key, isRSA := c.current.PrivateKey.(*rsa.PrivateKey); isRSA && c.warnsOfRSA {
		c.log.Warn("the certificate for clients has an RSA key, so a new connection takes at least twice the CPU time; "+
			"replace it with a certificate for an ECDSA P-256 key", "cert", c.cert, "bits", key.N.BitLen())
	}
}
