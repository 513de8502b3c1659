package keys

import (
	"fmt"
	"net/netip"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

// Guarded fetches one key set. It does not connect to internal addresses, which a name in
// public DNS should not have. The address is checked when the connection is made, after
// the name has been resolved.
type Guarded struct {
	*Remote

	loopback bool // the configured URL itself is loopback
	allow    dialer.Networks
}

// NewGuarded does not connect yet. allow lists the internal networks that are permitted. network may be nil.
func NewGuarded(rawURL string, allow []string, network *outbound.Network) (*Guarded, error) {
	loopback, err := CheckURL(rawURL)
	if err != nil {
		return nil, err
	}
	networks, err := dialer.ParseNetworks(allow)
	if err != nil {
		return nil, fmt.Errorf("jwks_allow: %w", err)
	}
	g := &Guarded{loopback: loopback, allow: networks}
	g.Remote = NewRemote(rawURL, network, g.permit)
	return g, nil
}

// permit is an outbound.Guard.
func (g *Guarded) permit(ip netip.Addr, _ bool) error {
	ip = ip.Unmap().WithZone("")
	switch {
	case g.allow.Contains(ip), ip.IsLoopback() && g.loopback:
		return nil
	case dialer.ScopeOf(ip) != dialer.Public:
		return fmt.Errorf("jwks_url resolves to %s, which is not a public address; if that is intended, add its network to jwks_allow", ip)
	}
	return nil
}
