package outbound

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
)

const (
	// nextAddressDelay is the head start of each IP address over the next one (RFC 8305).
	nextAddressDelay = 300 * time.Millisecond
	// optionalLookupTimeout bounds the lookup of a name that the proxy resolves, because local DNS may never respond for it.
	optionalLookupTimeout = time.Second
)

// A connector opens the connections of one client, directly or through the proxy.
type connector struct {
	network      *Network
	checkAddress AddressCheck  // may be nil
	timeout      time.Duration // of a tunnel; 0: the default
	lookup       dialer.Lookup
	dial         func(ctx context.Context, network, address string) (net.Conn, error)
}

// open is the DialContext of the client's transport.
func (c *connector) open(ctx context.Context, _, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	encrypted := ctx.Value(plaintextKey{}) == nil

	switch {
	case c.checkAddress != nil:
		return c.openChecked(ctx, host, port, encrypted)
	case encrypted && c.network.usesProxy(host):
		return c.tunnel(ctx, address)
	}
	return c.dial(ctx, "tcp", address) // for plain HTTP, net/http has already chosen between the proxy and the server
}

// openChecked connects to an IP address that the address check permits. The proxy gets that address too, and not the
// name, because the name could resolve differently there.
func (c *connector) openChecked(ctx context.Context, host, port string, encrypted bool) (net.Conn, error) {
	proxied := c.network.usesProxy(host)
	if proxied && domainName.MatchString(canonicalName(host)) && c.network.proxyResolves.contain(host) {
		if err := c.checkName(ctx, host, encrypted); err != nil {
			return nil, err
		}
		return c.tunnel(ctx, net.JoinHostPort(host, port))
	}

	addresses, err := c.resolve(ctx, host)
	if err != nil && proxied {
		return nil, fmt.Errorf("%w; if only the proxy can resolve this name, add it to outbound.proxy_resolves", err)
	}
	if err != nil {
		return nil, err
	}

	var permitted []netip.Addr
	var refusals []error
	for _, ip := range addresses {
		if err := c.checkAddress(ip, encrypted); err != nil {
			refusals = append(refusals, err)
		} else {
			permitted = append(permitted, ip.Unmap())
		}
	}

	conn, failures := firstToConnect(ctx, permitted, func(ctx context.Context, ip netip.Addr) (net.Conn, error) {
		address := net.JoinHostPort(ip.String(), port)
		if !proxied || !c.network.usesProxy(ip.String()) {
			return c.dial(ctx, "tcp", address)
		}

		conn, err := c.tunnel(ctx, address)
		if errors.Is(err, errDenied) && host != ip.String() {
			err = fmt.Errorf("%w. If the proxy allows only names, add %s to outbound.proxy_resolves", err, host)
		}
		return conn, err
	})
	if conn == nil {
		return nil, errors.Join(append(refusals, failures...)...)
	}
	return conn, nil
}

// checkName checks a name that the proxy will resolve, as far as this machine can.
func (c *connector) checkName(ctx context.Context, host string, encrypted bool) error {
	ctx, cancel := context.WithTimeout(ctx, optionalLookupTimeout)
	defer cancel()

	addresses, err := c.resolve(ctx, host)
	if err != nil && !encrypted {
		return fmt.Errorf("%w; the name may be in a public network, where others can read http; use https", err)
	}

	// The proxy may choose any of the addresses.
	for _, ip := range addresses {
		if err := c.checkAddress(ip, encrypted); err != nil {
			return err
		}
	}
	return nil
}

// resolve returns at least one address, or an error.
func (c *connector) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}

	addresses, err := c.lookup(ctx, "ip", host)
	if err == nil && len(addresses) == 0 {
		return nil, fmt.Errorf("the name %s has no IP address", host)
	}
	return addresses, err
}

// firstToConnect tries the addresses in order. It starts the next attempt early if one hangs, so that a broken address
// does not use up the request's time. It returns one connection, or else the errors of all attempts.
func firstToConnect(ctx context.Context, addresses []netip.Addr, connect func(context.Context, netip.Addr) (net.Conn, error)) (winner net.Conn, failures []error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result)

	for running := 0; running > 0 || len(addresses) > 0; {
		var startNext <-chan time.Time
		if len(addresses) > 0 {
			ip := addresses[0]
			addresses = addresses[1:]
			startNext = time.After(nextAddressDelay)

			running++
			go func() {
				conn, err := connect(ctx, ip)
				results <- result{conn, err}
			}()
		}

		select {
		case <-startNext:
		case r := <-results:
			running--
			switch {
			case r.err != nil:
				failures = append(failures, r.err)
			case winner != nil:
				_ = r.conn.Close()
			default:
				winner = r.conn
				addresses = nil
				cancel()
			}
		}
	}
	return winner, failures
}
