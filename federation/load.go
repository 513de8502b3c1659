package federation

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/federation/signin"
	"github.com/barrage-im/barrage/protocol/ops/preflight"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/peer/proxy"
)

// CheckFiles checks the configured files by loading them as the process does when it starts. It opens no listener,
// contacts nobody and writes nothing.
func (c Config) CheckFiles() (warnings []string, err error) {
	return preflight.Warnings(func(log *slog.Logger) error { return new(Service).load(c, log) })
}

// CheckOwnFiles checks the configured files as CheckFiles does, but skips the cluster certificate in the directory c.TLS.
func (c Config) CheckOwnFiles() (warnings []string, err error) {
	return preflight.Warnings(func(log *slog.Logger) error { return new(Service).loadOwn(c, log) })
}

// load creates the parts that come from files. None of them needs to be closed.
func (s *Service) load(cfg Config, log *slog.Logger) (err error) {
	s.secure, err = pki.LoadRole(cfg.TLS, pki.Federation, log)
	return errors.Join(err, s.loadOwn(cfg, log))
}

// loadOwn loads everything except the cluster certificate.
func (s *Service) loadOwn(cfg Config, log *slog.Logger) (err error) {
	if s.proxies, err = proxy.New(cfg.Proxy, log); err != nil {
		return err
	}

	if s.network, err = cfg.Outbound.Load(); err != nil {
		return err
	}
	cfg.Auth.Network = s.network
	cfg.OIDC.Network = s.network

	if s.verifier, err = access.New(cfg.Auth, log); err != nil {
		return fmt.Errorf("auth: %w", err)
	}
	if s.signIn, err = signin.New(cfg.OIDC, s.secure, log); err != nil {
		return err
	}
	s.verifier.Sessions = s.signIn.Verify
	if !cfg.Auth.Configured() && cfg.OIDC.Issuer == "" {
		log.Warn("no token issuer is configured, so only GET /v1/endpoints works; set auth.keys, auth.jwks_file, auth.jwks_url or oidc.issuer")
	}

	if cfg.Cert != "" {
		if s.cert, err = pki.OpenServing(cfg.Cert, cfg.Key, log); err != nil {
			return fmt.Errorf("cert, key: %w", err)
		}
	}
	if err := cfg.Webhooks.Check(); err != nil {
		return fmt.Errorf("webhooks: %w", err)
	}
	return preflight.Ports(cfg.Listen)
}
