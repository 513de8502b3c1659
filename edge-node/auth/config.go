package auth

import (
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol/token/keys"
)

const (
	// DefaultLeeway is how far the clocks of an issuer and an edge may differ.
	DefaultLeeway  = 30 * time.Second
	maxLeeway      = 5 * time.Minute
	defaultRefresh = 15 * time.Minute // how often key sets are fetched
)

// Config lists the issuers whose tokens are accepted.
type Config struct {
	Issuer        `yaml:",inline"`
	Issuers       []Issuer      `yaml:"issuers" help:"additional issuers, each with issuer, audience, keys, jwks_file, jwks_url"`
	Leeway        time.Duration `yaml:"leeway" help:"allowed clock skew between a token issuer and this edge"`
	AllowNoExpiry bool          `yaml:"allow_no_expiry" help:"accept tokens that never expire"`
}

// Issuer is one issuer of tokens, with the places of its keys.
type Issuer = keys.Issuer

// Default returns a configuration without issuers.
func Default() Config { return Config{Leeway: DefaultLeeway} }

// Configured reports whether there is an issuer whose tokens are accepted.
func (c Config) Configured() bool { return len(c.all()) > 0 }

func (c Config) all() []Issuer { return keys.Issuers(c.Issuer, c.Issuers, defaultRefresh) }

// Validate refuses a configuration that cannot work.
func (c Config) Validate() error {
	if c.Leeway > maxLeeway {
		return fmt.Errorf("leeway %s: use at most %s, and synchronise the clocks", c.Leeway, maxLeeway)
	}
	return keys.CheckIssuers(c.Issuer, c.Issuers, defaultRefresh)
}
