package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/store"
)

// offlineMemTableBytes is the memtable size of an Offline, which visits each key once.
const offlineMemTableBytes = 8 << 20

// ErrNotMember is returned by Offline.Replay if the node had left the Raft group.
var ErrNotMember = errors.New("this node was not a member of the shard when it stopped")

// An Offline is a data directory that is open without Raft, for a restore. Its methods must not overlap.
type Offline struct {
	node   *Node
	source *os.File // lock of the directory that this one is a copy of; may be nil
}

// OpenCopy opens the data of a stopped node. cfg names the node, its directory, its shards and its machines. Opening a
// directory repairs and replays it, so that happens in a copy in scratch, which the caller removes.
func OpenCopy(cfg Config, scratch string, log *slog.Logger) (o *Offline, err error) {
	lock, err := shareDir(cfg.Dir)
	if err != nil {
		return nil, err
	}

	err = copyData(cfg.Dir, scratch)
	if err == nil {
		cfg.Dir = scratch
		cfg.salvage = true
		cfg.Address = "unknown" // Config requires an address, but the copy never connects to a peer
		o, err = openOffline(cfg, log)
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}

	o.source = lock
	return o, nil
}

// Create creates the data directory of the only node of a new cluster. It is durable after Close.
func Create(cfg Config, log *slog.Logger) (*Offline, error) {
	cfg.Bootstrap = []Peer{{ID: cfg.Node, Address: cfg.Address, Voter: true}}
	return openOffline(cfg, log)
}

func openOffline(cfg Config, log *slog.Logger) (*Offline, error) {
	cfg.Fatal = func(error) {} // Node.runUntilFatal returns the error instead
	cfg.Dial = func(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported }
	cfg.CacheBytes = 2 * offlineMemTableBytes
	cfg.MemTableBytes = offlineMemTableBytes
	n, err := openDir(cfg, log, nil)
	return &Offline{node: n}, err
}

// Close closes the directory.
func (o *Offline) Close() error {
	err := o.node.runUntilFatal(o.node.Close)
	if o.source != nil {
		err = errors.Join(err, o.source.Close())
	}
	return err
}

// Replayed is the state of a stopped replica. It can be read until its Offline is closed.
type Replayed struct {
	machine.Reader
	Index, Term uint64
	Address     string // of the node, in the newest list of members
	Differs     bool   // a quorum of the replicas had another state
	Stopped     string // why the end of the log was not applied; empty: it was
}

// Replay applies all entries of a shard's log, even those that may not have reached a quorum, and verifies the state.
// It stops before an entry that cannot be applied, unless a newer version could apply it.
func (o *Offline) Replay(id uint32) (*Replayed, error) {
	r, err := o.replay(id, math.MaxUint64)
	if applyErr, ok := errors.AsType[*applyError](err); ok && errors.Is(err, machine.ErrCorrupt) {
		// The machine has applied a part of the damaged entry, so load it again and stop before that entry.
		r, err = o.replay(id, applyErr.index-1)
		r.Stopped = fmt.Sprintf("entry %d cannot be applied (%v)", applyErr.index, applyErr.err)
	}
	return r, err
}

func (o *Offline) replay(id uint32, upTo uint64) (*Replayed, error) {
	r := &Replayed{}
	return r, o.node.runUntilFatal(func() error {
		s, err := loadShard(o.node, id)
		if err != nil {
			return err
		}

		r.Address, err = s.lastAddress()
		if err == nil {
			err = s.replay(upTo)
		}
		if err == nil {
			r.Reader = viewReader{s}.open()
			r.Index = s.position.Index
			r.Term = s.position.Term
			r.Differs = s.differs.isSet()
			err = s.verify(r)
		}
		return errors.Join(err, s.logs.Close())
	})
}

// A Draft is the state of a new shard while it is filled. It is a machine.Store.
type Draft struct {
	machine.Reader
	machine.Batch
	writes   *store.Batch
	node     *Node
	hasSpace func() bool // checks the disk before each commit; nil if no running shard shares the disk

	Index uint64 // at which the shard's log begins
}

// NewShard creates an empty shard.
func (o *Offline) NewShard(id uint32) (*Draft, error) {
	d := &Draft{}
	return d, o.node.runUntilFatal(func() error {
		s, err := loadShard(o.node, id)
		if err != nil {
			return err
		}
		*d = *o.node.newDraft(id, s.position)
		return s.logs.Close()
	})
}

func (n *Node) newDraft(id uint32, at store.Position) *Draft {
	b := n.store.NewBatch()
	space := store.Space{Shard: id, Generation: at.Generation}
	return &Draft{Reader: n.store.Reader(space), Batch: b.Writer(space), writes: b, node: n, Index: at.Index}
}

// Commit makes the writes visible.
func (d *Draft) Commit() error {
	if d.hasSpace != nil && !d.hasSpace() {
		return fmt.Errorf("%w: free space on %s for a copy of the shard", ErrDiskFull, d.node.cfg.Node)
	}
	return d.node.runUntilFatal(d.writes.Commit)
}

// Put is Set, and commits from time to time.
func (d *Draft) Put(key, value []byte) error {
	d.Set(key, value)
	if d.writes.Len() < maxBatchBytes {
		return nil
	}
	return d.Commit()
}

// IsData reports whether a name in a data directory belongs to the replicas' data.
func IsData(name string) bool {
	return name == "state" || strings.HasPrefix(name, "shard-") || name == clusterFile || name == nodeFile || name == clockFile || name == leftoversFile
}

// Lock keeps nodes out of a data directory. The error is ErrLocked, wrapped, if one is using it.
func Lock(dir string) (io.Closer, error) { return lockDir(dir) }

// shareDir locks a data directory against its node, without writing to it.
func shareDir(dir string) (*os.File, error) {
	f, err := os.Open(filepath.Join(dir, LockFile))
	if errors.Is(err, os.ErrNotExist) { // a backup may have left it out
		return os.Open(dir)
	}
	if err != nil {
		return nil, err
	}
	return flock(f, dir, unix.LOCK_SH)
}

// copyData copies the logs and the state of a data directory. The store's tables never change, so they are linked.
func copyData(from, to string) error {
	from, err := filepath.Abs(from)
	if err != nil {
		return err
	}

	return fs.WalkDir(os.DirFS(from), ".", func(name string, d fs.DirEntry, err error) error {
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		switch {
		case err != nil:
			return err
		case name != "." && !strings.HasPrefix(name, "shard-") && !strings.HasPrefix(name, "state"):
			if d.IsDir() {
				return fs.SkipDir // such as lost+found
			}
			return nil
		case d.IsDir():
			return os.MkdirAll(target, 0o700)
		case filepath.Ext(name) == ".sst":
			return os.Symlink(source, target)
		}

		b, err := os.ReadFile(source) // a file of the log has a few MiB
		if err != nil {
			return err
		}
		return os.WriteFile(target, b, 0o600)
	})
}

// lastAddress returns this node's address in the newest list of members.
func (s *Shard) lastAddress() (address string, err error) {
	last, err := s.logs.LastIndex()
	if err != nil {
		return "", err
	}

	// Begin with the members of the snapshot. Each later configuration in the log replaces them.
	var members raft.Configuration
	if marks, _ := s.snaps.List(); len(marks) > 0 {
		members = marks[0].Configuration
	}
	for i := s.snaps.index() + 1; i <= last; i++ {
		entry := &raft.Log{}
		if err := s.logs.GetLog(i, entry); err != nil {
			return "", err
		}
		if entry.Type == raft.LogConfiguration {
			members = raft.DecodeConfiguration(entry.Data)
		}
	}

	for _, m := range members.Servers {
		if string(m.ID) == s.node.cfg.Node {
			return string(m.Address), nil
		}
	}
	return "", ErrNotMember
}
