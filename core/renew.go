package core

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
)

// Renew creates a new cluster from the data of one node, and returns the IDs of the cluster and the node. All rooms
// get new epochs, so that clients do not continue from positions in the old cluster.
func Renew(from, to string, log *slog.Logger) (cluster, node string, err error) {
	b, err := os.ReadFile(filepath.Join(from, memberFile))
	if err != nil {
		return "", "", err
	}
	m := &membership{}
	if err := json.Unmarshal(b, m); err != nil || m.Node == "" || m.Cluster == "" {
		return "", "", fmt.Errorf("%s is damaged: use the directory of another node", memberFile)
	}
	if _, err := os.Lstat(to); !errors.Is(err, os.ErrNotExist) {
		return "", "", errors.Join(err, fmt.Errorf("%s already exists: choose a directory that does not", to))
	}
	source, errSource := filepath.Abs(from)
	target, errTarget := filepath.Abs(to)
	if err := errors.Join(errSource, errTarget); err != nil || strings.HasPrefix(target, source+string(filepath.Separator)) {
		return "", "", errors.Join(err, fmt.Errorf("%s is within the data directory, which must not change: choose another one", to))
	}
	m.RenewedFrom = append(m.RenewedFrom, m.Cluster)
	m.Cluster, m.Bootstrap, m.Members = rand.Text(), false, []string{shards.BaseName(m.Node)}
	// The directory gets its final name only when it is complete, so that no node can start with an incomplete one.
	parent := filepath.Dir(filepath.Clean(to))
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", "", err
	}
	partial, err := os.MkdirTemp(parent, filepath.Base(to)+".incomplete-")
	if err != nil {
		return "", "", err
	}
	cfg := replica.Config{Node: m.Node, Dir: from, Shards: m.all(), Machine: shards.NewMachine, Codec: shards.NewCodec}
	err = replica.Renew(cfg, partial, log, func(shard uint32, by uint64, key, value []byte) (k, v []byte, err error) {
		if shard == shards.ControlID {
			return control.Move(key, value, m.Cluster, m.Node)
		}
		return room.Move(key, value, by)
	})
	if err == nil {
		err = m.write(filepath.Join(partial, memberFile))
	}
	if err == nil {
		err = os.Rename(partial, to)
	}
	if err != nil {
		return "", "", errors.Join(err, os.RemoveAll(partial))
	}
	return m.Cluster, m.Node, nil
}
