package auth

import (
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/token/keys"
	"github.com/barrage-im/barrage/protocol/token/verify"
)

const (
	// DefaultLeeway is how far the clocks of an issuer and an edge may differ.
	DefaultLeeway  = verify.DefaultLeeway
	maxLeeway      = 5 * time.Minute
	defaultRefresh = 15 * time.Minute // how often key sets are fetched
	maxPrefix      = 32               // bytes; leaves space for the rest of a name
)

// Config lists the issuers whose tokens are accepted.
type Config struct {
	Issuer        `yaml:",inline"`
	Issuers       []Issuer      `yaml:"issuers" help:"additional issuers, each with issuer, audience, prefix, keys, jwks_file, jwks_url"`
	Leeway        time.Duration `yaml:"leeway" help:"allowed clock skew between a token issuer and this edge"`
	AllowNoExpiry bool          `yaml:"allow_no_expiry" help:"accept tokens that never expire"`

	// Network is set by the process, from its section outbound.
	Network *outbound.Network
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
	all := c.all()
	for _, i := range all {
		if err := checkPrefix(i.Prefix, all); err != nil {
			return fmt.Errorf("issuer %q: prefix %.80q: %w", i.Issuer, i.Prefix, err)
		}
	}
	return keys.CheckIssuers(c.Issuer, c.Issuers, defaultRefresh)
}

// checkPrefix refuses a prefix that would not keep its issuer apart from the others. Issuers with the same
// prefix belong to one application.
func checkPrefix(prefix string, all []Issuer) error {
	if prefix == "" {
		return nil
	}
	if _, err := protocol.CanonicalRoom(prefix); err != nil || len(prefix) > maxPrefix {
		return fmt.Errorf(`write the beginning of a room name, such as shop:, without *: up to %d bytes of letters, digits and "-_.:~@+="`, maxPrefix)
	}
	if feeds := protocol.FeedRoom(""); strings.HasPrefix(feeds, prefix) || strings.HasPrefix(prefix, feeds) {
		return fmt.Errorf("it would reach the moderation feeds of other applications, which begin with %s; choose another one", feeds)
	}
	for _, other := range all {
		if other.Prefix != prefix && strings.HasPrefix(other.Prefix, prefix) {
			return fmt.Errorf("it would reach the rooms of issuer %q, whose prefix is %.80q; choose prefixes of which none begins with another", other.Issuer, other.Prefix)
		}
	}
	return nil
}
