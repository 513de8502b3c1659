package proxy

import (
	"fmt"
	"hash/maphash"
	"net"
	"net/netip"
	"slices"
	"sync"
)

const (
	// pendingSlots bounds the connections that are remembered between their request and their token.
	pendingSlots = 4096
	// recentUsers is how many of the latest users are judged.
	recentUsers = 100
	// minForwarded is how many different addresses an untrusted proxy must have forwarded for them.
	minForwarded = 10
)

// An untrustedDetector finds out whether most users come through a proxy that is not trusted. Anybody can send
// X-Forwarded-For, so it counts only connections that go on to present a valid token, and each user once.
type untrustedDetector struct {
	seed maphash.Seed

	mu      sync.Mutex    // guards the fields below
	pending []ignoredHop  // by the hash of the peer; nil until a header is ignored
	recent  []userArrival // oldest first
}

// An ignoredHop is a request whose report of a client was ignored.
type ignoredHop struct {
	peer   netip.AddrPort // what Client has returned
	client netip.Addr
}

type userArrival struct {
	user uint64     // a hash
	hop  ignoredHop // zero: the user came directly, or through a trusted proxy
}

func (d *untrustedDetector) slot(peer netip.AddrPort) *ignoredHop {
	return &d.pending[maphash.Comparable(d.seed, peer)%pendingSlots]
}

// looksLikeProxy reports whether sender, which reports the address client, may be a proxy that the operator should trust.
func looksLikeProxy(sender, client netip.Addr) bool {
	// Loopback has no limit of connections.
	if sender.IsLoopback() || !client.IsValid() || client == sender {
		return false
	}

	// A public address with private clients is the web proxy of the viewers' company.
	return sender.IsPrivate() || !client.IsPrivate()
}

func (d *untrustedDetector) noteIgnored(peer netip.AddrPort, client netip.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pending == nil {
		d.pending = make([]ignoredHop, pendingSlots)
	}
	*d.slot(peer) = ignoredHop{peer, client}
}

// NoteUser records that a user has presented a valid token, on a connection for which Client has returned remote.
func (p *Proxies) NoteUser(user string, remote net.Addr) {
	d := &p.untrusted
	arrival := userArrival{user: maphash.String(d.seed, user)}

	d.mu.Lock()
	defer d.mu.Unlock()
	if tcp, ok := remote.(*net.TCPAddr); ok && d.pending != nil {
		peer := canonical(tcp.AddrPort().Addr(), tcp.AddrPort().Port())
		if hop := d.slot(peer); hop.peer == peer {
			arrival.hop = *hop
			*hop = ignoredHop{}
		}
	}

	d.recent = slices.DeleteFunc(d.recent, func(a userArrival) bool { return a.user == arrival.user })
	if len(d.recent) == recentUsers {
		d.recent = slices.Delete(d.recent, 0, 1)
	}
	d.recent = append(d.recent, arrival)
}

// CheckTrust returns an error if most of the latest users have come through proxies that are not trusted.
func (p *Proxies) CheckTrust() error {
	d := &p.untrusted
	d.mu.Lock()
	defer d.mu.Unlock()

	forwarded := 0
	clients := map[netip.Addr]bool{}
	var proxy netip.Addr
	for _, arrival := range d.recent {
		if hop := arrival.hop; hop.peer.IsValid() {
			forwarded++
			clients[hop.client] = true
			proxy = hop.peer.Addr()
		}
	}

	if len(clients) < minForwarded || 2*forwarded <= len(d.recent) {
		return nil
	}
	return fmt.Errorf("most users come through a proxy that is not trusted, such as %s, and share its limits for one address; if it is yours, add its network to proxy.trusted", proxy)
}
