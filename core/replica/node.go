package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/core/replica/raftnet"
	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// A Node contains this process's replicas. Close ends everything
// that Open started.
type Node struct {
	// Set by Open, never changed.
	cfg     Config
	network *raftnet.Network
	log     *slog.Logger
	metrics *metrics
	lock    *os.File
	store   *store.Store
	disk    *diskMonitor
	prober  *prober

	savedClocks  map[uint32]savedClock // of the previous process
	clockChanged chan struct{}         // wakes persistClocks

	ctx    context.Context //nolint:containedctx // the node's lifetime, for callbacks of Raft that have no context
	cancel context.CancelFunc

	shards       atomic.Pointer[[]*Shard] // by number; replaced, never changed
	changing     sync.Mutex               // held while a replica is opened or deleted
	writes       writeTimes
	running      sync.WaitGroup // goroutines of the node
	writing      sync.WaitGroup // closeStore, which may be abandoned
	dead         chan struct{}  // closed by the first fatal error
	transferSlot chan struct{}  // capacity 1: held while a shard's leadership is transferred to the preferred node
	inFlight     atomic.Int32   // entries of all shards that were proposed and have no outcome yet

	children  children
	inventory inventory
	leftovers flagFile // set while the store's files may still contain deleted shards
	scrubbing job

	mu         sync.Mutex // guards the fields below
	closed     bool
	firstFatal error // the first fatal error
}

// Open opens the data directory and starts the replicas of Config.Shards and those that it has stored. It
// returns ErrLocked, ErrCorrupt or ErrNewerSchema, wrapped, when the directory
// cannot be used.
func Open(cfg Config, log *slog.Logger, reg prometheus.Registerer) (_ *Node, err error) {
	n, err := openDir(cfg, log, reg)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()

	if err := n.discardOrphans(); err != nil {
		return nil, err
	}

	// A replica may meet a split while it replays its log. So repeat this until no further shard appears.
	for {
		openBefore := len(n.Shards())
		ids, err := n.stored()
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			if _, err := n.OpenShard(id); err != nil {
				return nil, err
			}
		}
		if len(n.Shards()) <= openBefore {
			break
		}
	}

	n.run(n.watchWrites)
	n.run(n.watchDisk)
	n.run(n.prober.run)
	n.run(n.persistClocks)
	n.run(n.scrubDaily)
	n.run(n.reclaimWhenFull)
	return n, nil
}

// openDir opens the data directory, without the shards.
func openDir(cfg Config, log *slog.Logger, reg prometheus.Registerer) (_ *Node, err error) {
	if err := cfg.defaults(); err != nil {
		return nil, err
	}

	n := &Node{
		cfg:          cfg,
		log:          log,
		dead:         make(chan struct{}),
		transferSlot: make(chan struct{}, 1),
		clockChanged: make(chan struct{}, 1),
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.shards.Store(&[]*Shard{})
	n.prober = newProber(n)
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close())
		}
	}()

	if n.metrics, err = newMetrics(reg); err != nil {
		return nil, err
	}
	n.network = raftnet.New(n.ctx, raftnet.Config{
		Node:        cfg.Node,
		Address:     cfg.Address,
		Heartbeat:   cfg.Heartbeat,
		Dial:        cfg.Dial,
		Go:          n.run,
		MaxRequest:  cfg.hooks.requestBound(),
		MaxStall:    cfg.hooks.requestStall(),
		MaxInFlight: farInFlight,
		Refused:     func(reason string) { n.metrics.conns.WithLabelValues(reason).Inc() },
	})

	cfg.Dir = filepath.Clean(cfg.Dir)
	n.cfg.Dir = cfg.Dir
	if err := makeDir(filepath.Dir(cfg.Dir), cfg.Dir); err != nil {
		return nil, err
	}
	if n.lock, err = lockDir(cfg.Dir); err != nil {
		return nil, err
	}
	if err := n.checkOwner(); err != nil {
		return nil, err
	}

	if err := n.leftovers.open(filepath.Join(cfg.Dir, leftoversFile)); err != nil {
		return nil, err
	}
	n.disk = newDiskMonitor(n)

	opts := store.Options{
		Dir:           filepath.Join(cfg.Dir, "state"),
		CacheBytes:    cfg.CacheBytes,
		MemTableBytes: cfg.MemTableBytes,
		Salvage:       cfg.salvage,
		Log:           log,
		Fatal:         n.fatal,
		OnWork:        cfg.announceWork,
	}
	var opened *store.Store
	err = n.runUntilFatal(func() (err error) {
		opened, err = store.Open(opts)
		return err
	})
	if err != nil {
		return nil, err
	}
	n.store = opened

	n.savedClocks = n.readClocks()
	return n, nil
}

// run calls f in a goroutine that Close waits for. It returns false, and does not call f, if the node is closing.
func (n *Node) run(f func(ctx context.Context)) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return false
	}
	n.running.Go(func() { f(n.ctx) })
	return true
}

// Close stops every shard, and waits for all goroutines that Open and Handoff have started.
func (n *Node) Close() error {
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		return nil
	}
	n.closed = true
	n.mu.Unlock()
	n.cancel()

	n.changing.Lock() // from now on, the list of replicas stays as it is
	errs := make([]error, len(n.Shards()))
	n.changing.Unlock()

	var stopping sync.WaitGroup
	for i, s := range n.Shards() {
		stopping.Go(func() { errs[i] = s.shutdown() })
	}
	stopping.Wait()
	err := errors.Join(errs...)
	if errors.Is(err, errAbandoned) {
		return err
	}

	n.running.Wait()
	if n.store != nil {
		err = errors.Join(err, n.closeStore())
	}
	if n.lock != nil {
		err = errors.Join(err, n.lock.Close())
	}
	return err
}

// fatal stores and reports the first fatal error. Config.Fatal then ends the process.
func (n *Node) fatal(err error) {
	if n.cfg.salvage && errors.Is(err, ErrCorrupt) {
		return // the read fails too, and other shards may be intact
	}

	n.mu.Lock()
	first := n.firstFatal == nil
	if first {
		n.firstFatal = err
	}
	n.mu.Unlock()
	if !first {
		return
	}

	close(n.dead)
	n.log.Error("fatal error; stopping this replica", "error", err)
	n.cfg.Fatal(err)
}

func (n *Node) fatalErr() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.firstFatal
}

// runUntilFatal calls f, and abandons it at a fatal error. On a full disk, the store would wait for ever.
func (n *Node) runUntilFatal(f func() error) error {
	if err := n.fatalErr(); err != nil {
		return err
	}

	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return cmp.Or(n.fatalErr(), store.WrapCorruption(err))
	case <-n.dead:
		return n.fatalErr()
	}
}

// Disk returns the free bytes and the size of the data directory's file system, as last measured.
func (n *Node) Disk() (free, total uint64) { return n.disk.free.Load(), n.disk.total.Load() }

const (
	// LockFile is locked by the process that uses a data directory.
	LockFile    = "LOCK"
	clusterFile = "CLUSTER"
	nodeFile    = "NODE"
)

func lockDir(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, LockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	return flock(f, dir, unix.LOCK_EX)
}

// flock locks the file of a directory, or closes it.
func flock(f *os.File, dir string, how int) (*os.File, error) {
	if err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); err != nil {
		if errors.Is(err, unix.EWOULDBLOCK) {
			err = ErrLocked
		}
		return nil, errors.Join(fmt.Errorf("data directory %s: %w", dir, err), f.Close())
	}
	return f, nil
}

// checkOwner refuses the data directory of another node.
func (n *Node) checkOwner() error {
	path := filepath.Join(n.cfg.Dir, nodeFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return durable.Write(path, 0o600, []byte(n.cfg.Node+"\n"))
	}
	if err != nil {
		return err
	}

	if id := strings.TrimSpace(string(b)); id != n.cfg.Node {
		return fmt.Errorf("data directory %s belongs to node %q, not %q: %w", n.cfg.Dir, id, n.cfg.Node, ErrOtherNode)
	}
	return nil
}

// ClusterID returns the cluster that the data directory belongs to, or "" if there is none yet.
func (n *Node) ClusterID() (string, error) {
	b, err := os.ReadFile(filepath.Join(n.cfg.Dir, clusterFile))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(b)), err
}

// SetClusterID assigns the data directory to a cluster, once. It returns ErrOtherCluster, wrapped, if the directory
// belongs to another one.
func (n *Node) SetClusterID(id string) error {
	if id == "" || strings.ContainsAny(id, " \n") {
		return fmt.Errorf("invalid cluster id %q", id)
	}

	n.mu.Lock()
	defer n.mu.Unlock()

	storedID, err := n.ClusterID()
	switch {
	case err != nil:
		return err
	case storedID == id:
		return nil
	case storedID != "":
		return fmt.Errorf("%s belongs to cluster %q, not %q: %w", n.cfg.Dir, storedID, id, ErrOtherCluster)
	}
	return durable.Write(filepath.Join(n.cfg.Dir, clusterFile), 0o600, []byte(id+"\n"))
}

// watchDisk checks the data directory and its free space. That blocks on a hanging disk, so it must not delay watchWrites.
func (n *Node) watchDisk(ctx context.Context) {
	tick := time.NewTicker(diskEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			n.disk.check()
		}
	}
}

// watchWrites stops the node if a write hangs.
func (n *Node) watchWrites(ctx context.Context) {
	writes := watchdog{interval: min(diskEvery, n.cfg.WriteTimeout/2), hung: map[uint32]time.Duration{}}
	tick := time.NewTicker(writes.interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			for _, s := range n.Shards() {
				hungFor := writes.check(s.id, s.logs.Hung(now))
				if hook := n.cfg.hooks.hung; hook != nil && hungFor > 0 {
					hungFor += hook()
				}
				if hungFor > n.cfg.WriteTimeout {
					n.fatal(fmt.Errorf("shard %d: a write to the log has been hanging for %s: check the disk", s.id, hungFor.Round(time.Millisecond)))
				}
				s.reportProblem(now)
			}
		}
	}
}

// Handoff takes an accepted and authenticated Raft connection. It reads the header, and passes
// the connection to its shard or closes it.
func (n *Node) Handoff(conn net.Conn) {
	started := n.run(func(context.Context) {
		if err := n.network.Accept(conn, n.transportOf); err != nil {
			n.log.Debug("refused a Raft connection", "remote", conn.RemoteAddr().String(), "error", err)
			_ = conn.Close()
		}
	})
	if !started {
		_ = conn.Close()
	}
}

// transportOf returns the transport of a shard, or nil if this node has no replica of it.
func (n *Node) transportOf(shard uint32) *raftnet.Transport {
	if s := n.Shard(shard); s != nil {
		return s.trans
	}
	return nil
}

// flushTimeout bounds the wait for the state store when the node closes. It is enough to write several memtables
// to a slow disk.
const flushTimeout = 20 * time.Second

// closeStore writes the state to disk. If the disk is full or gone, the store would retry for ever, so closeStore
// abandons it. Nothing is lost, because the log still has the entries.
func (n *Node) closeStore() error {
	done := make(chan error, 1)
	n.writing.Go(func() {
		for _, s := range n.Shards() {
			_ = s.storeApplied() // its error was reported as fatal
		}
		done <- n.store.Close()
	})

	timeout := time.NewTimer(flushTimeout)
	defer timeout.Stop()
	select {
	case err := <-done:
		return err
	case <-timeout.C:
		return fmt.Errorf("state store: %w: writing it to disk takes longer than %s: check the disk", errAbandoned, flushTimeout)
	case <-n.dead:
	}

	// After a fatal error, the store gets only a moment more.
	select {
	case err := <-done:
		return err
	case <-time.After(closeTimeout):
		return fmt.Errorf("state store: %w: %w", errAbandoned, n.fatalErr())
	}
}
