package dialer

import (
	"fmt"
	"net/netip"
	"slices"
)

// Networks are the networks that a setting lists.
type Networks []netip.Prefix

// ParseNetworks reads CIDRs and single addresses.
func ParseNetworks(list []string) (Networks, error) {
	var networks Networks
	for _, text := range list {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			a, err := netip.ParseAddr(text)
			if err != nil {
				return nil, fmt.Errorf("%q is not a network such as 10.96.0.0/12", text)
			}
			p = netip.PrefixFrom(a, a.BitLen())
		}
		p = p.Masked()
		if p.Addr().Is4In6() {
			p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
		}
		networks = append(networks, p)
	}
	return networks, nil
}

// Contains reports whether ip is in one of the networks. An IPv4 address in IPv6 form counts as IPv4.
func (n Networks) Contains(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	return slices.ContainsFunc(n, func(p netip.Prefix) bool { return p.Contains(ip) })
}
