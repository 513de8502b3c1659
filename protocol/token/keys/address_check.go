package keys

import (
	"fmt"
	"net/netip"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

// A CheckedRemote fetches one key set. It does not connect to internal addresses, which a name in
// public DNS should not have. The address is checked when the connection is made, after
// the name has been resolved.
type CheckedRemote struct {
	*Remote

	loopback bool // the configured URL itself is loopback
	allow    dialer.Networks
}

// NewCheckedRemote does not connect yet. allow lists the internal networks that are permitted. network may be nil.
func NewCheckedRemote(rawURL string, allow []string, network *outbound.Network) (*CheckedRemote, error) {
	loopback, err := CheckURL(rawURL)
	if err != nil {
		return nil, err
	}
	networks, err := dialer.ParseNetworks(allow)
	if err != nil {
		return nil, fmt.Errorf("jwks_allow: %w", err)
	}
	r := &CheckedRemote{loopback: loopback, allow: networks}
	r.Remote = NewRemote(rawURL, network, r.permit)
	return r, nil
}

// permit is an outbound.AddressCheck.
func (r *CheckedRemote) permit(ip netip.Addr, _ bool) error {
	ip = ip.Unmap().WithZone("")
	switch {
	case r.allow.Contains(ip), ip.IsLoopback() && r.loopback:
		return nil
	case dialer.ScopeOf(ip) != dialer.Public:
		return fmt.Errorf("jwks_url resolves to %s, which is not a public address; if that is intended, add its network to jwks_allow", ip)
	}
	return nil
}
