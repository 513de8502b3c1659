package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/core"
	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/federation"
	"github.com/barrage-im/barrage/fleet/serve/acme"
	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/fleet/stack"
	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/memory"
	"github.com/barrage-im/barrage/protocol/ops/preflight"
	"github.com/barrage-im/barrage/protocol/peer/addressbook"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	readyEvery = 200 * time.Millisecond
	// hintAfter is how long a start may take before the log says what to check.
	hintAfter = 15 * time.Second
)

// A server is a running machine.
type server struct {
	parts
	out    io.Writer
	log    *slog.Logger
	status *ops.Ops
	stack  *stack.Stack
	acme   *acme.Manager // nil with other sources of TLS

	settings  access.Set // the result of clusterSettings at the start
	tokenKeys *keyFollower
	adminKeys *keyFollower // used only on a core machine

	// These are nil on an edge machine.
	operatorConn *grpc.ClientConn // to this machine's core node
	peers        *peerWatch

	core    atomic.Pointer[core.Core] // core and console are nil on an edge machine
	console *federation.Service
	edge    *edgenode.Edge

	addresses *addressbook.Book // where the core machines are
	// Discovery and an edge machine's address book need these, but are created before they exist.
	runningEdge     atomic.Pointer[edgenode.Edge]
	edgeCredentials atomic.Pointer[pki.Credentials]

	importer        importer // for a start with stageImporting
	renewal, backup lastError
	backupsStopped  lastError
	pruneHeld       lastError
}

// Run runs a machine until ctx ends. It writes the next steps to stdout, and the log to stderr.
func Run(ctx context.Context, cfg Config, stdout, stderr io.Writer) error {
	reload := ops.StayUp()
	log := ops.NewLogger(stderr, cfg.Log)

	// A machine that has run with such a path must still start after an upgrade.
	if err := cfg.checkPaths(); err != nil {
		if m, readErr := readMachine(cfg.dir()); readErr != nil || m.Stage != stageDone {
			return &ops.UsageError{Err: err}
		}
		log.Warn("check the configuration", "reason", err)
	}

	cfg.MemoryBudget = memory.Budget(cfg.MemoryBudget, log) // once, for core and the edge
	return core.RestartAfterFullDisk(ctx, func() error { return runOnce(ctx, cfg, reload, stdout, log) })
}

func runOnce(ctx context.Context, cfg Config, reload <-chan os.Signal, stdout io.Writer, log *slog.Logger) (err error) {
	if cfg.Data, err = filepath.Abs(cfg.dir()); err != nil {
		return err
	}
	lock, err := stack.Lock(cfg.Data)
	if errors.Is(err, stack.ErrLocked) {
		return fmt.Errorf("another server uses %s; stop it, or name another directory with --data", cfg.Data)
	} else if err != nil {
		return ops.Usagef("data: %w; name a directory that this user can write to", err)
	}
	defer lock.Close()
	defer func() { err = suggestChown(err, cfg.Data) }()

	if !core.AwaitSpace(ctx, filepath.Join(cfg.Data, coreDir), log) {
		return nil
	}

	s := &server{out: stdout, log: log}
	s.parts, err = cfg.load()
	if err != nil {
		return preflight.Classify(err)
	}
	defer s.returnFiles()

	for _, warning := range s.warnings() {
		s.log.Warn("check the configuration", "reason", warning)
	}
	if err := s.checkPorts(ctx); err != nil {
		return err
	}
	// A check that was interrupted proves nothing, so the start must not go on to create keys.
	if err := s.checkNoBackups(ctx); err != nil || ctx.Err() != nil {
		return err
	}

	cfg.Ops.Exemplars = cfg.Ops.Exemplars || cfg.Tracing.Share > 0
	s.status, err = ops.Start(cfg.Ops, s.log)
	if err != nil {
		return fmt.Errorf("start ops listener: %w", err)
	}
	defer func() { _ = s.status.Close() }()
	defer func() {
		err = core.IdleIfRefused(ctx, err, log, func(refusal error) {
			s.status.SetReady("machine", refusal)
			s.notifySystemd(refusal)
		})
	}()
	s.status.SetReady("machine", errors.New("starting"))

	if cfg.tlsMode() == tlsACME {
		if cfg.ACME.Network, err = cfg.Outbound.Load(); err != nil {
			return err
		}
		s.acme, err = acme.Open(ctx, cfg.ACME, cfg.Domain, s.m.path(acmeDir), s.log)
		if err != nil {
			return err
		}
		defer func() { _ = s.acme.Close() }()
	}

	s.stack = stack.New(ctx)
	defer func() { err = errors.Join(err, s.stack.Close()) }()
	firstStart := s.m.Stage != stageDone
	if err := s.start(ctx); err != nil {
		if ctx.Err() != nil {
			s.log.Info("stopped during the start; the same command continues it", "error", err)
			return nil
		}
		return err
	}

	s.returnFiles() // also now, in case the process is killed
	return s.serve(ctx, reload, firstStart)
}

func (s *server) returnFiles() {
	if err := returnToOwner(s.m.dir); err != nil {
		s.log.Warn("cannot give the files to the owner of the data directory; run chown -R before that user starts the server", "data", s.m.dir, "error", err)
	}
	if err := returnBackupsToOwner(s.m.dir, s.cfg.Backup.To); err != nil {
		s.log.Warn("cannot give the backups to the owner of their folder", "to", s.cfg.Backup.To, "error", err)
	}
}

// start starts the parts. It does not wait for other machines, because viewers can read without a quorum.
func (s *server) start(ctx context.Context) (err error) {
	if s.m.Stage == stageImporting {
		s.importer = importer{s.parts, s.out, !stack.Exists(s.m.keyPath(pki.FileCAKey))}
		if err := s.importer.begin(ctx); err != nil {
			return err
		}
	}

	if s.m.Role == pki.Edge {
		s.addresses = s.openAddresses()
	}

	if s.settings, err = s.clusterSettings(); err != nil {
		return err
	}
	s.tokenKeys = newKeyFollower(s.m, tokenkey.Chat, s.log)
	s.adminKeys = newKeyFollower(s.m, tokenkey.Admin, s.log)
	member := &membership{parts: s.parts, life: s.cfg.CertificateLife, tokenKeys: s.tokenKeys.Store, addresses: s.addresses}
	if err := member.prepare(ctx); err != nil {
		return err
	}
	s.parts = member.parts

	if s.m.Role == pki.Core {
		if err := s.addWebhookSecret(s.settings); err != nil {
			return err
		}
		if s.peers, err = newPeerWatch(s.parts, s.settings, s.log); err != nil {
			return err
		}
		if err := s.startCore(ctx, member.ca.Load); err != nil {
			return err
		}
		member.core = rpc.NewOperatorClient(s.operatorConn)
		s.peers.core = member.core
		s.peers.askOthers = s.askForSettings
		if err := member.finish(); err != nil {
			return err
		}
	} else if err := s.watchAddresses(); err != nil {
		return err
	}

	s.pullKeys(ctx)
	if s.m.Role == pki.Core {
		if err := s.startConsole(ctx); err != nil {
			return err
		}
	}

	edgeState := func() *rpc.ControlState { return s.runningEdge.Load().State() }
	s.background(func(ctx context.Context) { member.run(ctx, s.core.Load(), edgeState, &s.renewal, s.log) })
	return s.startEdge(ctx)
}

// pullKeys catches up with rotations, because a key may have been removed while this machine was off.
func (s *server) pullKeys(ctx context.Context) {
	followers := []*keyFollower{s.tokenKeys}
	if s.m.Role == pki.Core {
		followers = append(followers, s.adminKeys)
	}

	var pulling sync.WaitGroup
	for _, follower := range followers {
		follower.addresses.Store(s.addresses)
		pulling.Go(func() { follower.pull(ctx) })
	}
	pulling.Wait()
}

func (s *server) background(task func(context.Context)) {
	s.stack.Go("task", func(ctx context.Context) error {
		task(ctx)
		return nil
	})
}

func (s *server) startCore(ctx context.Context, ca func() *pki.CA) error {
	cfg := s.parts.core()
	log := s.log.With("part", "core")
	conn, err := s.operator().Dial(io.Discard)
	if err != nil {
		return err
	}
	s.operatorConn = conn
	s.stack.Go("connection to core", func(ctx context.Context) error {
		<-ctx.Done()
		return conn.Close()
	})

	joins := &enroll.Server{
		CA: ca, Core: rpc.NewOperatorClient(conn), State: s.state, Life: s.cfg.CertificateLife,
		Keys:                func(role pki.Role) (map[string][]byte, error) { return readKeys(s.m, role) },
		CheckAccessSettings: s.checkJoiningSettings,
		TokenKeys:           s.tokenKeys, AdminKeys: s.adminKeys,
		Heard: s.peers.heard,
	}
	if joins.Credentials, err = pki.Load(cfg.TLS, log); err != nil {
		return err
	}

	node, err := s.stack.StartCore(ctx, cfg, core.Options{
		Credentials: joins.Credentials, Extension: joins.Extension(), Log: log, Registry: partRegistry(s.status, "core"), SharesProcess: true,
	})
	if err != nil {
		return err
	}
	s.core.Store(node)
	s.addresses = node.Addresses()
	if s.m.Stage == stageDone {
		return nil
	}

	// A first start is complete only when the new cluster is ready.
	if err := s.stack.Await(ctx, node.Ready, node.AtFirstLevel); err != nil || s.m.Stage != stageImporting {
		return err
	}
	return s.importer.adapt(ctx, conn, s.state())
}

func (s *server) checkJoiningSettings(joining access.Set) error {
	own, err := s.comparedSettings()
	if err != nil {
		return err
	}
	return s.checkJoin(own, joining, s.state().GetPolicies())
}

func (s *server) startConsole(ctx context.Context) (err error) {
	cfg := s.parts.console()
	// gRPC can set its TCP timeout only on a plain connection.
	cfg.CoreDial = s.addresses.Dial(func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	})

	s.console, err = s.stack.StartConsole(ctx, cfg, s.status, s.log.With("part", "console"))
	if err != nil {
		return err
	}
	s.background(func(ctx context.Context) { s.adminKeys.run(ctx, s.reloadAdminKeys) })
	return nil
}

func (s *server) reloadAdminKeys() {
	s.console.Reload()
	if err := s.writeOperatorFiles(s.cfg.CertificateLife); err != nil {
		s.log.Warn("cannot renew the saved console link; use barrage serve console", "error", err)
	}
}

// state returns the cluster's state, or nil without a running core node.
func (s *server) state() (state *rpc.ControlState) {
	if node := s.core.Load(); node != nil {
		state, _ = node.State()
	}
	return state
}

func (s *server) startEdge(ctx context.Context) (err error) {
	acmeFile := ""
	if s.acme != nil {
		acmeFile = s.acme.File()
	}
	cfg := s.parts.edge(acmeFile)
	opts := edgenode.Options{
		Log: s.log.With("part", "edge"), Registry: partRegistry(s.status, "edge"), Problems: s.problems, OwnsProcess: true,
		BackEnds: s.m.backEnds(), Dial: s.addresses.Dial(dialer.TCP), Settings: s.reportedSettings, KeyRotation: s.tokenKeys.openRotation,
	}
	opts.Routes = s.publicRoutes()
	if node := s.core.Load(); node != nil {
		opts.ForeignMemory = node.ExcessMemory
	}

	s.edge, err = s.stack.StartEdge(ctx, cfg, opts)
	if err != nil {
		return err
	}
	s.background(func(ctx context.Context) { s.tokenKeys.run(ctx, s.edge.Reload) })
	s.runningEdge.Store(s.edge)
	s.status.Handle("GET "+problem.Path, s.edge.ServeProblems)
	s.background(func(ctx context.Context) { s.m.saveBackEnds(ctx, s.edge.BackEnds, s.log) })

	if cfg.Listen.Cert != "" {
		partRegistry(s.status, "public").MustRegister(publicExpiry(cfg.Listen.Cert, cfg.Listen.Key))
	}
	if s.acme != nil {
		s.background(func(ctx context.Context) { s.acme.Run(ctx, s.edge.Reload) })
	}
	return nil
}

func (s *server) reportedSettings() map[string][]string {
	settings := maps.Clone(s.settings)
	if trusted := fingerprintCAs(s.m.edgeCAs()); len(trusted) > 0 {
		settings.Put(access.TrustedCAs, trusted...)
		settings.Put(access.IssuingCA, trusted[0])
	}
	if s.m.Role == pki.Core {
		settings.Put(access.ConsoleRotation, s.adminKeys.openRotation()...)
	}
	return settings
}

// publicRoutes returns what the public port serves besides the edge's own routes.
func (s *server) publicRoutes() map[string]http.Handler {
	routes := map[string]http.Handler{"GET /v1/endpoints": &discovery{
		region: s.m.Region,
		state:  func() *rpc.ControlState { return s.runningEdge.Load().State() },
		self:   func() *rpc.Edge { return s.runningEdge.Load().Record() },
		ready:  func() error { return s.runningEdge.Load().ReadyForClients() },
	}}
	if s.acme != nil {
		routes["GET "+acme.ChallengePath] = s.acme.Challenges()
	}
	return routes
}

// problems returns the errors of the background tasks, by runbook.
func (s *server) problems() map[string]error {
	certificates := s.renewal.get()
	if s.acme != nil {
		certificates = errors.Join(s.acme.Problem(), certificates)
	}
	all := map[string]error{string(problem.CertificateExpires): certificates}
	all[string(problem.BackupTooOld)] = errors.Join(s.backup.get(), s.pruneHeld.get())
	all[string(problem.AddressUnreachable)] = s.addressProblem()
	all[string(problem.BackupsStopped)] = s.backupsStopped.get()
	maps.DeleteFunc(all, func(_ string, err error) bool { return err == nil })
	return all
}

func (s *server) ready() error {
	if node := s.core.Load(); node != nil {
		if err := node.Ready(); err != nil {
			return err
		}
	}
	return s.edge.Ready()
}

// serve reports readiness until ctx ends, and then drains the edge.
func (s *server) serve(ctx context.Context, reload <-chan os.Signal, firstStart bool) error {
	tick := time.NewTicker(readyEvery)
	slowStart := time.After(hintAfter)
	defer tick.Stop()

	for {
		select {
		case err := <-s.stack.Failed():
			return err
		case <-tick.C:
			if err := s.m.checkCluster(s.edge.Cluster()); err != nil {
				return err
			}

			err := s.ready()
			// slowStart is nil once the machine has been ready.
			if err == nil && slowStart != nil {
				slowStart = nil
				s.started(firstStart)
			}
			s.status.SetReady("machine", err)
			s.status.SetElsewhere(s.edge.RedirectsClients())
		case <-slowStart:
			s.log.Warn("not ready yet; check that the core machines run, and can reach each other at core.advertise", "error", s.ready(), "peers", s.m.Peers)
			s.notifySystemd(s.ready()) // it may be waiting for machines that the same script starts next
		case <-reload:
			s.log.Info("SIGHUP: reloading certificates and keys")
			s.edge.Reload()
			if s.console != nil {
				s.console.Reload()
			}
		case <-ctx.Done():
			s.status.SetReady("machine", ops.ErrDraining)
			if len(s.state().GetEdges()) == 1 { // clients have nowhere to move, so a drain would only prolong the outage
				return nil
			}
			return s.edge.Leave(context.WithoutCancel(ctx), ops.Hurry(ctx))
		}
	}
}

// started runs when the machine is ready for the first time.
func (s *server) started(firstStart bool) {
	s.log.Info("ready", "url", s.publicURL(), "name", s.m.Name, "role", s.m.Role, "region", s.m.Region)
	if firstStart && s.cfg.Log.Format != "json" {
		greet(s.out, s.parts)
	}
	s.notifySystemd(nil)

	node := s.core.Load()
	if node == nil {
		return
	}
	s.background(func(ctx context.Context) { s.peers.run(ctx, &s.pruneHeld) })
	s.background(func(ctx context.Context) { s.watchBackups(ctx, node, &s.backupsStopped, s.log) })
	if s.cfg.Backup.To != "" {
		schedule := backupSchedule{parts: s.parts, node: node, core: rpc.NewBackupsClient(s.operatorConn), peers: s.peers}
		s.background(func(ctx context.Context) { schedule.run(ctx, &s.backup, s.log) })
	}
}

// notifySystemd lets "systemctl start" return. notReady appears in "systemctl status". Without systemd, it does nothing.
func (s *server) notifySystemd(notReady error) {
	status := "ready"
	if notReady != nil {
		status = "not ready: " + strings.ReplaceAll(notReady.Error(), "\n", " ")
	}
	if _, err := daemon.SdNotify(false, daemon.SdNotifyReady+"\nSTATUS="+status); err != nil {
		s.log.Warn("cannot notify systemd", "error", err)
	}
}
