package proxy

import (
	"iter"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

const forwardedFor = "X-Forwarded-For"

// Client returns the address of the client that sent r. The port is 0 if the proxy does not report it.
//
// Each proxy appends its peer to X-Forwarded-For, so the client is the last address that is not
// trusted. The client may have forged all addresses before that one. With the PROXY protocol the header
// is ignored, because such a balancer passes the client's headers on without reading them.
func (p *Proxies) Client(r *http.Request) netip.AddrPort {
	peer := parseHop(r.RemoteAddr)
	if p.protocol {
		return peer
	}
	if !p.trusted.Contains(peer.Addr()) {
		if r.Header.Get(forwardedFor) == "" {
			return peer
		}

		p.untrusted.noteIgnored(peer, LastHop(r).Addr())
		if len(p.trusted) > 0 {
			p.warnUnexpected.Do(func() {
				p.log.Warn("ignored X-Forwarded-For from an address that is not trusted; if that is your proxy, add its network to proxy.trusted", "remote", r.RemoteAddr)
			})
		}
		return peer
	}

	var client netip.AddrPort
	for client = range hops(r) {
		if !p.trusted.Contains(client.Addr()) {
			break
		}
	}
	if client.IsValid() {
		return client
	}

	p.warnMissing.Do(func() {
		p.log.Warn("no address in X-Forwarded-For from a trusted address, which now counts as the client; if that is your proxy, let it append this header, or use proxy.protocol", "remote", r.RemoteAddr)
	})
	return peer
}

// LastHop is Client for a process that is reachable only through one proxy, whose address is not known.
func LastHop(r *http.Request) netip.AddrPort {
	for hop := range hops(r) {
		return hop
	}
	return parseHop(r.RemoteAddr)
}

// hops yields the addresses in X-Forwarded-For from the right, until an entry is not an address.
func hops(r *http.Request) iter.Seq[netip.AddrPort] {
	return func(yield func(netip.AddrPort) bool) {
		for _, line := range slices.Backward(r.Header.Values(forwardedFor)) { // HAProxy adds a line of its own
			for end := len(line); end >= 0; {
				comma := strings.LastIndexByte(line[:end], ',')
				if hop := parseHop(line[comma+1 : end]); !hop.IsValid() || !yield(hop) {
					return
				}
				end = comma
			}
		}
	}
}

// parseHop reads an address with or without a port. The result is not valid if text is neither.
func parseHop(text string) netip.AddrPort {
	text = strings.TrimSpace(text)
	if at, err := netip.ParseAddrPort(text); err == nil {
		return canonical(at.Addr(), at.Port())
	}
	ip, _ := netip.ParseAddr(strings.Trim(text, "[]"))
	return canonical(ip, 0)
}
