package core

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/barrage-im/barrage/core/port"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// memberFile has the data that a node needs before it can open its replicas.
const memberFile = "MEMBER"

// membership is the identity of a data directory. Only Bootstrap ever changes.
type membership struct {
	Node      string   `json:"node"`      // never used by another data directory
	Cluster   string   `json:"cluster"`   // random id of the cluster
	Shards    []uint32 `json:"shards"`    // the room shards, without control
	Bootstrap bool     `json:"bootstrap"` // whether this node still has to create the cluster

	// As in port.Cluster. Releases before level 3 neither write nor read them.
	RenewedFrom []string `json:"renewed_from,omitempty"`
	Level       uint32   `json:"level,omitempty"`
	Members     []string `json:"members,omitempty"`
}

// stateDir is the directory of the replicas' state. It is created after memberFile.
const stateDir = "state"

// errNoData: the data directory is empty, or does not exist.
var errNoData = errors.New("no data")

// identify reads the membership of this node. It returns errNoData if the node has none yet.
func identify(cfg Config) (*membership, error) {
	path := filepath.Join(cfg.Data, memberFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		if _, err := os.Stat(filepath.Join(cfg.Data, stateDir)); err == nil {
			return nil, &Fault{fmt.Errorf("%s is missing, although the directory has data", path)}
		}
		return nil, errNoData
	}
	if err != nil {
		return nil, err
	}
	m := &membership{}
	if err := json.Unmarshal(b, m); err != nil || m.Node == "" || m.Cluster == "" || len(m.Shards) == 0 {
		return nil, &Fault{fmt.Errorf("%s is damaged", path)}
	}
	if shards.BaseName(m.Node) != cfg.Node {
		return nil, &Mismatch{fmt.Errorf("data directory %s belongs to node %s, not %s", cfg.Data, m.Node, cfg.Node)}
	}
	return m, nil
}

func (m *membership) cluster() port.Cluster {
	return port.Cluster{ID: m.Cluster, RenewedFrom: m.RenewedFrom, Level: m.Level, Members: m.Members}
}

// init returns the first command of a new cluster.
func (m *membership) init(cfg Config, level uint32) *rpc.Init {
	return &rpc.Init{Cluster: m.Cluster, Placements: []*rpc.Placement{{
		Name: rpc.DefaultPlacement, Shards: m.Shards, Survive: cfg.Survive, Home: cfg.Home,
	}}, Level: level}
}

// all returns the shards that this node opens, control first.
func (m *membership) all() []uint32 { return append([]uint32{shards.ControlID}, m.Shards...) }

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
