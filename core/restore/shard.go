package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// ShardData is what some sources have of one shard of a running cluster.
type ShardData struct {
	Info     *rpc.RecoveryBackup
	Warnings []string
	// History and Settings visit the stored keys and values. Call History first, but only if Info.HistoryIndex is not 0.
	// Then call Settings if Info.NewerSettings is true.
	History, Settings func(visit func(key, value []byte) error) error
}

// ChooseShard picks the newest history and settings of one shard from the sources, to recover it in a running cluster.
// That cluster's routes determine which rooms belong to the shard.
func ChooseShard(ctx context.Context, state *rpc.ControlState, shard uint32, sources []*Source) (*ShardData, error) {
	p := &Plan{clusters: append(slices.Clone(state.GetRenewedFrom()), state.GetCluster()), splits: state.GetRoutes().GetCuts()}
	for _, s := range sources {
		// A file that the operator has named must be from this cluster or an ancestor. Files found in a folder are filtered
		// below.
		if !s.listed && !slices.Contains(p.clusters, s.Cluster) {
			return nil, p.wrongCluster(s)
		}
	}
	sources, err := p.dropOtherTimelines(sources)
	if err != nil {
		return nil, err
	}

	if err := p.checkOneHistory(sources); err != nil {
		return nil, err
	}

	c, problems := p.choose(sources, shard)
	if c.settings == nil {
		return nil, errors.New(strings.Join(append(problems, fmt.Sprintf("no source has shard %d: name a backup or a data directory that has it", shard)), "; "))
	}
	if err := cmp.Or(c.history.recount(ctx), c.settings.recount(ctx)); err != nil {
		return nil, err
	}
	p.markForks(&c, sources)
	p.add(c, problems)

	d := &ShardData{
		Info:     &rpc.RecoveryBackup{Cut: rpc.NewestReshard(state), SettingsMs: c.settings.Time.UnixMilli(), NewerSettings: c.settings != c.history},
		Warnings: p.Warnings,
		History:  func(visit visitor) error { return c.history.each(ctx, visit) },
		Settings: func(visit visitor) error { return c.settings.each(ctx, visit) },
	}
	if h := c.history; h != nil {
		d.Info.AcrossFork = c.AcrossFork
		d.Info.HistoryIndex = h.Index
		d.Info.HistoryMs = h.Time.UnixMilli()
		d.Info.Rooms = h.Rooms
		d.Info.Messages = h.Messages
	}
	return d, nil
}

// ReplicaSource returns a running node's replica of a shard as a source.
func ReplicaSource(state *rpc.ControlState, shard uint32, frozen *replica.Frozen) (*Source, error) {
	s := &Source{Name: "the replica", Content: backup.All, Cluster: state.GetCluster()}
	p := &Part{Shard: backup.Shard{ID: shard, Index: frozen.Index, Term: frozen.Term}, source: s}
	p.read = func(visit visitor) error { return machine.All(frozen, visit) }
	// The first part of every source is the control shard. Here, the running cluster's state stands in for it.
	s.Shards = []*Part{{state: state, source: s}, p}
	return s, p.count(p.read)
}
