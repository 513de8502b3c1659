package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Shard is this node's replica of one Raft group.
type Shard struct {
	// Set by openShard, never changed.
	id      uint32
	node    *Node
	log     *slog.Logger
	codec   Codec
	machine machine.Machine
	metrics *shardMetrics
	raft    *raft.Raft
	start   uint64 // the last index in the log when raft started
	logs    *guardedLog
	snaps   *snapshots
	layer   *streamLayer
	trans   *raft.NetworkTransport
	notify  chan bool          // whether this node leads, from Raft
	halted  chan struct{}      // closed when Raft is asked to stop
	halt    func() raft.Future // stops Raft; its future is done when Raft has stopped

	proposer *proposer
	notifier commitNotifier
	beats    *beats

	// view guards the machine, position and broken. The apply goroutine holds it to write, and View holds it to read.
	view     sync.RWMutex
	position position
	broken   error // the reason why no more entries are applied
	unstored unstored

	clock   shardClock
	applied atomic.Uint64 // position.index, for readers without the lock
	due     atomic.Int64  // machine.Due, for readers without the lock
	level   atomic.Uint32 // the machine's level, for readers without the lock

	leadership
}

// openShard loads a shard and starts Raft.
func openShard(n *Node, id uint32) (*Shard, error) {
	s, err := loadShard(n, id)
	if err != nil {
		return nil, err
	}
	s.proposer, s.beats = newProposer(s), newBeats(n.opened, n.cfg.Heartbeat, s.halted)
	s.notifier.busy = map[raft.ServerID]bool{}
	if err := s.startRaft(); err != nil {
		return nil, errors.Join(err, s.logs.Close())
	}
	return s, nil
}

// loadShard opens the log and loads the state.
func loadShard(n *Node, id uint32) (_ *Shard, err error) {
	dir := filepath.Join(n.cfg.Dir, fmt.Sprintf("shard-%d", id))
	walDir := filepath.Join(dir, "log")
	if err := makeDir(n.cfg.Dir, walDir); err != nil {
		return nil, err
	}
	s := &Shard{
		id: id, node: n, log: n.log, codec: n.cfg.Codec(id), machine: n.cfg.Machine(id),
		metrics: n.metrics.shard(id), notify: make(chan bool, 16), halted: make(chan struct{}),
	}
	s.clock.clock = n.cfg.Clock
	s.leadership.changed = make(chan struct{})
	if s.codec.Frame == nil {
		return nil, fmt.Errorf("shard %d has no codec", id)
	}
	w, err := openLog(walDir, n.cfg.SegmentBytes, n.cfg.SegmentAge, hcLog{log: n.log, name: "log"})
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, w.Close())
		}
	}()
	s.logs = &guardedLog{WAL: w, shard: id, of: s, hook: n.cfg.hooks.store, fatal: n.fatal, metrics: s.metrics}
	if s.snaps, err = openSnapshots(filepath.Join(dir, "snapshots"), s); err != nil {
		return nil, err
	}
	if len(n.cfg.Bootstrap) > 0 {
		if err := s.bootstrap(n.cfg.Bootstrap); err != nil {
			return nil, fmt.Errorf("bootstrap shard %d: %w", id, err)
		}
	}
	if err := s.loadState(); err != nil {
		return nil, err
	}
	return s, nil
}

// loadState checks the log, the snapshot mark and the state against each other, and loads the state. After a crash,
// one of them may be behind the others, within the bounds that follow from the order of writes. Beyond these bounds,
// data was lost or damaged.
func (s *Shard) loadState() error {
	store := s.node.store
	pos, err := store.position(s.id)
	if err != nil {
		return err
	}
	floor, err := store.truncatableIndex(s.id)
	if err != nil {
		return err
	}
	first, err := s.logs.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.logs.LastIndex()
	if err != nil {
		return err
	}
	mark := s.snaps.index()
	switch {
	case mark > floor:
		return damaged(s.id, fmt.Errorf("the state store ends at %d, the log was truncated up to %d: %w", max(pos.index, floor), mark, ErrCorrupt))
	case pos.index > last && pos.index > pos.restored && pos.index > mark:
		// Entries are durable in the log before they are applied.
		return damaged(s.id, fmt.Errorf("the log ends at %d, but %d was applied: %w", last, pos.index, ErrCorrupt))
	}
	if last > 0 && mark > last {
		// The process has crashed after it marked a peer's snapshot and before it cleared the log.
		if err := s.logs.DeleteRange(first, last); err != nil {
			return err
		}
		last = 0
	}
	if err := store.purge(s.id, pos.generation); err != nil {
		return err
	}
	if err := s.machine.Load(reader{store.db, prefix(s.id, pos.generation)}); err != nil {
		return fmt.Errorf("load state of shard %d: %w", s.id, err)
	}
	s.setPosition(pos)
	s.noteTime()
	if err := s.readTime(last); err != nil {
		return err
	}
	if zero, ok := s.node.counted[s.id]; ok {
		s.clock.resume(zero)
	}
	return nil
}

// noteTime updates the shard's clock from the machine.
func (s *Shard) noteTime() {
	s.due.Store(s.machine.Due())
	s.clock.observe(s.machine.Time())
}

// readTime sets the clock to the time of the last entry in the log. The state may be far behind it, and this node may
// become the leader before it has applied the rest.
func (s *Shard) readTime(last uint64) error {
	first, err := s.logs.FirstIndex()
	if err != nil || last == 0 || s.codec.Time == nil {
		return err
	}
	for i, n := last, 0; i >= first && n < timeEntries; i, n = i-1, n+1 {
		var l raft.Log
		if err := s.logs.GetLog(i, &l); err != nil {
			return fmt.Errorf("shard %d: read the time of entry %d: %w", s.id, i, err)
		}
		if l.Type == raft.LogCommand {
			s.clock.observe(s.codec.Time(l.Data))
			return nil
		}
	}
	return nil
}

// LastIndex returns the index of this node's last log entry. On a leader, no replica has applied a later entry.
// AppliedIndex does not guarantee that.
func (s *Shard) LastIndex() uint64 { return s.raft.LastIndex() }

// setPosition is called while view is held, or before other goroutines know the shard.
func (s *Shard) setPosition(p position) {
	s.position = p
	s.applied.Store(p.index)
	s.level.Store(levelOf(s.machine))
}

func (s *Shard) startRaft() (err error) {
	n := s.node
	logger := hcLog{log: n.log, args: []any{"shard", s.id}, dedup: &logDedup{at: map[string]time.Time{}}}
	s.layer = newStreamLayer(n, s.id)
	s.trans = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: s.layer, MaxPool: 3, MaxRPCsInFlight: farInFlight, Timeout: rpcTimeout, Logger: logger, MsgpackUseNewTimeFormat: true,
	})
	defer func() {
		if r := recover(); r != nil { // Raft panics if it cannot read a log record
			var ok bool
			if err, ok = r.(error); !ok {
				panic(r)
			}
		}
		if err != nil {
			s.closeTransport()
		}
	}()
	cache, err := raft.NewLogCache(logCache, s.logs)
	if err != nil {
		return err
	}
	cfg := raft.DefaultConfig()
	cfg.LocalID = raft.ServerID(n.cfg.Node)
	cfg.HeartbeatTimeout = n.cfg.Heartbeat
	cfg.ElectionTimeout = n.cfg.Heartbeat
	cfg.LeaderLeaseTimeout = n.cfg.Heartbeat * 9 / 10
	cfg.CommitTimeout = n.cfg.hooks.commitEvery()
	cfg.MaxAppendEntries = appendEntries
	// BatchApplyCh stays off. Entries are already packed, and Raft never answers the ones in that buffer when it
	// stops.
	cfg.TrailingLogs = n.cfg.TrailingEntries
	cfg.SnapshotThreshold = n.cfg.SnapshotEntries
	cfg.SnapshotInterval = n.cfg.SnapshotInterval
	cfg.NoSnapshotRestoreOnStart = true // the store already has the state
	cfg.ShutdownOnRemove = false        // a removed node still answers Status
	cfg.NoLegacyTelemetry = true
	cfg.NotifyCh = s.notify
	cfg.Logger = logger
	trans := transport{NetworkTransport: s.trans, node: n, far: s.proposer.far, logs: s.logs, beats: s.beats}
	if s.raft, err = raft.NewRaft(cfg, fsm{s}, cache, s.logs, s.snaps, trans); err != nil {
		return err
	}
	s.layer.raft.Store(s.raft)
	s.halt = sync.OnceValue(func() raft.Future {
		close(s.halted)
		return s.raft.Shutdown()
	})
	s.start = s.raft.LastIndex()
	return nil
}

func (s *Shard) closeTransport() {
	s.trans.CloseStreams()
	_ = s.trans.Close() // always nil
}

// errAbandoned: a shard could not be stopped, and its files stay open.
var errAbandoned = errors.New("not stopped")

// leave stops the proposer with the error why. It stops Raft when all proposals have their outcome, because Raft does
// not report entries that it commits while it stops. It waits at most answerTimeout, and does not wait until Raft has
// stopped.
func (s *Shard) leave(why error) (answered <-chan struct{}) {
	s.proposer.stop(why)
	ended := make(chan struct{})
	go func() { s.proposer.wait(); close(ended) }()
	select {
	case <-ended:
	case <-s.node.dead:
	case <-time.After(answerTimeout):
	}
	s.halt()
	return ended
}

// shutdown stops Raft and waits for it, unless a fatal error has stopped the shard.
func (s *Shard) shutdown() error {
	answered := s.leave(ErrClosed)
	s.closeTransport()
	done := make(chan error, 1)
	go func() {
		err := s.halt().Error()
		_ = s.logs.settle() // a failure has been reported as fatal
		done <- err
	}()
	var err error
	select {
	case err = <-done:
	case <-s.node.dead:
		select {
		case err = <-done:
		case <-time.After(closeTimeout):
			// A write below Raft hangs. The process is about to end, and closing the log would hang too.
			return fmt.Errorf("shard %d: %w: %w", s.id, errAbandoned, s.node.fatalErr())
		}
	}
	select {
	case <-answered:
	case <-time.After(closeTimeout):
		s.log.Warn("some proposals did not get an answer", "shard", s.id)
	}
	return errors.Join(err, s.logs.Close())
}

// ID returns the shard's number.
func (s *Shard) ID() uint32 { return s.id }

// View calls f with the machine and a reader of its state, both after the same entry. No entry is applied meanwhile,
// so f must be short. f must not keep its arguments.
func (s *Shard) View(f func(m machine.Machine, r machine.Reader)) {
	s.view.RLock()
	defer s.view.RUnlock()
	f(s.machine, viewReader{s})
}

// Reader opens a consistent view of the current state, for long reads. Old files stay on the disk until it is closed.
func (s *Shard) Reader() (machine.Reader, io.Closer) {
	s.view.RLock()
	defer s.view.RUnlock()
	if err := s.storeLocked(); err != nil {
		return failedReader{err}, failedReader{err}
	}
	snap := s.node.store.db.NewSnapshot()
	r := snapshotReader{reader{snap, prefix(s.id, s.position.generation)}, snap}
	return r, r
}

// CaughtUp reports whether this node has applied all entries that its log had when the node started. Before that, the
// state may be older than answers that this node has given earlier.
func (s *Shard) CaughtUp() bool {
	return s.raft.AppliedIndex() >= min(s.start, s.raft.LastIndex()) // a new leader may have truncated the log's end
}

// AppliedIndex returns the index of the last applied entry.
func (s *Shard) AppliedIndex() uint64 { return s.applied.Load() }

// Snapshot makes the store durable, and then truncates the log.
func (s *Shard) Snapshot(ctx context.Context) error {
	err := s.await(ctx, s.raft.Snapshot())
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	return err
}

// Status describes the replica, for operators.
func (s *Shard) Status() *rpc.ShardStatus {
	id, _, _ := s.Leader()
	st := &rpc.ShardStatus{
		Shard: s.id, Leader: id, Term: s.raft.CurrentTerm(), LastIndex: s.raft.LastIndex(),
		CommitIndex: s.raft.CommitIndex(), AppliedIndex: s.AppliedIndex(), SnapshotIndex: s.snaps.index(),
		Bytes: s.bytes(), Level: s.Level(),
	}
	for _, p := range s.Peers() {
		if p.Voter {
			st.Voters = append(st.Voters, p.ID)
		} else {
			st.Nonvoters = append(st.Nonvoters, p.ID)
		}
	}
	switch s.raft.State() {
	case raft.Leader:
		st.State = "leader"
	case raft.Candidate:
		st.State = "candidate"
	case raft.Follower:
		st.State = "learner"
		if slices.Contains(st.Voters, s.node.cfg.Node) {
			st.State = "follower"
		}
	case raft.Shutdown:
		st.State = "stopped"
	}
	return st
}

// bytes returns roughly how much space the log and the state need on the disk.
func (s *Shard) bytes() uint64 {
	var total uint64
	_ = filepath.WalkDir(filepath.Join(s.node.cfg.Dir, fmt.Sprintf("shard-%d", s.id)), func(_ string, d os.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if i, err := d.Info(); err == nil {
				total += uint64(i.Size())
			}
		}
		return nil // a file that was removed meanwhile does not matter here
	})
	if n, err := s.node.store.db.EstimateDiskUsage(prefix(s.id, 0), prefix(s.id+1, 0)); err == nil {
		total += n
	}
	return total
}

// await waits for a Raft future, the context, or Raft's end. When Raft stops, it does not answer requests that are
// still in its queues.
func (s *Shard) await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-s.halted:
		return raft.ErrRaftShutdown
	}
}
