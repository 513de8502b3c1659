package proxy

import (
	"cmp"
	"iter"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

const forwardedFor = "X-Forwarded-For"

// cdnHeaders are where the large CDNs repeat the viewer's address. Unlike X-Forwarded-For, they pass through a proxy that
// does not trust the CDN, such as Caddy by default. They only help CheckTrust, and never decide who the client is.
var cdnHeaders = []string{"Cf-Connecting-Ip", "Fastly-Client-Ip", "True-Client-Ip"}

// Client returns the address of the client that sent r. If the proxy does not report the port, it is 0 or the proxy's own.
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

		if reported := LastHop(r).Addr(); looksLikeProxy(peer.Addr(), reported) {
			p.untrusted.noteIgnored(peer, reported)
		}
		if len(p.trusted) > 0 {
			p.warnUnexpected.Do(func() {
				p.log.Warn("ignored X-Forwarded-For from an address that is not trusted; if that is your proxy, add its network to proxy.trusted", "remote", r.RemoteAddr)
			})
		}
		return peer
	}

	client, reported := p.lastUntrustedHop(r)
	if !client.IsValid() {
		p.warnMissing.Do(func() {
			p.log.Warn("no address in X-Forwarded-For from a trusted address, which now counts as the client; if that is your proxy, let it append this header, or use proxy.protocol", "remote", r.RemoteAddr)
		})
		return peer
	}

	if looksLikeProxy(client.Addr(), reported) {
		// NoteUser needs a port to tell this connection from the others of the same address.
		client = netip.AddrPortFrom(client.Addr(), cmp.Or(client.Port(), peer.Port()))
		p.untrusted.noteIgnored(client, reported)
	}
	return client
}

// lastUntrustedHop returns the client of a trusted proxy, and the address that this client reports as its own client, if any.
// If all hops are trusted, the client is the first one.
func (p *Proxies) lastUntrustedHop(r *http.Request) (client netip.AddrPort, reported netip.Addr) {
	for hop := range hops(r) {
		if client.IsValid() && !p.trusted.Contains(client.Addr()) {
			return client, hop.Addr()
		}
		client = hop
	}

	for _, name := range cdnHeaders {
		if value := r.Header.Get(name); value != "" {
			return client, parseHop(value).Addr()
		}
	}
	return client, netip.Addr{}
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
