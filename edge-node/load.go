package edgenode

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/barrage-im/barrage/protocol/ops/preflight"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// CheckFiles reads and checks all files that Start would read. It opens no listener, contacts nobody and writes nothing.
func (c Config) CheckFiles() (warnings []string, err error) { return c.checkFiles(Options{}) }

// CheckOwnFiles is like CheckFiles, but skips the certificate for connections to core (the directory Config.TLS).
func (c Config) CheckOwnFiles() (warnings []string, err error) {
	return c.checkFiles(Options{Plaintext: true})
}

func (c Config) checkFiles(opts Options) (warnings []string, err error) {
	return preflight.Warnings(func(log *slog.Logger) error {
		opts.Log = log
		_, err := c.load(opts, log)
		return err
	})
}

// load reads all files and reports all their errors at once. It gives the network to the sections that call other services.
// It returns the credentials for core, or
// nil for plaintext. Warnings about the filter, the token keys and the certificate for clients go to partsLog. Start
// discards them, because those parts read their files again, and would log each warning twice.
func (c *Config) load(opts Options, partsLog *slog.Logger) (*pki.Credentials, error) {
	if !c.Anonymous && !c.Auth.Configured() {
		opts.Log.Warn("no token issuer is configured, so every client will be refused; set auth.keys, auth.jwks_file or auth.jwks_url")
	}

	network, networkErr := c.Outbound.Load()
	c.Auth.Network = network
	c.Filter.Hook.Network = network
	c.Admission.Network = network

	secure, err := c.loadCredentials(opts)
	errs := []error{err, networkErr, c.Filter.Check(partsLog), c.Admission.Check(), preflight.Ports(append(c.Listen.addresses(), c.Listen.API)...)}
	if err := c.Auth.Check(partsLog); err != nil {
		errs = append(errs, fmt.Errorf("tokens: %w", err))
	}
	if c.Listen.Cert != "" {
		if _, err := pki.OpenServing(c.Listen.Cert, c.Listen.Key, partsLog); err != nil {
			errs = append(errs, fmt.Errorf("certificate for clients: %w", err))
		}
	}
	return secure, errors.Join(errs...)
}

func (c Config) loadCredentials(opts Options) (_ *pki.Credentials, err error) {
	if opts.Plaintext {
		return nil, nil
	}
	secure := opts.Credentials
	if secure == nil {
		if secure, err = pki.LoadRole(c.TLS, pki.Edge, opts.Log); err != nil {
			return nil, err
		}
	}
	switch id := secure.Identity(); {
	case id.Role != pki.Edge:
		return nil, fmt.Errorf("the certificate is for %s, but its role must be edge", id)
	case !covers(id.Name, c.Name):
		return nil, fmt.Errorf("the certificate is for %s, but this is edge %s: use a certificate for this name, or give the edge a name that begins with %s-", id, c.Name, id.Name)
	}
	return secure, nil
}
