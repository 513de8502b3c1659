package access

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/token/keys"
)

const (
	leeway     = 30 * time.Second // accepted difference between the issuer's clock and ours
	fetchEvery = 5 * time.Minute  // issuers publish a key well before they use it
)

// Config says whose tokens are accepted. It has the same keys as the auth section of
// an edge.
type Config struct {
	keys.Issuer `yaml:",inline"`
	Issuers     []keys.Issuer `yaml:"issuers" help:"additional issuers, each with issuer, audience, keys, jwks_file, jwks_url"`
}

func (c Config) all() []keys.Issuer { return keys.Issuers(c.Issuer, c.Issuers, fetchEvery) }

// Configured reports whether any token can be accepted.
func (c Config) Configured() bool { return len(c.all()) > 0 }

// Validate returns an error if the configuration cannot work.
func (c Config) Validate() error {
	for _, i := range c.all() {
		if i.Prefix != "" {
			return fmt.Errorf("issuer %q: prefix is only for edges; the admin API reaches all rooms, so remove the prefix or the issuer", i.Issuer)
		}
	}
	return keys.CheckIssuers(c.Issuer, c.Issuers, fetchEvery)
}

// An issuer has the keys of one issuer of tokens.
type issuer struct {
	// Set by newIssuer, never changed.
	cfg    keys.Issuer
	remote *keys.Remote
	log    *slog.Logger
	again  chan struct{} // cap 1: signals run to fetch the keys now

	fixed   atomic.Pointer[[]keys.Key] // from files
	fetched atomic.Pointer[fetched]    // nil until jwks_url has responded
}

// fetched are the keys that were fetched from jwks_url.
type fetched struct {
	keys []keys.Key
	at   time.Time
}

func newIssuer(cfg keys.Issuer, log *slog.Logger) (*issuer, error) {
	i := &issuer{cfg: cfg, log: log, remote: keys.NewRemote(cfg.JWKSURL, nil), again: make(chan struct{}, 1)}
	if cfg.JWKSURL != "" && len(cfg.JWKSAllow) > 0 { // without the list, any address is allowed
		guarded, err := keys.NewGuarded(cfg.JWKSURL, cfg.JWKSAllow)
		if err != nil {
			return nil, err
		}
		i.remote = guarded.Remote
	}
	return i, i.readFiles()
}

func (i *issuer) readFiles() error {
	fixed, err := keys.Read(i.cfg.Keys, i.cfg.JWKSFile, i.log)
	if err == nil {
		i.fixed.Store(&fixed)
	}
	return err
}

func (i *issuer) reload() {
	if err := i.readFiles(); err != nil {
		i.log.Error("could not read the keys of tokens again; still using the old ones", "issuer", i.cfg.Issuer, "error", err)
	}
	select {
	case i.again <- struct{}{}:
	default: // a fetch is already requested
	}
}

// run fetches the keys at jwks_url until ctx ends.
func (i *issuer) run(ctx context.Context) {
	for wait := time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		case <-i.again:
		}
		found, skipped, err := i.remote.Fetch(ctx)
		for _, why := range skipped {
			i.log.Info("key not used", "jwks", i.cfg.JWKSURL, "reason", why)
		}
		if err != nil {
			i.log.Warn("could not fetch the key set; still using the previous keys", "jwks", i.cfg.JWKSURL, "error", err)
			wait = keys.MinFetchGap
			continue
		}
		i.fetched.Store(&fetched{keys: found, at: time.Now()})
		wait = i.cfg.JWKSRefresh
	}
}
