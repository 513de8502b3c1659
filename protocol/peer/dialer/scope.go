package dialer

import "net/netip"

// A Scope is the kind of network to which an IP address leads. Code that connects to a
// configured URL decides by the scope whether it may.
type Scope int

// The scopes.
const (
	Public   Scope = iota
	Loopback       // this machine
	Private        // the network of a company, a cloud or a cluster
	Special        // link-local, multicast or unspecified; clouds have link-local metadata services
)

// carrierNAT is used inside clouds and clusters, also by a metadata service (RFC 6598).
var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// ScopeOf returns the scope of an address. It ignores a zone, and treats an IPv4-mapped
// address as IPv4.
func ScopeOf(ip netip.Addr) Scope {
	ip = ip.WithZone("").Unmap()
	switch {
	case ip.IsLoopback():
		return Loopback
	case ip.IsLinkLocalUnicast(), ip.IsMulticast(), ip.IsUnspecified():
		return Special
	case ip.IsPrivate(), carrierNAT.Contains(ip):
		return Private
	}
	return Public
}
