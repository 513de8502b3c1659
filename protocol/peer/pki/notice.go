package pki

import (
	"fmt"
	"time"
)

// Operators are warned in the last tenth of a certificate's lifetime, within these bounds. Automatic issuers renew
// earlier, usually when a third is left.
const (
	minNotice = 10 * time.Minute
	maxNotice = 30 * 24 * time.Hour
)

// CheckExpiry returns an error if the certificate or its CA expires soon, or has expired. c may be nil.
func (c *Credentials) CheckExpiry(now time.Time) error {
	if c == nil {
		return nil
	}
	m := c.get()
	what := "its certificate"
	if m.expires.Before(m.cert.Leaf.NotAfter) {
		what = "its CA's certificate"
	}
	return checkExpiry(what, m.issued, m.expires, now)
}

// CheckExpiry returns an error if the certificate expires soon, or has expired. c may be nil.
func (c *ServingCertificate) CheckExpiry(now time.Time) error {
	if c == nil {
		return nil
	}
	leaf := c.at(now).Leaf
	return checkExpiry("its certificate for clients", leaf.NotBefore, leaf.NotAfter, now)
}

// CheckFiles returns an error if the files have changed, and cannot be used. c may be nil.
func (c *Credentials) CheckFiles() error {
	if c == nil {
		return nil
	}
	c.get() // reads the files if that is due

	c.mu.Lock()
	defer c.mu.Unlock()
	return explainUnusable("its certificate", c.lastErr)
}

// CheckFiles returns an error if the files have changed, and cannot be used. c may be nil.
func (c *ServingCertificate) CheckFiles(now time.Time) error {
	if c == nil {
		return nil
	}
	c.at(now) // reads the files if that is due

	c.mu.Lock()
	defer c.mu.Unlock()
	return explainUnusable("its certificate for clients", c.lastErr)
}

func explainUnusable(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("it cannot use the files of %s, so it keeps the old one; repair them before you restart it: %w", what, err)
}

func checkExpiry(what string, issued, expires, now time.Time) error {
	notice := min(max(expires.Sub(issued)/10, minNotice), maxNotice)
	switch at := expires.UTC().Format(time.RFC3339); {
	case now.After(expires):
		return fmt.Errorf("%s expired at %s, so new connections fail", what, at)
	case expires.Sub(now) < notice:
		return fmt.Errorf("%s expires at %s", what, at)
	}
	return nil
}
