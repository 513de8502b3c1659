package core

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/port"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// stateDir is the directory of the replicas' state. It is created after datadir.MemberFile.
const stateDir = "state"

// errNoData: the data directory is empty, or does not exist.
var errNoData = errors.New("no data")

// identify reads the membership of this node. It returns errNoData if the node has none yet.
func identify(cfg Config) (*datadir.Member, error) {
	switch m, err := datadir.ReadMember(cfg.Data); {
	case errors.Is(err, os.ErrNotExist):
		if _, err := os.Stat(filepath.Join(cfg.Data, stateDir)); err == nil {
			return nil, &Fault{fmt.Errorf("%s is missing, although the directory has data", filepath.Join(cfg.Data, datadir.MemberFile))}
		}
		return nil, errNoData
	case errors.Is(err, datadir.ErrDamaged):
		return nil, &Fault{err}
	case err != nil:
		return nil, err
	case shards.BaseName(m.Node) != cfg.Node:
		return nil, &Mismatch{fmt.Errorf("data directory %s belongs to node %s, not %s", cfg.Data, m.Node, cfg.Node)}
	default:
		return m, nil
	}
}

func clusterOf(m *datadir.Member) port.Cluster {
	return port.Cluster{ID: m.Cluster, RenewedFrom: m.RenewedFrom, Level: m.Level, Members: m.Members}
}

// initOf returns the first command of a new cluster.
func initOf(m *datadir.Member, cfg Config, level uint32) *rpc.Init {
	return &rpc.Init{Cluster: m.Cluster, Placements: []*rpc.Placement{{
		Name: rpc.DefaultPlacement, Shards: m.Shards, Survive: cfg.Survive, Home: cfg.Home,
	}}, Level: level}
}

// warnOfUnusedKeys warns of configuration keys that apply only when a cluster is created, if they are set to other values
// than the existing cluster has.
func warnOfUnusedKeys(cfg Config, state *rpc.ControlState, log *slog.Logger) {
	for _, p := range state.GetPlacements() {
		if p.GetName() != rpc.DefaultPlacement {
			continue
		}
		check := func(key string, configured, defaultValue, used any, remedy string) {
			if configured != defaultValue && configured != used {
				log.Warn("this key has no effect, because the cluster already exists", "key", key, "configured", configured, "used", used, "remedy", remedy)
			}
		}
		const remove = "remove the key"
		check("shards", cfg.Shards, Default().Shards, uint32(len(rpc.FirstShards(state))), fmt.Sprint(remove, ", or run barrage placement set default --shards ", cfg.Shards))
		check("survive", cfg.Survive, Default().Survive, p.GetSurvive(), remove+", or run barrage placement set default --survive "+cfg.Survive)
		check("home", cfg.Home, Default().Home, p.GetHome(), remove+", or run barrage placement set default --home "+cfg.Home)
	}
}
