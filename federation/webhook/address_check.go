package webhook

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
)

// An addressCheck checks the IP address of each receiver, after its name was resolved, so that a webhook cannot
// reach services that trust this machine or its proxy, such as the metadata service of a cloud.
type addressCheck struct {
	private, loopback bool // whether such addresses are allowed
}

func newAddressCheck(cfg Config) *addressCheck {
	return &addressCheck{private: cfg.Private, loopback: cfg.Loopback}
}

// errAddressRefused marks connections that the address check has refused.
var errAddressRefused = errors.New("webhooks may not lead there")

var (
	thisNet  = netip.MustParsePrefix("0.0.0.0/8")
	reserved = netip.MustParsePrefix("240.0.0.0/4") // with the broadcast address
	// Addresses of these networks are routed to the IPv4 address inside them.
	nat64      = netip.MustParsePrefix("64:ff9b::/96")
	localNAT64 = netip.MustParsePrefix("64:ff9b:1::/48")
	sixToFour  = netip.MustParsePrefix("2002::/16")
)

// check refuses an address that webhooks must not reach. It is an outbound.AddressCheck.
func (c *addressCheck) check(ip netip.Addr, encrypted bool) error {
	ip = innermost(ip)
	refuse := func(why string) error { return fmt.Errorf("%w: %s is %s", errAddressRefused, ip, why) }
	switch scope := dialer.ScopeOf(ip); {
	case scope == dialer.Loopback:
		if !c.loopback {
			return refuse("this machine; for development, set webhooks.loopback of barrage serve or barrage federation")
		}
	case scope == dialer.Special, thisNet.Contains(ip), reserved.Contains(ip):
		return refuse("not the address of a receiver: it is link-local, multicast, reserved or a metadata service")
	case scope == dialer.Private, localNAT64.Contains(ip):
		if !c.private {
			return refuse("in a private network; to allow these, set webhooks.private of barrage serve or barrage federation")
		}
	case !encrypted:
		return refuse("in a public network, where others can read http; use https")
	}
	return nil
}

// innermost returns the IPv4 address to which an IPv6 address leads, if there is one.
func innermost(ip netip.Addr) netip.Addr {
	ip = ip.WithZone("").Unmap()
	if !ip.Is6() {
		return ip
	}
	b := ip.As16()
	switch {
	case nat64.Contains(ip):
		return netip.AddrFrom4([4]byte(b[12:16]))
	case sixToFour.Contains(ip):
		return netip.AddrFrom4([4]byte(b[2:6]))
	}
	return ip
}
