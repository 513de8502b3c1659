package dialer

import (
	"context"
	"net"
	"net/netip"
	"sync"
)

// A Lookup queries DNS, as net.Resolver.LookupNetIP does.
type Lookup = func(ctx context.Context, network, host string) ([]netip.Addr, error)

// An AddressCache remembers the IP addresses that names resolved to last, as resolvers
// that serve stale data do (RFC 8767). The zero value is empty.
type AddressCache struct {
	mu    sync.Mutex        // guards the field below
	hosts map[string]string // IP by name
}

// Learn resolves the host of each address. If a name cannot be resolved, the cache keeps
// the IP address that it has.
func (c *AddressCache) Learn(ctx context.Context, resolve Lookup, addresses []string) {
	for _, address := range addresses {
		host, _, err := net.SplitHostPort(address)
		if err != nil || net.ParseIP(host) != nil {
			continue
		}
		if ips, err := resolve(ctx, "ip", host); err == nil && len(ips) > 0 {
			c.Note(host, ips[0].Unmap().String())
		}
	}
}

// Note stores the IP address of a host.
func (c *AddressCache) Note(host, ip string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hosts == nil {
		c.hosts = map[string]string{}
	}
	c.hosts[host] = ip
}

// Known returns address with its host name replaced by the cached IP address, and false
// if there is none.
func (c *AddressCache) Known(address string) (string, bool) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	ip, ok := c.hosts[host]
	return net.JoinHostPort(ip, port), ok
}

// Dial returns a Dial that also tries the cached IP address.
func (c *AddressCache) Dial(dial Dial) Dial {
	return func(ctx context.Context, address string) (net.Conn, error) {
		if known, ok := c.Known(address); ok {
			return Race(ctx, dial, address, known)
		}
		return dial(ctx, address)
	}
}
