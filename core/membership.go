package core

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/api"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// memberFile has the data that a node needs before it can open its replicas.
const memberFile = "MEMBER"

// membership is the identity of a data directory. It is created once and never changes.
type membership struct {
	Node      string   `json:"node"`      // never used by another data directory
	Cluster   string   `json:"cluster"`   // random id of the cluster
	Shards    []uint32 `json:"shards"`    // the room shards, without control
	Bootstrap bool     `json:"bootstrap"` // whether this directory is the cluster's first one
}

// probePause is the wait between two attempts to find the cluster.
const probePause = 500 * time.Millisecond

// logEvery is how often a warning is logged while no cluster is found.
const logEvery = 10 * time.Second

// identify reads the membership of this node. For an empty directory it creates one: for the cluster that the seeds
// belong to, or for the first node of a new cluster.
func identify(ctx context.Context, cfg Config, opts Options) (*membership, error) {
	path := filepath.Join(cfg.Data, memberFile)
	b, err := os.ReadFile(path)
	if err == nil {
		m := &membership{}
		if err := json.Unmarshal(b, m); err != nil || m.Node == "" || m.Cluster == "" || len(m.Shards) == 0 {
			return nil, fmt.Errorf("%s is damaged: remove the data directory, so that this node joins under a new id", path)
		}
		if api.BaseName(m.Node) != cfg.Node {
			return nil, fmt.Errorf("data directory %s belongs to node %s, not %s", cfg.Data, m.Node, cfg.Node)
		}
		return m, nil
	}
	if !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	m, err := newMember(ctx, cfg, opts)
	if err != nil {
		return nil, err
	}
	return m, m.write(path)
}

func newMember(ctx context.Context, cfg Config, opts Options) (*membership, error) {
	if len(cfg.Join) == 0 && !cfg.bootstraps() {
		return nil, errors.New("this node has no data: set nodes of the cluster with --join, or create a new cluster with --bootstrap")
	}
	var logged time.Time
	for {
		state, err := api.Probe(ctx, cfg.Join, opts.Credentials, opts.Dial)
		switch {
		case ctx.Err() != nil:
			return nil, fmt.Errorf("stopped before a cluster was found at %s", strings.Join(cfg.Join, ", "))
		case state != nil:
			m := &membership{Node: api.NextID(state, cfg.Node), Cluster: state.GetCluster()}
			for _, p := range state.GetPlacements() {
				m.Shards = append(m.Shards, p.GetShards()...)
			}
			return m, nil
		case cfg.bootstraps():
			m := &membership{Node: cfg.Node, Cluster: rand.Text(), Bootstrap: true}
			for i := range cfg.Shards {
				m.Shards = append(m.Shards, i+1)
			}
			return m, nil
		}
		if time.Since(logged) > logEvery {
			logged = time.Now()
			opts.Log.Warn("no cluster found to join; retrying", "error", err)
		}
		select {
		case <-time.After(probePause):
		case <-ctx.Done():
		}
	}
}

// init returns the first command of a new cluster.
func (m *membership) init(cfg Config, level uint32) *rpc.Init {
	return &rpc.Init{Cluster: m.Cluster, Placements: []*rpc.Placement{{
		Name: rpc.DefaultPlacement, Shards: m.Shards, Survive: cfg.Survive, Home: cfg.Home,
	}}, Level: level}
}

// all returns the shards that this node opens, control first.
func (m *membership) all() []uint32 { return append([]uint32{api.ControlShard}, m.Shards...) }

func (m *membership) write(path string) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.Write(path, 0o600, b)
}
