// Package session is the server's side of client connections: it authenticates clients,
// checks their rights and answers their commands. A session has no goroutine and no timer
// of its own. The transport calls it with frames, the hub with the results of joins,
// upstream with core's answers, and the server's wheel when something is due.
package session

import (
	"context"
	"fmt"
	"hash/maphash"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/limit"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/peer/idle"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Verifier turns a token into claims. An error is a *protocol.Error with a
// close code.
type Verifier interface {
	Verify(ctx context.Context, token string) (*auth.Claims, error)
}

// A Host is a Verifier that also admits guests, who have no token. A guest who reconnects
// keeps its user, because core recognises a retried message by its user and key.
type Host interface {
	Verifier
	// Welcome is Verify for a client that names its previous user in was; "" if it names none. The
	// claim is accepted only for guests.
	Welcome(ctx context.Context, token, was string) (*auth.Claims, error)
}

// A Server manages all sessions of an edge.
type Server struct {
	// Set by New, never changed.
	cfg    Config
	core   *upstream.Client
	hub    *hub.Hub
	verify Verifier
	log    *slog.Logger
	met    *metrics

	addresses      *limit.Counter
	users          *users
	pages          *limit.Table
	services       *limit.Table // calls of applications' servers
	reactions      *limit.Table // by user and room
	rates          rates
	slow           slowRooms
	reading        chan struct{} // holds one element for each page being read
	moderationFeed *moderationFeed
	revoked        revocations

	waitingPublishes atomic.Int64 // publishes in the check queues of all sessions, and one for each running release
	waitingBytes     atomic.Int64

	count       atomic.Int64
	draining    atomic.Bool
	lastRouting atomic.Pointer[clientRouting] // result for the last control state that was checked
	clock       atomic.Int64                  // steady.Nano, as of the wheel's last tick
	closes      closeRate
	wheel       wheel

	networks     networks
	classes      *heartbeat.Classes
	rules        [idle.NumTransports]heartbeat.Rules // by transport
	browserRules heartbeat.Rules                     // of WebTransport in browsers
	seed         maphash.Seed
	alarmed      atomic.Int64 // steady.Nano: when a class last discarded its estimate
	alarmPending atomic.Bool  // an alarm was raised, and the sessions have not been scheduled yet
	rushing      sync.Mutex   // guards the field below
	rush         heartbeat.Rush

	ctx    context.Context //nolint:containedctx // the server's lifetime, for work that sessions start
	cancel context.CancelFunc
	done   sync.WaitGroup
}

// New starts the server's goroutines; Close stops them.
func New(cfg Config, core *upstream.Client, rooms *hub.Hub, verify Verifier, log *slog.Logger, reg prometheus.Registerer) (*Server, error) {
	cfg = cfg.withDefaults()
	s := &Server{
		cfg: cfg, core: core, hub: rooms, verify: verify, log: log,
		addresses: limit.NewCounter(cfg.PerAddress, maxCounted),
		users:     newUsers(cfg.PerUser),
		pages:     limit.NewTable(float64(cfg.ReadRate), cfg.ReadBurst, maxRateKeys),
		services:  limit.NewTable(float64(cfg.ServiceRate), cfg.ServiceBurst, maxRateKeys),
		reactions: limit.NewTable(reactionRate, reactionBurst, maxRateKeys),
		reading:   make(chan struct{}, cfg.Reads),
	}
	var err error
	if s.networks, err = newNetworks(cfg.Pace.Networks); err != nil {
		return nil, err
	}
	s.classes, s.seed = heartbeat.NewClasses(0), maphash.MakeSeed()
	for kind := range s.rules {
		s.rules[kind] = heartbeat.RulesFor(idle.Transport(kind), false, cfg.Pace.Floor, cfg.Pace.Cap)
	}
	s.browserRules = heartbeat.RulesFor(idle.WebTransport, true, cfg.Pace.Floor, cfg.Pace.Cap)
	s.rates.init()
	s.moderationFeed = newModerationFeed(s)
	met, err := newMetrics(reg, s)
	if err != nil {
		return nil, fmt.Errorf("register session metrics: %w", err)
	}
	s.met = met
	s.ctx, s.cancel = context.WithCancel(context.Background())
	now := time.Now()
	s.clock.Store(steady.Nano(now))
	s.wheel.init(now)
	s.done.Go(s.runWheel)
	s.done.Go(s.watchRegion)
	s.done.Go(s.watchPolicies)
	s.done.Go(s.watchCore)
	s.done.Go(s.watchDisconnects)
	if !cfg.Pace.Fixed {
		s.done.Go(s.shareNetworks)
	}
	if cfg.Outage != nil {
		cfg.Outage.After(s.restored)
	}
	return s, nil
}

// Close waits for everything that the sessions have started. All connections must be
// closed before.
func (s *Server) Close() {
	s.cancel()
	s.done.Wait()
}

// Count returns the number of connected clients; 0 for a nil Server.
func (s *Server) Count() int {
	if s == nil {
		return 0
	}
	return int(s.count.Load())
}

// Accept creates the session for a new connection, or refuses the connection at as little
// cost as possible. The transports call it.
func (s *Server) Accept(conn transport.Conn) transport.Handler {
	info := conn.Info()
	var err *protocol.Error
	address := countedAddress(info.Remote)
	switch {
	case s.draining.Load():
		err = errStopping()
	case s.RedirectsClients():
		err = errLeft()
	case s.cfg.MaxConnections > 0 && s.count.Load() >= int64(s.cfg.MaxConnections):
		err = protocol.Errorf(protocol.CloseEdgeFull, "this edge is full; connect to another one")
	case address != "" && !s.addresses.Acquire(address):
		err = protocol.Errorf(protocol.CloseAddressLimit, "too many connections from this address")
	}
	if err != nil {
		s.met.closed.WithLabelValues(err.Code.Name()).Inc()
		conn.CloseWith(s.CloseImage(info.Format, info.Kind().UDP, err), err.Code)
		return nil
	}
	s.count.Add(1)
	s.met.sessions.WithLabelValues(info.Transport).Inc()
	c := &Session{srv: s, conn: outageConn{conn, s.cfg.Outage}, format: info.Format, address: address, transport: info.Transport}
	now := s.clock.Load()
	c.seen.Store(now)
	c.sent.Store(now)
	c.budget, c.budgetAt = int32(s.cfg.FrameBurst), now
	s.wheel.add(c, steady.Time(now).Add(s.cfg.Heartbeat))
	return c
}

// countedAddress returns the key by which connections are counted. It is empty for
// loopback, where all clients of a local proxy, or an operator's tests, have one address.
func countedAddress(addr net.Addr) string {
	switch a := addr.(type) {
	case *net.TCPAddr:
		if a.IP.IsLoopback() {
			return ""
		}
	case *net.UDPAddr:
		if a.IP.IsLoopback() {
			return ""
		}
	}
	return limit.AddressKey(addr)
}

// CloseImage returns a close frame. If the client may reconnect, it says when and where.
// udp says whether the client has connected over UDP. The transports use it too.
func (s *Server) CloseImage(f transport.Format, udp bool, err *protocol.Error) []byte {
	frame := &wire.Close{Code: uint32(err.Code), Name: err.Code.Name(), Message: err.Message}
	if err.Code.Reconnect() {
		frame.Reconnect = s.hint(udp, err.Code.Name(), err.RetryAfter)
	}
	return f.AppendImage(nil, protocol.AppendServer(nil, f.Encoding(), &wire.ServerFrame{Body: &wire.ServerFrame_Close{Close: frame}}))
}

// hint says how long a disconnected client should wait before it reconnects. The more
// clients were disconnected recently, the longer the range, so that they do not all
// reconnect at once.
func (s *Server) hint(udp bool, reason string, atLeastMS int64) *wire.Reconnect {
	wait := minHintWait + time.Duration(s.closes.add(time.Now())*hintPerClose)*time.Millisecond
	least := uint64(max(atLeastMS, 0))
	return &wire.Reconnect{
		Reason: reason, WaitMinMs: least, WaitMaxMs: least + uint64(min(wait, maxHintWait).Milliseconds()), Endpoints: s.OtherEndpoints(udp),
	}
}

// closeRate counts recent closes.
type closeRate struct {
	mu    sync.Mutex // guards the fields below
	count int64
	since time.Time
}

func (c *closeRate) add(now time.Time) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.since) > closeWindow {
		c.count, c.since = 0, now
	}
	c.count++
	return c.count
}
