package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/core/api"
	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/memlimit"
	"github.com/barrage-im/barrage/core/port"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/cluster/problem/watch"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/memory"
	"github.com/barrage-im/barrage/protocol/ops/preflight"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/peer/addressbook"
	"github.com/barrage-im/barrage/protocol/peer/outage"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/peer/socket"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Options are what a process that embeds a core node can provide.
type Options struct {
	Credentials *pki.Credentials // nil: loaded from Config.TLS
	// Dial opens connections to other core nodes; nil means TCP.
	Dial     func(ctx context.Context, address string) (net.Conn, error)
	Listener net.Listener          // nil: opened at Config.Listen
	Log      *slog.Logger          // nil: discarded
	Registry prometheus.Registerer // nil: a new one
	Clock    replica.Clock         // the system's clocks, except in tests

	Extension *port.Extension // a further protocol on the node's port; may be nil
	// SharesProcess says that an edge runs in this process too, and that Config.MemoryBudget is for both.
	SharesProcess bool

	runtime func() memory.Runtime       // replaces the measurement of the process. Only tests set it
	level   uint32                      // the level that this node supports; 0: rpc.Level. Only tests set it
	disk    func() (free, total uint64) // replaces the size of the file system. Only tests set it

	waiting func(error) // is told what a node without data is waiting for; may be nil
}

// A Core is a running core node. Close ends it.
type Core struct {
	cfg         Config
	log         *slog.Logger
	address     string
	member      *datadir.Member
	disk        func() (free, total uint64)
	level       uint32 // the level that this node supports
	server      *api.Server
	node        *replica.Node
	memory      *memlimit.Monitor
	credentials *pki.Credentials

	undoStartLimit func() // see memory.LimitDuringStart; may be nil

	cancel   context.CancelFunc
	wg       sync.WaitGroup
	work     chan struct{} // capacity 1: the store begins to write or merge files
	fatal    chan error    // capacity 1: the first fatal error
	once     sync.Once
	closeErr error
}

// Run runs a core node until ctx ends or a fatal error occurs.
func Run(ctx context.Context, cfg Config, stdout io.Writer) error {
	proc.RelaxTimers()
	reload := ops.StayUp()
	log := ops.NewLogger(stdout, cfg.Log)
	cfg.MemoryBudget = memory.Budget(cfg.MemoryBudget, log)
	return RestartAfterFullDisk(ctx, func() error { return runOnce(ctx, cfg, reload, log) })
}

func runOnce(ctx context.Context, cfg Config, reload <-chan os.Signal, log *slog.Logger) (err error) {
	status, err := ops.Start(cfg.Ops, log) // metrics stay available while leadership is transferred
	if err != nil {
		return fmt.Errorf("start ops listener: %w", err)
	}
	defer func() { _ = status.Close() }()
	defer func() { err = IdleIfRefused(ctx, err, log, func(refusal error) { status.SetReady("core", refusal) }) }()

	status.SetReady("core", errors.New("waiting for free disk space"))
	if !AwaitSpace(ctx, cfg.Data, log) {
		return nil
	}
	status.SetReady("core", errors.New("starting"))

	c, err := Start(ctx, cfg, Options{Log: log, Registry: status.Registry(), waiting: func(err error) { status.SetReady("core", err) }})
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		return nil // it was stopped while it asked its peers
	}
	if err != nil {
		return err
	}

	var governing sync.WaitGroup
	defer governing.Wait()
	governed, cancel := context.WithCancel(ctx)
	defer cancel()
	governing.Go(func() { governProcessors(governed, c.work) })

	tick := time.NewTicker(readyEvery)
	defer tick.Stop()
	for {
		select {
		case err := <-c.fatal:
			return errors.Join(err, c.Kill())
		case <-tick.C:
			status.SetReady("core", c.Ready())
		case <-reload:
			log.Info("SIGHUP received: reading the certificates again")
			c.credentials.Reload()
		case <-ctx.Done():
			status.SetReady("core", errors.New("stopping"))
			log.Info("stopping")
			closed := make(chan error, 1)
			go func() { closed <- c.Close() }()
			select {
			case err := <-closed:
				return err
			case <-ops.Hurry(ctx):
				return errors.New("second signal received: stopped without transferring leadership")
			}
		}
	}
}

const (
	// readyEvery is how often readiness is checked.
	readyEvery = 500 * time.Millisecond
	// checkEvery is how often WaitReady and backoff check this node.
	checkEvery = 20 * time.Millisecond
)

// Start starts a core node, and returns when it serves. The node then becomes a member of the cluster in the
// background: see Ready. A node without data first waits until it has found its cluster, or is sure that there is
// none. If a living member has the node's place, the error is a claim.Conflict. ctx bounds only the start.
func Start(ctx context.Context, cfg Config, opts Options) (_ *Core, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	if opts.Registry == nil {
		opts.Registry = prometheus.NewRegistry()
	}

	// The monitor wraps the registry, so that it can search all of this node's metrics for problems.
	monitor := watch.New(opts.Registry)
	opts.Registry = monitor

	var member *datadir.Member
	if opts.Credentials, member, err = cfg.load(opts.Credentials, opts.Log); err != nil {
		return nil, preflight.Classify(err)
	}
	if err := opts.Registry.Register(opts.Credentials.Collector()); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}

	ln := opts.Listener
	if ln == nil {
		if ln, err = new(net.ListenConfig).Listen(ctx, "tcp", cfg.Listen); err != nil {
			return nil, fmt.Errorf("--listen: %w", err)
		}
	}
	ln = socket.Listener(ln)

	c := &Core{
		cfg: cfg, disk: opts.disk, member: member, level: cmp.Or(opts.level, rpc.Level), log: opts.Log, credentials: opts.Credentials,
		fatal: make(chan error, 1), work: make(chan struct{}, 1), cancel: func() {},
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Kill())
			_ = ln.Close()
		}
	}()

	if c.address, err = advertised(cfg, ln.Addr()); err != nil {
		return nil, err
	}
	if c.member == nil {
		if c.member, ln, err = search(ctx, cfg, opts, ln, c.address); err != nil {
			return nil, err
		}
		if err := c.member.Write(cfg.Data); err != nil {
			return nil, err
		}
	}

	place := place{cfg: cfg, member: c.member, address: c.address, credentials: opts.Credentials, dial: cfg.Dial.Dial(opts.Dial)}
	if ln, err = place.checkAtStart(ctx, ln, opts.Log); err != nil {
		return nil, err
	}

	// A drill takes this node off the network through this switch.
	network := &outage.Switch{}
	ln = network.Listener(ln)
	undisturbedDial := opts.Dial
	opts.Dial = network.Dial(opts.Dial)
	place.dial = cfg.Dial.Dial(opts.Dial)

	c.memory, err = memlimit.New(memlimit.Config{
		Budget: int64(cfg.MemoryBudget), Shared: opts.SharesProcess, Runtime: opts.runtime, Estimate: func() (total, keys int64) { return c.node.Memory() },
	}, opts.Log, opts.Registry)
	if err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}

	self := &rpc.Node{Id: c.member.Node, Address: c.address, Region: cfg.Region, Voter: !cfg.Learner, Version: ops.Version().Version, Level: c.level}
	server, err := api.New(api.Config{
		Self: self, Cluster: clusterOf(c.member), Credentials: opts.Credentials, Dial: opts.Dial, Clock: opts.Clock, Extension: opts.Extension,
		Heartbeat: cfg.Heartbeat, LevelAfter: cfg.LevelAfter, LevelPinnedBy: func() string { return levelPinReason(cfg.LevelHold) },
		BackupMaxAge: map[backup.Content]time.Duration{backup.All: cfg.Backup.MaxAge, backup.Settings: cfg.Backup.SettingsMaxAge},
		Overrides:    cfg.Dial, AddressFile: filepath.Join(cfg.Data, addressbook.FileName),
		UndisturbedDial: undisturbedDial, Spare: network.Spare,
		Monitor: monitor, Displace: cfg.Displace, RestoredOver: c.member.RestoredOver,
	}, opts.Log, opts.Registry)
	if err != nil {
		return nil, err
	}

	// Loading makes garbage. Without a limit, Go would let it grow as large as the data, and the kernel would kill a node at
	// every start although it ran well before.
	if cfg.MemoryBudget > 0 {
		c.undoStartLimit = memory.LimitDuringStart(int64(cfg.MemoryBudget))
	}

	c.node, err = replica.Open(c.replicaConfig(self, server, opts.Clock), opts.Log, opts.Registry)
	if err != nil {
		server.Close()
		return nil, classifyOpen(err)
	}
	c.server = server
	if err := c.node.SetClusterID(c.member.Cluster); err != nil {
		return nil, classifyOpen(err)
	}
	server.Start(c.node)

	lifetime, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c.cancel = cancel
	c.wg.Go(func() {
		if err := server.Serve(ln); err != nil {
			c.fail(err)
		}
	})
	c.wg.Go(func() { c.memory.Run(lifetime) })
	outdated := make(chan struct{})
	c.wg.Go(func() { c.keepMembership(lifetime, outdated) })
	c.wg.Go(func() { c.watchPlace(lifetime, place, outdated) })
	c.wg.Go(func() {
		network.Follow(lifetime, outage.Process{
			Region: cfg.Region, Part: rpc.PartCore, Name: self.GetId(), Watch: c.State, Now: c.controlTime, Supervise: server.Drills().Supervise, Log: opts.Log,
		})
	})

	c.log.Info("core node serves", "node", self.GetId(), "region", self.GetRegion(), "address", c.address, "shards", len(c.node.Shards())-1)
	return c, nil
}

func (c *Core) replicaConfig(self *rpc.Node, server *api.Server, clock replica.Clock) replica.Config {
	var first []replica.Peer
	if c.member.Bootstrap {
		first = []replica.Peer{{ID: self.GetId(), Address: self.GetAddress(), Voter: true}}
	}

	cache, memTable := c.cfg.storeBuffers(c.log)
	return server.Replicas(replica.Config{
		Bootstrap: first,
		Node:      self.GetId(), Address: self.GetAddress(), Dir: c.cfg.Data, Shards: c.member.All(),
		Clock: clock, Work: c.work,
		Heartbeat: c.cfg.Heartbeat, WriteTimeout: c.cfg.Storage.WriteTimeout, SnapshotEntries: c.cfg.Storage.SnapshotEntries,
		LogBytes: int64(c.cfg.Storage.LogBytes), Disk: replica.DiskLimits{Ballast: int64(c.cfg.Storage.Ballast), Measure: c.disk},
		CacheBytes: int64(cache), MemTableBytes: uint64(memTable), Shortage: c.memory.Shortage,
		Fatal: func(err error) { c.fail(classify(err)) },
	})
}

// fail stores the first fatal error.
func (c *Core) fail(err error) {
	select {
	case c.fatal <- err:
	default:
	}
}

// Failed returns a channel with the first fatal error, which is sent once. See Fault and Mismatch.
func (c *Core) Failed() <-chan error { return c.fatal }

// State returns the newest control state that this node has, and a channel that is closed when there is a newer one.
func (c *Core) State() (*rpc.ControlState, <-chan struct{}) { return c.server.State() }

// Drill returns what this node knows of the newest drill.
func (c *Core) Drill() *rpc.DrillState { return c.server.Drills().State() }

// Addresses returns what this node knows about the addresses of the others, for the other parts of its process.
func (c *Core) Addresses() *addressbook.Book { return c.server.Addresses() }

// A BackupSurvey says which members of the cluster expect backups.
type BackupSurvey = api.BackupSurvey

// SurveyBackups asks all members for their backup.max_age.
func (c *Core) SurveyBackups(ctx context.Context) BackupSurvey { return c.server.SurveyBackups(ctx) }

// controlTime returns the time of the control shard.
func (c *Core) controlTime() int64 {
	ms, _ := c.ShardTime(shards.ControlID)
	return ms
}

// ShardTime returns the time of a shard in Unix milliseconds, and whether this node is sure of it: see
// replica.Shard.Time.
func (c *Core) ShardTime(shard uint32) (ms int64, sure bool) {
	if s := c.node.Shard(shard); s != nil {
		return s.Time()
	}
	return 0, false
}

// Ready returns the reason why this node cannot serve edges yet, or nil if it can.
func (c *Core) Ready() error { return c.server.Ready() }

// AtFirstLevel returns an error until a new cluster has reached the level of the node that created it. With several
// nodes, that happens a moment after they are ready.
func (c *Core) AtFirstLevel() error {
	if c.server.BelowFirstLevel() {
		return errors.New("the new cluster has not reached its first level yet")
	}
	return nil
}

// WaitReady waits until the node is ready or has a fatal error.
func (c *Core) WaitReady(ctx context.Context) error {
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for {
		err := c.Ready()
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case fault := <-c.fatal:
			c.fail(fault) // put the error back, so that Failed still delivers it
			return fault
		case <-ctx.Done():
			return fmt.Errorf("core node %s is not ready: %w", c.member.Node, err)
		}
	}
}

// Close transfers leadership to other nodes, for at most the configured time, and then closes the node.
func (c *Core) Close() error {
	c.server.Members().StepDown(context.Background(), c.cfg.Drain)
	return c.Kill()
}

// Kill closes the node without transferring leadership. It waits for everything that Start has started.
func (c *Core) Kill() error {
	c.once.Do(func() {
		c.cancel()
		if c.server != nil {
			c.server.Close()
		}
		c.wg.Wait()
		if c.node != nil {
			c.closeErr = c.node.Close()
		}
		if c.undoStartLimit != nil {
			c.undoStartLimit()
		}
	})
	return c.closeErr
}

// advertised returns the address at which the other nodes reach this node.
func advertised(cfg Config, addr net.Addr) (string, error) {
	if cfg.Advertise != "" {
		return cfg.Advertise, nil
	}
	host, port, err := net.SplitHostPort(addr.String())
	if err != nil {
		return "", err
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		if host, err = os.Hostname(); err != nil {
			return "", fmt.Errorf("advertise: %w; set the address at which the other nodes reach this node", err)
		}
	}
	return net.JoinHostPort(host, port), nil
}
