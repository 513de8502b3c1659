package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

// A Move converts a stored pair of a shard's machine for a re-created cluster. There, the index of every log entry is
// higher by offset, modulo 2^64.
type Move func(shard uint32, offset uint64, key, value []byte) (k, v []byte, err error)

// Renew creates the first node of a new cluster in the directory to, from the data of a stopped node in cfg.Dir. It
// uses the node's state and all entries of its log, even those that may not have reached a majority. cfg names the
// node, its directory, its shards and its machines. After an error, remove the directory to.
func Renew(cfg Config, to string, log *slog.Logger, move Move) (err error) {
	broken := make(chan error, 2)
	cfg.Fatal = func(err error) { broken <- err }
	cfg.Dial = func(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported }
	cfg.Address = "unknown" // until it is read from the log
	old, err := openDir(cfg, log, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, old.Close()) }()
	next := cfg
	next.Dir = to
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
		address, err := s.replay()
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

// replay applies the log entries that are not in the state yet, without Raft. It returns the last address of this
// node.
func (s *Shard) replay() (address string, err error) {
	first, err := s.logs.FirstIndex()
	if err != nil {
		return "", err
	}
	last, err := s.logs.LastIndex()
	if err != nil {
		return "", err
	}
	var members raft.Configuration
	if marks, _ := s.snaps.List(); len(marks) > 0 {
		members = marks[0].Configuration
	}
	for i := first; last > 0 && i <= last; i++ {
		l := &raft.Log{}
		if err := s.logs.GetLog(i, l); err != nil {
			return "", err
		}
		if l.Type == raft.LogConfiguration {
			members = raft.DecodeConfiguration(l.Data)
		}
		fsm{s}.Apply(l)
		if err := s.stopped(); err != nil {
			return "", err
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
