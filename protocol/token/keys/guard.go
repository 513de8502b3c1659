package keys

import (
	"fmt"
	"net/netip"
	"syscall"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
)

// Guarded fetches one key set. It does not connect to internal addresses, which a name in
// public DNS should not have. The address is checked when the connection is made, after
// the name has been resolved.
type Guarded struct {
	*Remote

	loopback bool // the configured URL itself is loopback
	allow    dialer.Networks
}

// NewGuarded does not connect yet. allow lists the internal networks that are permitted.
func NewGuarded(rawURL string, allow []string) (*Guarded, error) {
	loopback, err := CheckURL(rawURL)
	if err != nil {
		return nil, err
	}
	networks, err := dialer.ParseNetworks(allow)
	if err != nil {
		return nil, fmt.Errorf("jwks_allow: %w", err)
	}
	g := &Guarded{loopback: loopback, allow: networks}
	g.Remote = NewRemote(rawURL, g.control)
	return g, nil
}

// control is called with the address before a connection to it is made.
func (g *Guarded) control(_, address string, _ syscall.RawConn) error {
	ap, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("address %s: %w", address, err)
	}
	return g.permit(ap.Addr().Unmap().WithZone(""))
}

func (g *Guarded) permit(ip netip.Addr) error {
	switch {
	case g.allow.Contains(ip), ip.IsLoopback() && g.loopback:
		return nil
	case dialer.ScopeOf(ip) != dialer.Public:
		return fmt.Errorf("jwks_url resolves to %s, which is not a public address; if that is intended, add its network to jwks_allow", ip)
	}
	return nil
}
