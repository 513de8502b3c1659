// Package addressbook reaches core nodes whose advertised addresses have stopped working: after a pod has moved, while
// DNS is down, or because a name now points at a CDN. It remembers where each node was, also across a restart, and
// tells when an advertised address is broken.
//
// It only chooses where to connect. The caller still makes its own TLS handshake, and a node's advertised address
// changes only through the log.
package addressbook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// substituteTimeout bounds a dial's attempt at a remembered address. Often nothing responds there any more, and the
// caller should soon try the advertised one again.
const substituteTimeout = 2 * time.Second

// A Peer is a core node.
type Peer struct {
	Address string // the one that it advertises
	Name    string // as in its certificate; empty: unknown
}

// Config is what a Book needs.
type Config struct {
	File      string // where the addresses are saved; empty: nowhere
	Overrides Overrides
	Log       *slog.Logger

	// Credentials returns this process's certificate. Only Run and Dial call it.
	Credentials func() *pki.Credentials
	// Peers returns the core nodes, without this process's own: behind NAT, a machine often cannot reach its own address.
	Peers func() []Peer
	// Started asks a peer, over a connection that is already open, when its process has started. It returns false if the
	// peer does not respond. If Started is nil, a peer counts as running only while a remembered address works.
	Started func(context.Context, Peer) (unixMS int64, ok bool)
	// IsMember reports whether the node at an IP address accepts this process's cluster. A restored copy has the peer's
	// certificate too. If IsMember is nil, the certificate is enough.
	IsMember func(ctx context.Context, peer Peer, address string) bool
}

// A Book knows where core nodes can be reached. Its methods are safe for concurrent use.
type Book struct {
	cfg Config

	// Owned by Run.
	saved       []byte // the content of the file
	saveWarning rate.Sometimes

	mu      sync.Mutex        // guards the fields below
	entries map[string]entry  // by advertised address
	sources map[string]string // the IP address from which a node last connected, by its name
}

// An entry is what is known about one advertised address. The exported fields are saved.
type entry struct {
	Name     string `json:"name,omitempty"`     // of the node
	Resolved string `json:"resolved,omitempty"` // where the advertised address led when it last worked
	Broken   bool   `json:"broken,omitempty"`   // it was found broken, and has not worked since

	route       string    // where the last check found the node: at the advertised address, its override, or a remembered one
	swapped     string    // the address of another peer, if the last check found the node there
	started     int64     // when the node's process had started, at the last check
	workedWith  int64     // the value of started when the advertised address last worked
	failedSince time.Time // since when only the advertised address fails; zero: it works, or the node is down
}

// Open returns a book with the saved addresses. A missing or damaged file counts as empty.
func Open(cfg Config) *Book {
	b := &Book{cfg: cfg, entries: map[string]entry{}, sources: map[string]string{}}
	b.saveWarning.Interval = time.Minute
	b.load()
	return b
}

// NoteSource stores the IP address from which a core node has connected. The caller must have accepted its cluster's id.
func (b *Book) NoteSource(name string, from net.Addr) {
	host, _, err := net.SplitHostPort(from.String())
	if err != nil {
		return // not a network address
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.sources[name] = host
}

// lookUp returns the entry of an advertised address, and the other addresses at which its node may be.
func (b *Book) lookUp(address string) (_ entry, remembered []string) {
	peers := b.cfg.Peers()
	b.mu.Lock()
	defer b.mu.Unlock()

	// What is known about a node says nothing about another one that has taken over its address.
	e := b.entries[address]
	i := slices.IndexFunc(peers, func(p Peer) bool { return p.Address == address && p.Name != "" })
	if i >= 0 && peers[i].Name != e.Name {
		e = entry{Name: peers[i].Name}
	}

	_, port, _ := net.SplitHostPort(address) // an invalid address fails when it is dialled
	if source := b.sources[e.Name]; source != "" {
		remembered = append(remembered, net.JoinHostPort(source, port))
	}
	if e.Resolved != "" {
		remembered = append(remembered, e.Resolved)
	}
	if e.swapped != "" {
		remembered = append(remembered, e.swapped)
	}
	return e, slices.DeleteFunc(slices.Compact(remembered), func(other string) bool { return other == address })
}

// Expand replaces each advertised address by the one at which the last check found its node, or else by all at which the
// node may be. It is for callers that can use any core node, and try the addresses themselves.
func (b *Book) Expand(addresses []string) (all []string) {
	for _, address := range addresses {
		e, remembered := b.lookUp(address)
		if e.route != "" {
			all = append(all, e.route)
		} else {
			all = append(all, b.cfg.Overrides.Apply(address))
			all = append(all, remembered...)
		}
	}
	return all
}

// Dial returns a Dial for advertised addresses. If one does not respond at once, it also tries the remembered ones.
func (b *Book) Dial(dial dialer.Dial) dialer.Dial {
	return func(ctx context.Context, address string) (net.Conn, error) {
		e, remembered := b.lookUp(address)
		candidates := append([]string{address}, remembered...)
		if override, ok := b.cfg.Overrides[address]; ok {
			candidates = []string{override}
		} else if slices.Contains(remembered, e.route) {
			// The advertised address may accept connections and then hang, so it must not get the first try.
			candidates = append([]string{e.route}, slices.DeleteFunc(candidates, func(c string) bool { return c == e.route })...)
		}
		if len(candidates) == 1 && candidates[0] == address {
			return dial(ctx, address)
		}

		return dialer.Race(ctx, func(ctx context.Context, candidate string) (net.Conn, error) {
			ctx = dialer.WithWanted(ctx, address)
			if candidate == address || candidate == e.route {
				return dial(ctx, candidate)
			}

			// Another core node may have got this IP address, and would pass the caller's handshake.
			ctx, cancel := context.WithTimeout(ctx, substituteTimeout)
			defer cancel()
			if _, err := b.probe(ctx, dial, Peer{address, e.Name}, candidate); err != nil {
				return nil, err
			}
			return dial(ctx, candidate)
		}, candidates...)
	}
}

// Overrides has, by advertised address, the address that an operator wants dialled instead.
type Overrides map[string]string

// Validate returns an error for each entry that is not a pair of addresses.
func (o Overrides) Validate() error {
	isAddress := func(text string) bool {
		host, port, err := net.SplitHostPort(text)
		return err == nil && host != "" && port != ""
	}

	var errs []error
	for advertised, override := range o {
		if !isAddress(advertised) || !isAddress(override) {
			errs = append(errs, fmt.Errorf("%q: use a node's advertised host:port and the one to dial, as in chat2.example.com:7000=10.0.0.2:7000", advertised+"="+override))
		}
	}
	return errors.Join(errs...)
}

// Apply returns the address to dial for an advertised one.
func (o Overrides) Apply(address string) string {
	if override, ok := o[address]; ok {
		return override
	}
	return address
}

// Dial returns dial with the overrides applied, for nodes that are not members yet.
func (o Overrides) Dial(dial dialer.Dial) dialer.Dial {
	if dial == nil {
		dial = dialer.TCP
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		return dial(dialer.WithWanted(ctx, address), o.Apply(address))
	}
}
