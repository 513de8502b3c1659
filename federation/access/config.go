package access

import (
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

// fetchEvery is the default of jwks_refresh.
const fetchEvery = 5 * time.Minute

// Config says whose tokens are accepted. It has the same keys as the auth section of
// an edge.
type Config struct {
	keys.Issuer `yaml:",inline"`
	Issuers     []keys.Issuer `yaml:"issuers" help:"additional issuers, each with issuer, audience, keys, jwks_file, jwks_url"`

	// Network is set by the process, from its section outbound.
	Network *outbound.Network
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
