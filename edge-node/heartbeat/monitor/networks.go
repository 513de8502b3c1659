package monitor

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// networks maps the prefixes of clients' networks to the names that operators gave them.
type networks struct {
	names map[netip.Prefix]string
	known map[string]bool // the names
	bits  []int           // lengths of the prefixes, longest first
}

// newNetworks parses entries such as "203.0.113.0/24=AS64500".
func newNetworks(list []string) (networks, error) {
	n := networks{names: make(map[netip.Prefix]string, len(list)), known: map[string]bool{}}
	for _, entry := range list {
		text, name, ok := strings.Cut(entry, "=")
		prefix, err := netip.ParsePrefix(strings.TrimSpace(text))
		name = strings.TrimSpace(name)
		if !ok || err != nil || name == "" {
			return n, fmt.Errorf("networks: %q: use PREFIX=NAME, such as 203.0.113.0/24=AS64500", entry)
		}
		if err := idle.CheckNetwork(name); err != nil {
			return n, fmt.Errorf("networks: %q: %w", entry, err)
		}

		prefix = prefix.Masked()
		if other, exists := n.names[prefix]; exists && other != name {
			return n, fmt.Errorf("networks: %v is both %s and %s", prefix, other, name)
		}
		n.names[prefix] = name
		n.known[name] = true
		if !slices.Contains(n.bits, prefix.Bits()) {
			n.bits = append(n.bits, prefix.Bits())
		}
	}

	slices.Sort(n.bits)
	slices.Reverse(n.bits)
	return n, nil
}

// find returns the name of the smallest network that contains this address, or "" if none
// does.
func (n networks) find(ip netip.Addr) string {
	for _, bits := range n.bits {
		if prefix, err := ip.Prefix(bits); err == nil {
			if name := n.names[prefix]; name != "" {
				return name
			}
		}
	}
	return ""
}

// label returns a class as metric labels: transport, access and network. Networks without
// a name share one label, because there are too many of them.
func (n networks) label(c idle.Class) []string {
	network := "other"
	if n.known[c.Network] {
		network = c.Network
	}
	return []string{c.Transport.String(), c.Access.String(), network}
}

// class returns the class of a client. A private address without a name belongs to a
// proxy or a load balancer. Many networks are behind it and cannot be told apart, so the
// address is ignored.
func (n networks) class(kind idle.Transport, ip netip.Addr, access idle.Access) idle.Class {
	name := n.find(ip)
	if name == "" && (!ip.IsGlobalUnicast() || ip.IsPrivate()) {
		ip = netip.Addr{}
	}
	return heartbeat.ClassOf(kind, ip, access, name)
}

// An address is the remote end of a connection.
type address struct {
	ip   netip.Addr
	port uint16
}

func addressOf(a net.Addr) address {
	var at netip.AddrPort
	switch a := a.(type) {
	case *net.TCPAddr:
		at = a.AddrPort()
	case *net.UDPAddr:
		at = a.AddrPort()
	}
	return address{ip: at.Addr().Unmap().WithZone(""), port: at.Port()}
}
