package replica

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// snapshots is a shard's raft.SnapshotStore. The store already has the state. So a snapshot of this node is only a
// durable mark: the index up to which the log may be truncated. Opening the snapshot streams the current state, which
// may be newer than the mark. A snapshot from a peer is a file until it is restored.
type snapshots struct {
	shard *Shard
	dir   string

	mu       sync.Mutex // guards the fields below
	mark     *raft.SnapshotMeta
	received *receivedSnapshot // completely received, not restored yet
}

type receivedSnapshot struct {
	meta raft.SnapshotMeta
	path string
}

const (
	markFile       = "mark"
	markSchema     = 1
	receivedPrefix = "received-"
)

var _ raft.SnapshotStore = (*snapshots)(nil)

// openSnapshots reads the mark, and removes files that a crash has left. If a received file was not restored, Raft
// requests it again.
func openSnapshots(dir string, shard *Shard) (*snapshots, error) {
	if err := makeDir(shard.node.cfg.Dir, dir); err != nil {
		return nil, err
	}
	s := &snapshots{shard: shard, dir: dir}

	names, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, n := range names {
		if n.Name() != markFile {
			if err := os.Remove(filepath.Join(dir, n.Name())); err != nil {
				return nil, err
			}
		}
	}

	b, err := os.ReadFile(filepath.Join(dir, markFile))
	if errors.Is(err, os.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	s.mark, err = parseMark(b)
	return s, err
}

// The mark is one schema byte, a CRC-32C and JSON.
func formatMark(meta *raft.SnapshotMeta) ([]byte, error) {
	body, err := json.Marshal(meta)
	if err != nil {
		return nil, err
	}
	b := binary.BigEndian.AppendUint32([]byte{markSchema}, crc32.Checksum(body, integrity.Castagnoli))
	return append(b, body...), nil
}

func parseMark(b []byte) (*raft.SnapshotMeta, error) {
	if len(b) > 0 && b[0] > markSchema {
		return nil, fmt.Errorf("snapshot mark: %w", ErrNewerSchema)
	}
	if len(b) < 5 || binary.BigEndian.Uint32(b[1:]) != crc32.Checksum(b[5:], integrity.Castagnoli) {
		return nil, fmt.Errorf("snapshot mark: %w", ErrCorrupt)
	}

	var meta raft.SnapshotMeta
	if err := json.Unmarshal(b[5:], &meta); err != nil {
		return nil, fmt.Errorf("snapshot mark: %w: %w", ErrCorrupt, err)
	}
	return &meta, nil
}

// setMark makes meta the latest snapshot, durably.
func (s *snapshots) setMark(meta raft.SnapshotMeta) error {
	meta.Size = 0
	b, err := formatMark(&meta)
	if err != nil {
		return err
	}
	if err := durable.Write(filepath.Join(s.dir, markFile), 0o600, b); err != nil {
		return fmt.Errorf("write snapshot mark: %w", err)
	}

	s.mu.Lock()
	s.mark = &meta
	s.mu.Unlock()
	return nil
}

func (s *snapshots) index() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mark == nil {
		return 0
	}
	return s.mark.Index
}

// Create begins a snapshot. It is one of this node if FSM.Persist gets the sink, or one of a peer if bytes are
// written to it.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &sink{s: s, meta: raft.SnapshotMeta{
		Version: version, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term,
		Configuration: configuration, ConfigurationIndex: configurationIndex,
	}}, nil
}

// List returns the mark.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mark == nil {
		return nil, nil
	}
	m := *s.mark
	return []*raft.SnapshotMeta{&m}, nil
}

func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	mark, received := s.mark, s.received
	s.mu.Unlock()

	switch {
	case received != nil && received.meta.ID == id:
		f, err := os.Open(received.path)
		if err != nil {
			return nil, nil, err
		}
		m := received.meta
		return &m, f, nil
	case mark != nil && mark.ID == id:
		return s.stream(*mark)
	}
	return nil, nil, fmt.Errorf("snapshot %q no longer exists", id)
}

// stream opens the current state. Raft sends the size before the bytes, so the bytes are counted first: two passes
// over one consistent view.
func (s *snapshots) stream(mark raft.SnapshotMeta) (*raft.SnapshotMeta, io.ReadCloser, error) {
	shard := s.shard
	if err := shard.storeApplied(); err != nil {
		return nil, nil, err
	}

	snap := shard.node.store.Snapshot()
	pos, err := snap.Position(shard.id)
	state := snap.Reader(shard.space(pos.Generation))
	header := store.StreamHeader{Shard: shard.id, Marker: mark.Index, Applied: max(pos.Index, mark.Index), Term: max(pos.Term, mark.Term)}

	if err == nil {
		err = shard.verifyBeforeSending(state)
	}
	if err == nil {
		mark.Size, err = store.WriteStream(io.Discard, header, state)
	}
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("snapshot of shard %d: %w", shard.id, err), snap.Close())
	}
	shard.metrics.snapshotBytes.WithLabelValues("sent").Add(float64(mark.Size))

	pr, pw := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, err := store.WriteStream(pw, header, state)
		pw.CloseWithError(err)
	}()

	release := func() error {
		<-done
		return snap.Close()
	}
	return &mark, &streamCloser{pr, release}, nil
}

type streamCloser struct {
	*io.PipeReader
	then func() error
}

func (c *streamCloser) Close() error { return errors.Join(c.PipeReader.Close(), c.then()) }

// sink receives a snapshot. For a snapshot of this node, it only sets the mark.
type sink struct {
	s    *snapshots
	meta raft.SnapshotMeta

	own     bool // set by Persist: the state is already in the store
	f       *os.File
	checked int64 // bytes received when the free space was last checked
	closed  bool
}

func (k *sink) ID() string { return k.meta.ID }

func (k *sink) Write(p []byte) (int, error) {
	if k.f == nil {
		k.meta.ID = receivedPrefix + k.meta.ID
		f, err := os.OpenFile(filepath.Join(k.s.dir, k.meta.ID), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
		if err != nil {
			return 0, err
		}
		k.f = f
		k.checked = -spaceCheckEvery // so that the first write checks the free space
	}

	if k.meta.Size-k.checked >= spaceCheckEvery {
		k.checked = k.meta.Size
		if !k.s.shard.node.disk.admitsCopy(k.s.shard) {
			return 0, fmt.Errorf("receive snapshot: %w", ErrDiskFull)
		}
	}

	n, err := k.f.Write(p)
	k.meta.Size += int64(n)
	return n, err
}

func (k *sink) Close() error {
	if k.closed {
		return nil
	}
	k.closed = true
	if k.own {
		return k.s.setMark(k.meta)
	}

	if k.f == nil {
		return fmt.Errorf("empty snapshot: %w", ErrCorrupt)
	}
	if err := errors.Join(k.f.Sync(), k.f.Close()); err != nil {
		return errors.Join(err, os.Remove(k.f.Name()))
	}
	k.s.shard.metrics.snapshotBytes.WithLabelValues("received").Add(float64(k.meta.Size))

	k.s.mu.Lock()
	old := k.s.received
	k.s.received = &receivedSnapshot{meta: k.meta, path: k.f.Name()}
	k.s.mu.Unlock()
	if old != nil && old.path != k.f.Name() {
		return os.Remove(old.path)
	}
	return nil
}

func (k *sink) Cancel() error {
	if k.closed || k.f == nil {
		k.closed = true
		return nil
	}
	k.closed = true
	return errors.Join(k.f.Close(), os.Remove(k.f.Name()))
}

// installed makes the received snapshot the latest one and removes its file. The state must already have been
// switched to it.
func (s *snapshots) installed() error {
	s.mu.Lock()
	r := s.received
	s.received = nil
	s.mu.Unlock()
	if r == nil {
		return nil
	}

	r.meta.ID = strings.TrimPrefix(r.meta.ID, receivedPrefix)
	if err := s.setMark(r.meta); err != nil {
		return err
	}
	return os.Remove(r.path)
}

// abandon removes a received snapshot that could not be restored.
func (s *snapshots) abandon() {
	s.mu.Lock()
	r := s.received
	s.received = nil
	s.mu.Unlock()
	if r != nil {
		_ = os.Remove(r.path) // a remaining file is removed at the next start
	}
}

// makeDir creates dir and its parents below root, durably.
func makeDir(root, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for d := dir; d != root; {
		d = filepath.Dir(d)
		if err := durable.SyncDir(d); err != nil {
			return err
		}
	}
	return nil
}
