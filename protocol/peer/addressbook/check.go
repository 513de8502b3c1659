package addressbook

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

const (
	// checkEvery is the time between two checks of all addresses. A check costs one TLS handshake for each peer.
	checkEvery = 10 * time.Second
	// pollEvery is how often the list of peers is compared, and changes are saved.
	pollEvery = time.Second
	// probeTimeout bounds one connection of a check.
	probeTimeout = 5 * time.Second

	// brokenAfter is how long an address may fail that has worked since its node started.
	brokenAfter = 20 * time.Second
	// startGrace is how long any other address may fail. After a pod has moved, DNS and load balancers need minutes to follow.
	startGrace = 5 * time.Minute
)

var errOtherNode = errors.New("wrong node")

// A Fault is an advertised address that does not lead to its node, although the node runs.
type Fault struct {
	Peer
	// HasWorked is false if this process has never reached the node there. The address may then be right for all others,
	// as when two machines are behind one NAT.
	HasWorked bool
}

// Faults returns the broken addresses, sorted.
func (b *Book) Faults() (faults []Fault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, address := range slices.Sorted(maps.Keys(b.entries)) {
		if e := b.entries[address]; e.Broken && !e.failedSince.IsZero() {
			faults = append(faults, Fault{Peer{address, e.Name}, e.Resolved != ""})
		}
	}
	return faults
}

// Run checks the peers' addresses and saves those that work, until ctx ends. Call it once.
func (b *Book) Run(ctx context.Context, dial dialer.Dial) {
	defer b.save()

	var checked []Peer
	var checkedAt time.Time
	for {
		// Without any peers, the cluster's state may not be loaded yet, so keep what the file has.
		peers := b.cfg.Peers()
		changed := !slices.Equal(peers, checked)
		if changed && len(peers) > 0 {
			b.keepOnly(peers)
		}

		if changed || time.Since(checkedAt) >= checkEvery {
			checked = peers
			checkedAt = time.Now()

			var checks sync.WaitGroup
			for _, peer := range peers {
				checks.Go(func() { b.check(ctx, dial, peer) })
			}
			checks.Wait()
		}
		b.save()

		select {
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return
		}
	}
}

// keepOnly forgets former peers, and reports the overrides that apply to none of the current ones.
func (b *Book) keepOnly(peers []Peer) {
	isPeer := func(address string) bool {
		return slices.ContainsFunc(peers, func(p Peer) bool { return p.Address == address })
	}
	for address := range b.cfg.Overrides {
		if !isPeer(address) {
			b.cfg.Log.Warn("no other core node advertises an address that is overridden; correct the override, or remove it", "address", address, "peers", peers)
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.entries, func(address string, _ entry) bool { return !isPeer(address) })
	maps.DeleteFunc(b.sources, func(name, _ string) bool {
		return !slices.ContainsFunc(peers, func(p Peer) bool { return p.Name == name })
	})
}

// check opens new connections to a peer, as this process would after a restart, and updates the peer's entry.
func (b *Book) check(ctx context.Context, dial dialer.Dial, peer Peer) {
	e, remembered := b.lookUp(peer.Address)
	target := b.cfg.Overrides.Apply(peer.Address)
	overridden := target != peer.Address

	e.route = ""
	found, err := b.probe(ctx, dial, peer, target)

	isNewAddress := err == nil && found.Address != peer.Address && found.Address != e.Resolved
	if isNewAddress && b.cfg.IsMember != nil && !b.cfg.IsMember(ctx, peer, found.Address) {
		err = fmt.Errorf("%s leads to %s, which does not respond as a member of this cluster", target, found.Address)
	}
	if err == nil {
		e.route = target
	}
	if !overridden && err != nil {
		e.route = b.find(ctx, dial, Peer{peer.Address, e.Name}, remembered)
	}

	// If another node has this one's address, the two may have swapped. Without them there may be no quorum to record that.
	if !overridden && e.route == "" && errors.Is(err, errOtherNode) {
		var others []string
		for _, other := range b.cfg.Peers() {
			if other.Address != peer.Address {
				others = append(others, other.Address)
			}
		}
		e.swapped = b.find(ctx, dial, Peer{peer.Address, e.Name}, others)
		e.route = e.swapped
	}

	started := e.started
	runs := e.route != ""
	if b.cfg.Started != nil {
		started, runs = b.cfg.Started(ctx, peer)
	}
	if ctx.Err() != nil {
		return
	}

	switch {
	case err == nil:
		e = entry{Name: found.Name, Resolved: found.Address, route: e.route, started: started, workedWith: started}
	case !runs, b.isExpiry(err): // neither says anything about the address
		e.failedSince = time.Time{}
	case e.noteFailure(started, time.Now()):
		b.cfg.Log.Warn("new connections to a core node's address fail, although the node runs", "node", e.Name, "address", target, "using", e.route, "error", err)
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.entries[peer.Address] = e
}

// isExpiry reports whether a probe has failed because this process or the peer has an expired certificate.
func (b *Book) isExpiry(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired || time.Now().After(b.cfg.Credentials().Expires())
}

// find returns the first of some addresses at which a peer accepts connections, or "".
func (b *Book) find(ctx context.Context, dial dialer.Dial, want Peer, candidates []string) string {
	for _, candidate := range candidates {
		if _, err := b.probe(ctx, dial, want, candidate); err == nil {
			return candidate
		}
	}
	return ""
}

// noteFailure records that the advertised address of a running node has failed. It reports whether that makes it broken.
func (e *entry) noteFailure(started int64, now time.Time) bool {
	if e.failedSince.IsZero() || started != e.started {
		e.failedSince = now
	}
	e.started = started

	limit := startGrace
	if e.Resolved != "" && e.workedWith == started {
		limit = brokenAfter
	}

	breaks := !e.Broken && now.Sub(e.failedSince) >= limit
	e.Broken = e.Broken || breaks
	return breaks
}

// probe checks that a peer accepts new connections at an address. It returns the peer's name, and the address with
// its host name resolved.
func (b *Book) probe(ctx context.Context, dial dialer.Dial, want Peer, address string) (found Peer, _ error) {
	ctx, cancel := context.WithTimeout(dialer.WithWanted(ctx, want.Address), probeTimeout)
	defer cancel()

	raw, err := dial(ctx, address)
	if err != nil {
		return found, err
	}
	defer func() { _ = raw.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer stop()

	secure := b.cfg.Credentials().ClientConfig(pki.Core, "h2")
	secure.ServerName, _, _ = net.SplitHostPort(want.Address) // not used for verification; proxies may route by it
	conn := tls.Client(raw, secure)

	// A gRPC server speaks first, once it has accepted this process's certificate.
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		return found, fmt.Errorf("handshake with %s: %w", address, cmp.Or(ctx.Err(), err))
	}

	id, err := pki.PeerIdentity(conn.ConnectionState())
	if err != nil {
		return found, err
	}
	if want.Name != "" && id.Name != want.Name {
		return found, fmt.Errorf("%w: %s leads to core node %s, not to %s", errOtherNode, address, id.Name, want.Name)
	}

	found = Peer{address, id.Name}
	if host, _, _ := net.SplitHostPort(address); net.ParseIP(host) == nil {
		found.Address = raw.RemoteAddr().String()
	}
	return found, nil
}
