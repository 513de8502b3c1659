package edgenode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/credentials"

	"github.com/barrage-im/barrage/edge-node/activity"
	"github.com/barrage-im/barrage/edge-node/admission"
	"github.com/barrage-im/barrage/edge-node/api"
	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/capacity"
	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/edge-node/routing"
	"github.com/barrage-im/barrage/edge-node/rules"
	"github.com/barrage-im/barrage/edge-node/session"
	"github.com/barrage-im/barrage/edge-node/tracks"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/cluster/problem/watch"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/memory"
	"github.com/barrage-im/barrage/protocol/ops/preflight"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/ops/recent"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/outage"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Options are what a process that embeds an edge may provide.
type Options struct {
	Credentials *pki.Credentials // nil: loaded from Config.TLS
	// Plaintext connects to core without TLS, for tests and fakes.
	Plaintext bool
	// Dial opens connections to core nodes; nil means TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Page responds to HTTP requests other than those for WebSocket, tracks and the SDK; nil: 404.
	Page http.Handler
	// Routes are further handlers on the clients' HTTP ports, by pattern.
	Routes map[string]http.Handler
	// CheckHost is called with the Host header of every request on the clients' HTTP ports. If it returns an error, the
	// request is refused with that text. nil: only an anonymous edge checks the host, against its configuration.
	CheckHost func(host string) error
	// PageAPI serves the API for applications' servers beside Page, as well as on
	// Config.Listen.API.
	PageAPI  bool
	Log      *slog.Logger          // nil: discarded
	Registry prometheus.Registerer // nil: a new registry

	// Problems returns what else needs an operator in this process, by the name of its runbook. It may be nil.
	Problems func() map[string]error
	// Settings returns further settings that core compares with those of other edges. They cannot replace the edge's own,
	// except for access.DiffersIn. It may be nil.
	Settings func() map[string][]string
	// KeyRotation returns the fingerprints of the keys for tokens while a rotation is open, the new one last. The edge then
	// reports who uses them. It may be nil.
	KeyRotation func() []string
	// OwnsProcess lets the edge derive its CPU and memory budgets from the container, and set Go's memory limit.
	OwnsProcess bool
	// ForeignMemory returns the bytes of the process that do not count against the edge's budget; nil: none.
	ForeignMemory func() int64
	// BackEnds is the result of Edge.BackEnds before a restart.
	BackEnds []string
}

// An Edge is a running edge. To stop it, call Drain and then Close. Close alone ends
// every connection immediately.
type Edge struct {
	cfg        Config
	log        *slog.Logger
	overload   *overload.Manager
	capacity   *capacity.Meter
	meter      activity.Meter
	reporter   *activity.Reporter
	core       *upstream.Client
	hub        *hub.Hub
	trace      *trace.Tracer
	rules      *rules.Enforcer
	hook       *rules.Hook      // nil: none is configured
	admission  *admission.Check // nil: none is configured
	rooms      *rooms.Service
	heartbeats *monitor.Monitor
	router     *routing.Router
	sessions   *session.Server
	api        *api.API
	tracks     *tracks.Server
	draining   atomic.Bool
	secure     *pki.Credentials // for core; nil for plaintext
	verifier   *auth.Verifier
	revoked    auth.Revocations
	listeners  *listeners
	once       sync.Once

	outage     *outage.Switch
	cancel     context.CancelFunc // stops the goroutines that follow drills, sweep and report; nil until they have started
	background sync.WaitGroup

	listed recent.Result[*rpc.ProblemList] // shared by the requests for the cluster's problems
}

// readyEvery is the interval between two readiness checks.
const readyEvery = 200 * time.Millisecond

// Command returns the command "barrage edge-node".
func Command() *cli.Command {
	return &cli.Command{
		Name: "edge-node", Summary: "Run an edge, which serves client connections",
		About: `
An edge authenticates clients, forwards their messages to core, and delivers the messages of
their rooms. It stores nothing. SIGTERM drains it, a second signal stops it at once, and
SIGHUP reloads its certificates and keys.`,
		Examples: `
barrage edge-node --name e1 --core 10.0.0.1:7000 --tls pki/e1 --auth-keys EdDSA:key.pub.pem
barrage edge-node --config edge.yaml`,
		Action: cli.Serve(Default, func(ctx context.Context, c *cli.Call, cfg *Config) error { return Run(ctx, *cfg, c.Out) }),
	}
}

// Run runs an edge until ctx ends, then drains it. A second signal (ops.Hurry) stops it
// without waiting.
func Run(ctx context.Context, cfg Config, stdout io.Writer) error {
	proc.RelaxTimers()
	reload := ops.StayUp()
	log := ops.NewLogger(stdout, cfg.Log)
	cfg.Ops.Exemplars = cfg.Ops.Exemplars || cfg.Tracing.Share > 0
	status, err := ops.Start(cfg.Ops, log) // metrics stay up while we drain
	if err != nil {
		return fmt.Errorf("start ops listener: %w", err)
	}
	defer func() { _ = status.Close() }()
	return serve(ctx, cfg, Options{Log: log, Registry: status.Registry(), OwnsProcess: true}, status, reload)
}

// serve runs the edge. It reports the edge's readiness to status, and reads certificates
// and keys again when reload receives a signal.
func serve(ctx context.Context, cfg Config, opts Options, status *ops.Ops, reload <-chan os.Signal) error {
	status.SetReady("core", errors.New("starting"))
	edge, err := Start(ctx, cfg, opts)
	if err != nil {
		return err
	}
	status.Handle("GET "+problem.Path, edge.ServeProblems)

	tick := time.NewTicker(readyEvery)
	defer tick.Stop()
	for {
		select {
		case err := <-edge.Failed():
			edge.Close()
			return err
		case <-tick.C:
			status.SetReady("core", edge.Ready())
			status.SetElsewhere(edge.RedirectsClients())
		case <-reload:
			edge.log.Info("SIGHUP: reloading certificates and keys")
			edge.Reload()
		case <-ctx.Done():
			status.SetReady("core", edge.Ready()) // there may have been no tick yet
			status.SetReady("edge", ops.ErrDraining)
			return edge.Leave(context.WithoutCancel(ctx), ops.Hurry(ctx))
		}
	}
}

// Failed returns a channel with the reason why a listener has stopped, which is sent once.
func (e *Edge) Failed() <-chan error { return e.listeners.failed }

// Reload immediately reads the certificates and the token issuers' keys again. If one
// cannot be used, it logs an error and keeps the old one. Connections do not outlive a removed key.
func (e *Edge) Reload() {
	if e.secure != nil {
		e.secure.Reload()
	}
	e.listeners.cert.Reload()
	e.verifier.Reload()
	e.sessions.EndRemovedKeys()
}

// hurryGrace is how long close frames may take to be sent after the second signal.
const hurryGrace = 300 * time.Millisecond

// Leave drains and closes the edge. If hurry is closed before that is done, it returns an
// error without waiting any longer, and the process ends.
func (e *Edge) Leave(ctx context.Context, hurry <-chan struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		e.Drain(ctx)
		e.Close()
	}()

	select {
	case <-stopped:
		return nil
	case <-hurry:
	}

	cancel()
	select {
	case <-stopped:
	case <-time.After(hurryGrace):
	}
	return errors.New("second signal received: stopped without draining")
}

// Start starts an edge and returns when its listeners are open. The connection to core is
// made in the background: see Ready. ctx bounds only the start.
func Start(ctx context.Context, cfg Config, opts Options) (_ *Edge, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	if opts.Registry == nil {
		opts.Registry = prometheus.NewRegistry()
	}
	if opts.OwnsProcess {
		cfg.MemoryBudget = memory.Budget(cfg.MemoryBudget, opts.Log)
		cfg.CPUBudget = cmp.Or(cfg.CPUBudget, capacity.AvailableCPUs())
	}
	problems := watch.New(opts.Registry)
	opts.Registry = problems
	cfg.fitPools(opts.Log)

	e := &Edge{cfg: cfg, log: opts.Log, outage: &outage.Switch{}}
	e.revoked.WarnTo(e.log)
	defer func() {
		if err != nil {
			e.Close()
		}
	}()

	// Check all files first, to report their errors together. Warnings are discarded, because each part logs its own below.
	if e.secure, err = cfg.load(opts, slog.New(slog.DiscardHandler)); err != nil {
		return nil, preflight.Classify(err)
	}
	secure, err := e.credentials(opts)
	if err != nil {
		return nil, err
	}
	if e.verifier, err = auth.New(cfg.Auth, opts.Log); err != nil {
		return nil, fmt.Errorf("tokens: %w", err)
	}
	if err := opts.Registry.Register(e.verifier.Collector()); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}

	if e.overload, err = overload.New(opts.Registry); err != nil {
		return nil, err
	}
	if e.listeners, err = openListeners(ctx, cfg, opts, e.overload, &e.meter); err != nil {
		return nil, err
	}

	var lookup dialer.Lookup
	if opts.Dial == nil {
		lookup = net.DefaultResolver.LookupNetIP
	}
	// The session server needs the core client, so it is created later.
	var sessions atomic.Pointer[session.Server]
	e.core, err = upstream.Start(upstream.Config{
		Nodes: cfg.Core, Edge: cfg.Name, Region: cfg.Region, Endpoints: e.listedEndpoints(), TTL: cfg.Lease, BufferTimeout: cfg.BufferTimeout, Age: cfg.CoreAge, Overload: e.overload,
		Credentials: secure, Dial: e.outage.Dial(opts.Dial), Lookup: lookup, Sessions: func() int { return sessions.Load().Count() },
	}, opts.Log, opts.Registry)
	if err != nil {
		return nil, err
	}

	e.trace, err = trace.Start(trace.Options{
		Config: cfg.Tracing, Service: "barrage-edge-node", Instance: cfg.Name, Region: cfg.Region, Version: ops.Version().Version, Keep: e.core.KeepSpans,
	}, opts.Log, opts.Registry)
	if err != nil {
		return nil, err
	}

	tails := cfg.Tails
	tails.Trace = e.trace
	tails.Overload = e.overload
	tails.Meter = &e.meter
	if e.hub, err = hub.New(tails, e.core, opts.Log, opts.Registry); err != nil {
		return nil, err
	}

	if e.rules, err = rules.Start(cfg.Filter, cfg.Region, e.core, opts.Log, opts.Registry); err != nil {
		return nil, err
	}
	if e.hook, err = rules.NewHook(cfg.Filter.Hook, e.overload, opts.Log, opts.Registry); err != nil {
		return nil, err
	}
	if e.admission, err = admission.New(cfg.Admission, cfg.Region, e.overload, opts.Log, opts.Registry); err != nil {
		return nil, err
	}

	if err := e.startServices(opts); err != nil {
		return nil, err
	}
	sessions.Store(e.sessions)

	memoryMonitor, err := overload.NewMemoryMonitor(e.overload, overload.MemoryOptions{
		Budget: int64(cfg.MemoryBudget), LimitRuntime: opts.OwnsProcess, Foreign: opts.ForeignMemory, Sockets: e.listeners.options.Meter.Measure,
		DropCaches: e.tracks.ShrinkCache, Evict: e.sessions.Evict, Log: opts.Log, Registry: opts.Registry,
	})
	if err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}

	if err := e.listeners.open(e, opts); err != nil {
		return nil, err
	}
	e.startBackgroundTasks(ctx, memoryMonitor, problems, opts)
	opts.Log.Info("edge serves", "name", cfg.Name, "region", cfg.Region, "endpoints", e.Endpoints())
	return e, nil
}

// startBackgroundTasks starts the goroutines that run until Close, even if ctx ends earlier.
func (e *Edge) startBackgroundTasks(ctx context.Context, memoryMonitor *overload.MemoryMonitor, problems *watch.Monitor, opts Options) {
	lifetime, cancel := context.WithCancel(context.WithoutCancel(ctx))
	e.cancel = cancel
	e.background.Go(func() { memoryMonitor.Run(lifetime) })
	e.background.Go(func() { e.capacity.Run(lifetime, e.hub, e.sessions.Count, memoryMonitor.Used) })
	e.background.Go(func() { e.followDrills(lifetime, opts.Dial) })
	e.background.Go(func() { e.sweep(lifetime) })
	e.background.Go(func() { e.overload.Watch(lifetime, e.hub.Delay, opts.Log) })

	figures := e.rooms.Activity()
	figures.Clients = e.sessions.Count
	figures.Delivered = e.hub.Deliveries()
	e.background.Go(func() { activity.Run(lifetime, figures, e.reporter.Send) })
	e.background.Go(func() { e.reportProblems(lifetime, problems, opts) })
}

// followDrills takes part in drills until ctx ends. dial is Options.Dial, which drills do not disturb.
func (e *Edge) followDrills(ctx context.Context, dial dialer.Dial) {
	if dial == nil {
		dial = dialer.TCP
	}
	changed := e.core.Watch()
	e.outage.Follow(ctx, outage.Process{
		Region: e.cfg.Region, Part: rpc.PartEdge, Name: e.cfg.Name, Now: e.core.ControlTime, Log: e.log,
		Watch:     func() (*rpc.ControlState, <-chan struct{}) { return e.core.State(), changed },
		Supervise: func(ctx context.Context, d *rpc.Drill, confirm func()) { e.core.SuperviseDrill(ctx, dial, d, confirm) },
	})
}

// startServices starts the parts that serve clients and applications' servers.
func (e *Edge) startServices(opts Options) (err error) {
	cfg := e.cfg
	limits := cfg.Limits.Config.WithDefaults()
	if e.rooms, err = rooms.New(cfg.Limits.Limits, rooms.Options{
		Core: e.core, Hub: e.hub, Rules: e.rules, Hook: e.hook, Admission: e.admission, Trace: e.trace, Region: cfg.Region, Leeway: e.verifier.Leeway(),
		Overload: e.overload, Meter: &e.meter, Log: opts.Log, Registry: opts.Registry,
	}); err != nil {
		return err
	}

	if e.heartbeats, err = monitor.Start(cfg.Adaptive, monitor.Options{
		Interval: limits.Heartbeat, Timeout: limits.HeartbeatTimeout, Core: e.core, Log: opts.Log, Registry: opts.Registry,
	}); err != nil {
		return err
	}
	if e.router, err = routing.New(e.core, cfg.Region, opts.Registry); err != nil {
		return err
	}

	resources := capacity.Limits{Connections: limits.MaxConnections, CPUs: cfg.CPUBudget, Memory: overload.UsableMemory(int64(cfg.MemoryBudget))}
	if e.capacity, err = capacity.NewMeter(resources, opts.Registry); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}

	var verifier session.Verifier = e.verifier
	if cfg.Anonymous {
		verifier = anonymous{e.verifier}
	}
	if e.sessions, err = session.New(limits, session.Options{
		Region: cfg.Region, Edge: cfg.Name, RegionDrain: cfg.Drain, Rebalance: cfg.Rebalance,
		Core: e.core, Hub: e.hub, Rooms: e.rooms, Heartbeats: e.heartbeats, Router: e.router, Capacity: e.capacity,
		Verifier: verifier, Revoked: &e.revoked, Admission: e.admission, Outage: e.outage, Overload: e.overload, Meter: &e.meter,
		Proxies: e.listeners.proxies, Log: opts.Log, Registry: opts.Registry,
	}); err != nil {
		return err
	}

	if e.reporter, err = activity.NewReporter(activity.ReporterOptions{
		Meter: &e.meter, Stalled: func() bool { return e.core.Service().Problem != nil }, Drained: e.router.RedirectsClients,
		Send: e.core.ReportActivity, Log: opts.Log, Registry: opts.Registry,
	}); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}

	reads := rooms.DefaultLimits()
	if e.tracks, err = tracks.New(tracks.Options{
		Rooms: e.rooms.Backend(), Verifier: verifier, Revoked: &e.revoked, AuthTimeout: limits.AuthTimeout, Transport: e.listeners.options,
		CacheBytes: cmp.Or(cfg.Limits.TrackCache, tracks.DefaultCacheBytes), Registry: opts.Registry,
		ReadRate: cmp.Or(cfg.Limits.ReadRate, reads.ReadRate), ReadBurst: cmp.Or(cfg.Limits.ReadBurst, reads.ReadBurst), Overload: e.overload,
	}); err != nil {
		return err
	}

	e.api, err = api.New(e.rooms.Backend(), e.verifier, &e.revoked, e.health(), e.overload, &e.meter, opts.Registry)
	return err
}

// credentials are the TLS credentials for connections to core; nil for plaintext.
func (e *Edge) credentials(opts Options) (credentials.TransportCredentials, error) {
	if opts.Plaintext {
		return nil, nil
	}
	if err := opts.Registry.Register(e.secure.Collector()); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}
	return credentials.NewTLS(e.secure.ClientConfig(pki.Core, "h2")), nil
}

// covers reports whether an edge may use a certificate. Their names must be equal, or the
// edge's name must begin with the certificate's name and a hyphen: the pods of a
// Deployment share one certificate.
func covers(certificate, edge string) bool {
	return edge == certificate || strings.HasPrefix(edge, certificate+"-")
}

// Endpoints returns the URLs of this edge: the advertised ones, or those of its
// listeners.
func (e *Edge) Endpoints() []string {
	if len(e.cfg.Advertise) > 0 {
		return e.cfg.Advertise
	}
	return e.listeners.urls()
}

// listedEndpoints returns the URLs to which the cluster may send clients.
func (e *Edge) listedEndpoints() []string {
	if e.cfg.Unlisted {
		return nil
	}
	return e.Endpoints()
}

// Cluster returns the id of the cluster that the edge follows, or "" before it has reached one. A restore changes it.
func (e *Edge) Cluster() string { return e.core.State().GetCluster() }

// State returns the cluster's newest state, or nil before the edge has reached core. e may be nil.
func (e *Edge) State() *rpc.ControlState {
	if e == nil {
		return nil
	}
	return e.core.State()
}

// Record returns how the cluster's state lists this edge while it has a lease, without its figures.
func (e *Edge) Record() *rpc.Edge { return e.core.Record() }

// BackEnds returns the addresses from which back ends have called the clients' port. The edge must have Options.PageAPI.
func (e *Edge) BackEnds() []string { return e.listeners.shared.BackEnds() }

// Ready returns why clients could not be served well, or nil if they can.
func (e *Edge) Ready() error {
	s := e.core.Service()
	// The core node is unhealthy, or the connection to core was lost only a moment ago: see errLost.
	if s.NodeUnhealthy || s.Lost > 0 && s.Lost < session.LostGrace {
		return errLost{s.Problem}
	}
	return s.Problem
}

// readyForRequests is Ready for applications' servers, which must also leave an edge that drains.
func (e *Edge) readyForRequests() error {
	if e.draining.Load() {
		return ops.ErrDraining
	}
	return e.Ready()
}

// ReadyForClients returns why new clients should connect elsewhere, or nil if they may connect here.
func (e *Edge) ReadyForClients() error { return cmp.Or(e.readyForRequests(), e.RedirectsClients()) }

// health returns the checks for the ports of clients and of the server API.
func (e *Edge) health() api.Health {
	return api.Health{Writable: e.readyForRequests, Clients: e.ReadyForClients, Readable: func() error {
		err := e.readyForRequests()
		if errors.As(err, new(errLost)) {
			return nil
		}
		return err
	}}
}

// errLost makes an edge that has lost core count as draining rather than as failed. That applies in two cases:
// during session.LostGrace, so that the edge can still ask its clients to move; and while it has an unhealthy core
// node, so that clients can still read. If core had lost its quorum, all edges would otherwise fail at once.
type errLost struct{ error }

func (errLost) Is(target error) bool { return target == ops.ErrDraining }

// RedirectsClients returns why clients are sent to other regions although this edge is
// healthy, or nil if they may connect here.
func (e *Edge) RedirectsClients() error {
	if e.router.RedirectsClients() {
		return fmt.Errorf("operators have taken region %s out of service", e.cfg.Region)
	}
	return nil
}

// Drain stops accepting clients, asks the clients to move over Config.Drain, waits
// for unanswered publishes and closes the remaining connections. It serves the server API
// until then. It stops waiting when ctx ends.
func (e *Edge) Drain(ctx context.Context) {
	e.draining.Store(true)
	e.api.Drain()
	e.listeners.beginDrain(e.router.Balanced())
	e.core.Drain()
	e.sessions.Drain(ctx, e.cfg.Drain)
	e.listeners.finishRequests(ctx, drainedResponseGrace)
}

// Close ends every connection and waits for everything that Start started.
func (e *Edge) Close() {
	e.once.Do(func() {
		// Start also calls Close when it fails, so any part may be missing.
		if e.cancel != nil {
			e.cancel()
			e.background.Wait()
		}

		if e.listeners != nil {
			e.listeners.close()
		}
		if e.sessions != nil {
			e.sessions.Close()
		}
		if e.heartbeats != nil {
			e.heartbeats.Close()
		}
		if e.rooms != nil {
			e.rooms.Close()
		}

		e.admission.Close() // before the hub, because its responses join rooms
		if e.hub != nil {
			e.hub.Close()
		}
		if e.hook != nil {
			if err := e.hook.Close(); err != nil {
				e.log.Warn("could not close the connection to the moderation hook", "error", err)
			}
		}
		if e.rules != nil {
			e.rules.Close()
		}

		e.trace.Close() // sends its last spans through core, so core is closed later
		if e.core != nil {
			e.core.Close()
		}
		if e.verifier != nil {
			e.verifier.Close()
		}
		e.overload.Close()
	})
}
