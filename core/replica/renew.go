package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

// A Move converts a stored pair of a shard's machine for a re-created cluster. There, the index of every log entry is
// higher by offset, modulo 2^64.
type Move func(shard uint32, offset uint64, key, value []byte) (k, v []byte, err error)

// Renew creates the first node of a new cluster in the directory to, from the data of a stopped node in cfg.Dir. It
// uses the node's state and all entries of its log, even those that may not have reached a majority. cfg names the
// node, its directory, its shards and its machines. Nothing in cfg.Dir is changed. After an error, remove the
// directory to.
func Renew(cfg Config, to string, log *slog.Logger, move Move) (err error) {
	broken := make(chan error, 2)
	cfg.Fatal = func(err error) { broken <- err }
	cfg.Dial = func(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported }
	cfg.Address = "unknown" // until it is read from the log
	next := cfg
	next.Dir = to
	lock, err := shareDir(cfg.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	// Opening a directory repairs and replays it, so that happens in a copy.
	source := cfg.Dir
	cfg.Dir, cfg.salvage = filepath.Join(to, "source"), true
	defer func() { err = errors.Join(err, os.RemoveAll(cfg.Dir)) }()
	if err := copyData(source, cfg.Dir); err != nil {
		return err
	}
	old, err := openDir(cfg, log, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, old.Close()) }()
	var created *Node
	defer func() {
		if created != nil {
			err = errors.Join(err, created.Close())
		}
	}()
	for _, id := range old.shardIDs() {
		s, err := loadShard(old, id)
		if err != nil {
			return err
		}
		address, err := s.lastAddress()
		if err == nil {
			err = s.replay(math.MaxUint64)
		}
		if err == nil {
			err = s.verify(viewReader{s})
		}
		if err == nil && created == nil {
			next.Address = address
			next.Bootstrap = []Peer{{ID: cfg.Node, Address: address, Voter: true}}
			created, err = openDir(next, log, nil)
		}
		if err == nil {
			err = s.copyTo(created, move)
		}
		if err = errors.Join(err, s.logs.Close()); err != nil {
			return fmt.Errorf("shard %d: %w", id, err)
		}
	}
	select {
	case err := <-broken:
		return err
	default:
		return nil
	}
}

// shareDir locks a data directory against its node, without writing to it.
func shareDir(dir string) (*os.File, error) {
	f, err := os.Open(filepath.Join(dir, lockFile))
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
	var members raft.Configuration
	if marks, _ := s.snaps.List(); len(marks) > 0 {
		members = marks[0].Configuration
	}
	for i := s.snaps.index() + 1; i <= last; i++ {
		l := &raft.Log{}
		if err := s.logs.GetLog(i, l); err != nil {
			return "", err
		}
		if l.Type == raft.LogConfiguration {
			members = raft.DecodeConfiguration(l.Data)
		}
	}
	for _, m := range members.Servers {
		if string(m.ID) == s.node.cfg.Node {
			return string(m.Address), nil
		}
	}
	return "", errors.New("this node was not a member of the shard when it stopped: use the directory of another node")
}

// copyTo writes the state into a new shard of another node.
func (s *Shard) copyTo(n *Node, move Move) error {
	fresh, err := loadShard(n, s.id)
	if err != nil {
		return err
	}
	offset := fresh.position.index - s.position.index
	b := n.store.db.NewBatch()
	w := &batch{b: b, prefix: prefix(s.id, fresh.position.generation)}
	err = viewReader{s}.Scan(nil, nil, false, func(key, value []byte) bool {
		k, v, err := move(s.id, offset, key, value)
		if w.keep(err); w.err != nil {
			return false
		}
		if w.Set(k, v); b.Len() >= maxBatchBytes {
			w.keep(b.Commit(pebble.NoSync))
			b.Reset()
		}
		return w.err == nil
	})
	if err = errors.Join(err, w.err); err == nil {
		err = b.Commit(pebble.NoSync)
	}
	return errors.Join(err, b.Close(), fresh.logs.Close())
}
