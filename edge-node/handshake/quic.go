package handshake

import (
	"context"
	"crypto/tls"
	"errors"
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
)

// A QUIC handshake has state while it waits, and its client gives up after 2.5 s of silence. So it begins only if its
// scheduler slot will come soon.
const (
	// maxQUICWait is the expected wait from which new connections are refused.
	maxQUICWait = time.Second
	// quicTimeout bounds the actual wait, which is longer if the estimate was wrong. After that time the SDKs try
	// their next endpoint, and soon give up on this one. The edge cannot see that, and would pay for the handshake in vain.
	quicTimeout = 1500 * time.Millisecond
	// proofFromWait is the expected wait from which clients must prove their address. Datagrams with a forged
	// source cannot, so they never make the queue long enough for a refusal.
	proofFromWait = maxQUICWait / 4
	// A refused client is remembered for at least rememberFor, which covers its retransmissions, unless
	// rememberedClients others are refused sooner.
	rememberFor       = 2500 * time.Millisecond
	rememberedClients = 4096
)

var errOverloaded = errors.New("this edge is overloaded; connect to another one")

// QUIC returns a copy of config whose handshakes wait for a scheduler slot after the ClientHello.
// config must have no GetConfigForClient.
func (g *Gate) QUIC(config *tls.Config) *tls.Config {
	config = config.Clone()
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if !g.admitQUIC(hello.Context()) {
			return nil, errOverloaded
		}
		return nil, nil
	}
	return config
}

// admitQUIC waits for the scheduler slot of a QUIC handshake, and reports whether it has come in time.
func (g *Gate) admitQUIC(ctx context.Context) bool {
	ctx, release := g.reserve(ctx, quicBytes)
	defer release()

	// quic-go reads no packets of this connection meanwhile, so a close is not seen.
	gone := func() bool { return false }
	begin := func() bool { return true }
	return g.admit(ctx, terms{cost: quicCost, timeout: quicTimeout, screened: true}, 0, gone, begin)
}

// A Screen refuses the QUIC connections that its Gate could not serve in time, so that their clients use another
// transport or wait. It implements transport.Screen.
type Screen struct {
	gate *Gate
	seed maphash.Seed

	mu           sync.Mutex
	newer, older map[uint64]bool // two generations of refused clients, by hash
	rotatedAt    time.Time       // when newer began
}

// Screen returns a Screen for a listener whose TLS configuration is from QUIC.
func (g *Gate) Screen() *Screen { return &Screen{gate: g, seed: maphash.MakeSeed()} }

// RefusesAll implements transport.Screen. It is also true while connected clients wait, because a viewer costs several
// times more over QUIC than over TCP.
func (s *Screen) RefusesAll() bool {
	return s.gate.opts.Scheduler.Behind() || s.gate.queue.expectedWait() >= maxQUICWait
}

// WantsProof implements transport.Screen.
func (s *Screen) WantsProof() bool {
	_, full := s.gate.full()
	return full || s.gate.queue.expectedWait() >= proofFromWait
}

// Refuses implements transport.Screen.
func (s *Screen) Refuses(client netip.AddrPort) bool {
	if s.RefusesAll() {
		if s.remember(client) {
			s.gate.shed(overload.CPU)
			s.gate.reportStarved()
		}
		return true
	}

	reason, excess := s.gate.isExcess()
	if excess && s.remember(client) {
		s.gate.shedExcess(reason)
	}
	return excess
}

// remember reports whether a refused client is new. One attempt to connect has several datagrams, but counts once.
func (s *Screen) remember(client netip.AddrPort) (isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if age := time.Since(s.rotatedAt); age >= rememberFor || len(s.newer) >= rememberedClients {
		s.older = s.newer
		if age >= 2*rememberFor {
			s.older = nil
		}
		s.newer = make(map[uint64]bool)
		s.rotatedAt = time.Now()
	}

	key := maphash.Comparable(s.seed, client)
	if s.newer[key] || s.older[key] {
		return false
	}
	s.newer[key] = true
	return true
}
