package auth

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/barrage-im/barrage/protocol/token/keys"
)

const (
	// DefaultLeeway is how far the clocks of an issuer and an edge may differ.
	DefaultLeeway = 30 * time.Second
	maxLeeway     = 5 * time.Minute
	// defaultRefresh is how often key sets are fetched. defaultMaxAge is how long keys
	// are used if fetching fails: clients can still connect during an outage of the
	// issuer, but a withdrawn key is not accepted for longer.
	defaultRefresh = 15 * time.Minute
	defaultMaxAge  = 24 * time.Hour
)

// Config lists the issuers whose tokens are accepted.
type Config struct {
	Issuer        `yaml:",inline"`
	Issuers       []Issuer      `yaml:"issuers" help:"additional issuers, each with issuer, audience, keys, jwks_file, jwks_url"`
	Leeway        time.Duration `yaml:"leeway" help:"allowed clock skew between a token issuer and this edge"`
	AllowNoExpiry bool          `yaml:"allow_no_expiry" help:"accept tokens that never expire"`
}

// Issuer is one issuer of tokens, with the places of its keys.
type Issuer struct {
	Issuer   string   `yaml:"issuer" help:"the iss claim that tokens must have; empty: tokens without iss"`
	Audience []string `yaml:"audience" help:"tokens must have one of these in their aud claim; empty: tokens without aud"`
	Keys     []string `yaml:"keys" help:"key files as ALGORITHM:path or ALGORITHM@KID:path; PEM public keys, or the secret of HS256"`
	JWKSFile string   `yaml:"jwks_file" help:"file with a JSON Web Key Set"`
	JWKSURL  string   `yaml:"jwks_url" help:"URL of the issuer's JSON Web Key Set; https, or http on loopback"`
	// JWKSAllow permits addresses that the fetcher would refuse otherwise.
	JWKSAllow   []string      `yaml:"jwks_allow" help:"networks (CIDR) that jwks_url may be in, in addition to public addresses; for example the services of a cluster"`
	JWKSRefresh time.Duration `yaml:"jwks_refresh" help:"how often jwks_url is fetched; 0s means 15m"`
	JWKSMaxAge  time.Duration `yaml:"jwks_max_age" help:"how long cached keys are used while jwks_url cannot be fetched; 0s means 24h"`
}

// Default returns a configuration without issuers.
func Default() Config { return Config{Leeway: DefaultLeeway} }

// Configured reports whether there is an issuer whose tokens are accepted.
func (c Config) Configured() bool { return len(c.all()) > 0 }

func (c Config) all() []Issuer {
	if c.hasKeys() {
		return append([]Issuer{c.Issuer}, c.Issuers...)
	}
	return c.Issuers
}

// Validate refuses a configuration that cannot work.
func (c Config) Validate() error {
	if c.Leeway > maxLeeway {
		return fmt.Errorf("leeway %s: use at most %s, and synchronise the clocks", c.Leeway, maxLeeway)
	}
	if !c.hasKeys() && (c.Issuer.Issuer != "" || len(c.Audience) > 0) {
		return errors.New("an issuer or audience without keys: set keys, jwks_file or jwks_url too")
	}
	seen := map[string]bool{}
	for _, i := range c.all() {
		if seen[i.Issuer] {
			return fmt.Errorf("issuer %q is configured twice", i.Issuer)
		}
		seen[i.Issuer] = true
		if err := i.validate(); err != nil {
			return fmt.Errorf("issuer %q: %w", i.Issuer, err)
		}
	}
	return nil
}

func (i Issuer) hasKeys() bool { return len(i.Keys) > 0 || i.JWKSFile != "" || i.JWKSURL != "" }

func (i Issuer) validate() error {
	if !i.hasKeys() {
		return errors.New("it has no keys: set keys, jwks_file or jwks_url")
	}
	for _, k := range i.Keys {
		if err := keys.Check(k); err != nil {
			return err
		}
	}
	if i.JWKSURL == "" {
		return nil
	}
	if i.maxAge() < i.refresh() {
		return fmt.Errorf("jwks_max_age %s is shorter than jwks_refresh %s", i.maxAge(), i.refresh())
	}
	_, err := newFetcher(i.JWKSURL, i.JWKSAllow)
	return err
}

func (i Issuer) refresh() time.Duration {
	if i.JWKSRefresh == 0 {
		return defaultRefresh
	}
	return max(i.JWKSRefresh, minFetchGap)
}

func (i Issuer) maxAge() time.Duration {
	if i.JWKSMaxAge == 0 {
		return max(defaultMaxAge, i.refresh())
	}
	return i.JWKSMaxAge
}

// parseNetworks reads CIDRs and single addresses.
func parseNetworks(list []string) ([]netip.Prefix, error) {
	var networks []netip.Prefix
	for _, text := range list {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			a, aerr := netip.ParseAddr(text)
			if aerr != nil {
				return nil, fmt.Errorf("jwks_allow: %q is not a network such as 10.96.0.0/12", text)
			}
			p = netip.PrefixFrom(a, a.BitLen())
		}
		networks = append(networks, p.Masked())
	}
	return networks, nil
}
