// Package api serves a core node's port: the gRPC services for edges, for other core nodes, for operators and for
// federation processes, and Raft's connections. It relays the edges' commands to the leaders and returns the results,
// feeds edges from this node's replicas, and does a leader's duties.
//
// It has no durable state. If a node stops, the edges send their unanswered commands again.
package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/peer/alive"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// ControlShard is the shard that holds the cluster's own state.
const ControlShard = 0

// Config is what a Server needs.
type Config struct {
	Self        *rpc.Node
	Cluster     Cluster
	Shards      []uint32 // including control
	Credentials *pki.Credentials
	// Dial opens connections to other nodes; nil means TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Clock is the one that the replicas use.
	Clock replica.Clock
	// LevelAfter is how long every node must have understood a new level before the cluster uses it.
	LevelAfter time.Duration
	// HoldsLevel returns the reason why the cluster must not use a new level yet, or "" if it may. nil: it always
	// may.
	HoldsLevel func() string
	// Replaced is called when a member's address is served by a cluster that was renewed from this one. The node must
	// end: what it acknowledges from then on would be lost.
	Replaced func(error)
}

// A Server is the service of one core node. The replica uses Applied, Restored and DialRaft. It is opened after New
// and then passed to Start.
type Server struct {
	// Set by New and Start, never changed.
	cfg     Config
	log     *slog.Logger
	metrics *metrics
	started time.Time
	tails   map[uint32]*tailCache
	node    *replica.Node
	dialer  *fallbackDialer
	peers   *peers
	grpc    *grpc.Server
	ctx     context.Context //nolint:containedctx // the server's life; Close ends it
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	running chan struct{} // closed by Start

	state        *state
	controlMoved chan struct{} // capacity 1: control has applied an entry
	historyReads chan struct{} // tokens
	feedReads    chan struct{} // tokens
	eventReads   chan struct{} // tokens
	fetches      chan struct{} // tokens
	pushes       chan struct{} // tokens
	nodeChanges  sync.Mutex    // held while a node is added or removed: one change at a time
	tablesAsked  sync.Map      // tableCopy → the version that is being written to the shard's log
	disconnects  disconnectSignal
	events       *eventReaders
	levels       levels
	frontiers    frontiers
	networks     *networks
	tracing      tracing
	health       health
	warnings     warnings
	refusals     logLimit

	notJoined  atomic.Pointer[error]         // the result of the last Join
	clockAhead atomic.Pointer[time.Duration] // see followClocks; nil: unknown

	mu        sync.Mutex // guards the fields below
	edges     map[uint64]*edge
	relays    map[string]*relay // by address
	listeners []*listener
}

// New makes a server. It serves only after Start and Serve.
func New(cfg Config, log *slog.Logger, reg prometheus.Registerer) (*Server, error) {
	m, err := newMetrics(reg)
	if err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}
	if cfg.Dial == nil {
		cfg.Dial = dialer.TCP
	}
	cfg.Clock = cfg.Clock.OrSystem()
	state := newState()
	dialer := &fallbackDialer{dial: cfg.Dial, state: state, seen: map[string]string{}}
	s := &Server{
		cfg: cfg, log: log, metrics: m, started: time.Now(), tails: map[uint32]*tailCache{},
		dialer: dialer, state: state, running: make(chan struct{}),
		disconnects:  disconnectSignal{moved: make(chan struct{})},
		controlMoved: make(chan struct{}, 1), historyReads: make(chan struct{}, maxHistoryReads), feedReads: make(chan struct{}, maxHistoryReads),
		eventReads: make(chan struct{}, maxHistoryReads), events: newEventReaders(), fetches: make(chan struct{}, maxFetches), pushes: make(chan struct{}, maxPushes),
		edges: map[uint64]*edge{}, relays: map[string]*relay{},
		levels: levels{after: cfg.LevelAfter}, frontiers: frontiers{by: map[uint32]frontier{}}, networks: newNetworks(),
	}
	s.peers = newPeers(cfg.Credentials, dialer.Dial, Naming(cfg.Cluster.ID), grpc.WithUnaryInterceptor(s.checkStatus))
	m.understood.Set(float64(rpc.AsLevel(cfg.Self.GetLevel())))
	s.ctx, s.cancel = context.WithCancel(context.Background())
	for _, id := range cfg.Shards {
		if id != ControlShard {
			s.tails[id] = newTailCache()
		}
	}
	s.grpc = grpc.NewServer(
		grpc.Creds(alive.Credentials(verifiedCreds{}, silence)),
		grpc.UnaryInterceptor(s.unary),
		grpc.StreamInterceptor(s.stream),
		grpc.MaxRecvMsgSize(maxMessage),
		grpc.MaxSendMsgSize(maxMessage),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxHeaderListSize(maxHeaders),
		grpc.InitialWindowSize(rpcWindow),
		grpc.InitialConnWindowSize(4*rpcWindow),
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: alive.Never}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPing, PermitWithoutStream: true}),
		grpc.WaitForHandlers(true),
	)
	if err := s.startTracing(reg); err != nil {
		s.cancel()
		return nil, err
	}
	rpc.RegisterCoreServer(s.grpc, coreService{s: s})
	rpc.RegisterPeerServer(s.grpc, peerService{s: s})
	rpc.RegisterOperatorServer(s.grpc, operatorService{s: s})
	rpc.RegisterEventsServer(s.grpc, eventsService{s: s})
	return s, nil
}

type coreService struct {
	rpc.UnimplementedCoreServer
	s *Server
}

type peerService struct {
	rpc.UnimplementedPeerServer
	s *Server
}

type operatorService struct {
	rpc.UnimplementedOperatorServer
	s *Server
}

// Applied is called by the replica for every applied entry. It wakes cursors and readers of the state.
func (s *Server) Applied(shard uint32, _ uint64, effects any) {
	if shard == ControlShard {
		signal(s.controlMoved)
		return
	}
	if e, ok := effects.(*room.Effects); ok {
		s.metrics.reactCommands.Add(float64(e.ReactCommands))
		s.tails[shard].applied(e)
		s.traceApplied(shard, e)
		s.eventsApplied(shard, e)
	}
}

// Restored is called by the replica after it has installed a snapshot from a peer.
func (s *Server) Restored(shard uint32) {
	if shard == ControlShard {
		signal(s.controlMoved)
		return
	}
	s.tails[shard].restored()
	s.events.notify(shard, 1<<rpc.EventQueues-1)
}

// Start begins the duties of this node, with the opened replicas.
func (s *Server) Start(node *replica.Node) {
	s.node = node
	s.tracing.node.Store(node)
	s.readControl()
	close(s.running)
	s.wg.Go(s.followControl)
	s.wg.Go(s.followClocks)
	s.wg.Go(s.spreadNetworks)
	for _, shard := range node.Shards() {
		s.wg.Go(func() { s.followShard(shard) })
	}
}

// Serve accepts connections until Close. It may be called once.
func (s *Server) Serve(ln net.Listener) error {
	d := newListener(s.ctx, ln, s.cfg.Credentials.ServerConfig(append(raftProtocols(s.cfg.Cluster.ID), alpnRPC)...), s.log)
	d.raft, d.learn = s.acceptRaft, s.dialer.learn
	d.refused = func(reason string) { s.metrics.refused.WithLabelValues(reason).Inc() }
	s.mu.Lock()
	closing := s.ctx.Err() != nil
	if !closing {
		s.listeners = append(s.listeners, d)
	}
	s.mu.Unlock()
	if closing {
		return ln.Close()
	}
	s.wg.Go(func() {
		if err := s.grpc.Serve(d); err != nil && !errors.Is(err, grpc.ErrServerStopped) && s.ctx.Err() == nil {
			s.log.Error("the gRPC server ended", "error", err)
		}
	})
	if err := d.run(); err != nil {
		return fmt.Errorf("accept on %s: %w", ln.Addr(), err)
	}
	return nil
}

// Close ends every call and connection, and waits for all goroutines. Close the replicas after it.
func (s *Server) Close() {
	s.cancel()
	s.mu.Lock()
	listeners := s.listeners
	s.mu.Unlock()
	for _, d := range listeners {
		_ = d.Close() // always nil
	}
	s.grpc.Stop()
	for _, d := range listeners {
		<-d.ended
	}
	s.wg.Wait()
	s.tracing.tracer.Close()
	s.peers.close()
}

// roomShard returns a shard that holds rooms, or nil if there is none with this number.
func (s *Server) roomShard(id uint32) *replica.Shard {
	if id == ControlShard {
		return nil
	}
	return s.node.Shard(id)
}

// shardOf returns the shard of a room, or nil if the placements are not known yet.
func (s *Server) shardOf(name string) *replica.Shard {
	id, ok := rpc.ShardOf(s.state.now(), name)
	if !ok {
		return nil
	}
	return s.roomShard(id)
}
