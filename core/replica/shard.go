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
	"github.com/barrage-im/barrage/core/replica/raftlog"
	"github.com/barrage-im/barrage/core/replica/raftnet"
	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Shard is this node's replica of one Raft group.
type Shard struct {
	// Set by openShard, never changed.
	id          uint32
	node        *Node
	log         *slog.Logger
	codec       Codec
	machine     machine.Machine
	metrics     *shardMetrics
	raft        *raft.Raft
	start       uint64 // the last index in the log when raft started
	logs        *raftlog.Log
	snaps       *snapshots
	trans       *raftnet.Transport
	inbound     chan raft.RPC      // requests for Raft: see intercept.go
	notify      chan bool          // whether this node leads, from Raft
	halted      chan struct{}      // closed when Raft is asked to stop
	halt        func() raft.Future // stops Raft; its future is done when Raft has stopped
	heartbeatMu sync.RWMutex       // read-locked while Raft handles a heartbeat

	lifetime
	proposer   *proposer
	notifier   commitNotifier
	followers  raftnet.Followers
	memory     shardMemory
	abstention abstention
	lag        lag

	reportedSlow bool // owned by reportProblem

	// view guards the machine, position and broken. The apply goroutine holds it to write, and View holds it to read.
	view     sync.RWMutex
	position store.Position
	broken   error // the reason why no more entries are applied
	unstored unstored
	splits   []uint32 // the children that the current batch of entries has made

	wiped  flagFile // stores the ID of the last split whose moved rooms are gone from the disk
	wiping job      // the background work of Wipe

	clock    shardClock
	readings voterReadings
	applied  atomic.Uint64 // position.Index, for readers without the lock
	restored atomic.Uint64 // position.Restored, for readers without the lock
	due      atomic.Int64  // machine.Due, for readers without the lock
	level    atomic.Uint32 // the machine's level, for readers without the lock
	verified atomic.Bool   // whether all of the state was verified since the start

	leadership
	checksums
}

// openShard loads a shard and starts Raft.
func openShard(n *Node, id uint32) (*Shard, error) {
	s, err := loadShard(n, id)
	if err != nil {
		return nil, err
	}

	if err := s.abstainIfEmpty(); err != nil {
		return nil, errors.Join(err, s.logs.Close())
	}
	if err := s.replay(s.logs.Applied()); err != nil {
		return nil, errors.Join(err, s.logs.Close())
	}
	s.splits = nil // the replay may have split the shard, but Open finds those children in the store

	s.proposer = newProposer(s)
	s.notifier.busy = map[raft.ServerID]notification{}
	if err := s.startRaft(); err != nil {
		return nil, errors.Join(err, s.logs.Close())
	}
	return s, nil
}

// noteTime updates the shard's clock from the machine, whose last entry was written in a term up to the given one.
func (s *Shard) noteTime(term uint64) {
	s.due.Store(s.machine.Due())
	s.clock.observe(term, s.machine.Time())
}

// LastIndex returns the index of this node's last log entry. On a leader, no replica has applied a later entry.
// AppliedIndex does not guarantee that.
func (s *Shard) LastIndex() uint64 { return s.raft.LastIndex() }

// setPosition is called while view is held, or before other goroutines know the shard.
func (s *Shard) setPosition(p store.Position) {
	s.position = p
	s.applied.Store(p.Index)
	s.restored.Store(p.Restored)
	s.level.Store(levelOf(s.machine))
}

func (s *Shard) startRaft() (err error) {
	n := s.node
	logger := hcLog{log: n.log, args: []any{"shard", s.id}, dedup: &logDedup{at: map[string]time.Time{}}}
	s.inbound = make(chan raft.RPC)
	s.trans = n.network.NewTransport(raftnet.Options{
		Shard:     s.id,
		Logger:    logger,
		Followers: &s.followers,
		Halted:    s.halted,
		Far:       s.proposer.far,
		AwaitLog:  s.logs.Await,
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

	trans := shardTransport{
		Transport: s.trans,
		shard:     s,
		inbound:   s.inbound,
	}
	if s.raft, err = raft.NewRaft(cfg, fsm{s}, cache, s.logs, s.snaps, trans); err != nil {
		return err
	}

	s.trans.SetMembers(s.membersToDial)
	s.halt = sync.OnceValue(func() raft.Future {
		close(s.halted)
		return s.raft.Shutdown()
	})
	s.start = s.raft.LastIndex()
	s.abstention.upTo.Store(s.start)
	s.run(func(ctx context.Context) { s.intercept(ctx, trans.inbound) })
	return nil
}

func (s *Shard) closeTransport() {
	s.trans.CloseStreams()
	_ = s.trans.Close() // always nil
}

// errAbandoned: a shard could not be stopped, and its files stay open.
var errAbandoned = errors.New("not stopped")

// leave stops the proposer, and fails its queued batches with the given error. It then waits up to outcomeTimeout for the
// proposals in flight, because Raft does not report entries that it commits while it stops. Finally it asks Raft to stop,
// without waiting for that. The returned channel is closed when all proposals have their outcome.
func (s *Shard) leave(why error) (responded <-chan struct{}) {
	s.proposer.stop(why)

	ended := make(chan struct{})
	go func() {
		s.proposer.wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-s.node.dead:
	case <-time.After(outcomeTimeout):
	}

	s.halt()
	return ended
}

// shutdown stops Raft and waits for it, unless a fatal error has stopped the shard.
func (s *Shard) shutdown() error {
	responded := s.leave(ErrClosed)
	s.closeTransport()

	done := make(chan error, 1)
	go func() {
		err := s.halt().Error()
		// Raft does not wait for the heartbeats that it is handling, and one of them may still store a term.
		s.heartbeatMu.Lock()
		defer s.heartbeatMu.Unlock()
		_ = s.logs.AwaitAll() // a failure has been reported as fatal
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
	case <-responded:
	case <-time.After(closeTimeout):
		s.log.Warn("some proposals did not get an answer", "shard", s.id)
	}
	return errors.Join(err, s.logs.Close())
}

// space returns a generation of this shard's keys in the store.
func (s *Shard) space(generation uint32) store.Space {
	return store.Space{Shard: s.id, Generation: generation}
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
	return s.readerLocked()
}

func (s *Shard) readerLocked() (machine.Reader, io.Closer) {
	if err := s.storeLocked(); err != nil {
		return failedReader{err}, failedReader{err}
	}
	snap := s.node.store.Snapshot()
	return snap.Reader(s.space(s.position.Generation)), snap
}

// CaughtUp reports whether this node has applied all entries that its log had when the node started. Before that, the
// state may be older than responses that this node has given earlier.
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
	leader, _, _ := s.Leader()
	status := &rpc.ShardStatus{
		Shard:         s.id,
		Leader:        leader,
		Term:          s.raft.CurrentTerm(),
		LastIndex:     s.raft.LastIndex(),
		CommitIndex:   max(s.raft.CommitIndex(), s.AppliedIndex()),
		AppliedIndex:  s.AppliedIndex(),
		SnapshotIndex: s.snaps.index(),
		Bytes:         s.bytes(),
		Level:         s.Level(),
		Abstains:      s.abstention.isSet(),
	}

	lag, _ := s.lag.at(status.AppliedIndex, time.Now())
	status.LagMs = uint64(lag.Milliseconds())
	if err := s.Problem(); err != nil {
		status.Problem = err.Error()
	}
	if sum := s.Checksum(); sum.Index != 0 {
		status.ChecksumIndex, status.Checksum = sum.Index, sum.Sum[:]
	}

	for _, p := range s.Peers() {
		if p.Voter {
			status.Voters = append(status.Voters, p.ID)
		} else {
			status.Nonvoters = append(status.Nonvoters, p.ID)
		}
	}

	switch s.raftState() {
	case raft.Leader:
		status.State = "leader"
		status.NotFollowing = s.notFollowing(status.Term, status.Voters, time.Now())
	case raft.Candidate:
		status.State = "candidate"
	case raft.Follower:
		status.State = "learner"
		if slices.Contains(status.Voters, s.node.cfg.Node) {
			status.State = "follower"
		}
	case raft.Shutdown:
		status.State = "stopped"
	}
	return status
}

// bytes returns roughly how much space the log and the state need on the disk.
func (s *Shard) bytes() uint64 {
	var total uint64
	_ = filepath.WalkDir(shardDir(s.node.cfg.Dir, s.id), func(_ string, d os.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if i, err := d.Info(); err == nil {
				total += uint64(i.Size())
			}
		}
		return nil // a file that was removed meanwhile does not matter here
	})

	if n, err := s.node.store.DiskUsage(store.ShardRange(s.id)); err == nil {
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

// raftState returns Raft's state. Raft's own value can leave Shutdown again: a request that it is handling
// when it stops makes it a follower.
func (s *Shard) raftState() raft.RaftState {
	select {
	case <-s.halted:
		return raft.Shutdown
	default:
		return s.raft.State()
	}
}
