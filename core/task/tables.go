package task

import (
	"log/slog"
	"sync"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Tables copies the policies, sanctions and webhooks from the control state to the room shards.
type Tables struct {
	shards    *shards.Set
	log       *slog.Logger
	requested sync.Map // tableCopy → the version that is being written to the shard's log
	reclaimed sync.Map // shard → the version of the policies that its idle rooms were told to adopt
}

// NewTables returns the task for all shards of a node.
func NewTables(set *shards.Set, log *slog.Logger) *Tables { return &Tables{shards: set, log: log} }

// A controlTable is a part of the control state that each room shard has a copy of.
type controlTable struct {
	name    string
	level   uint32                   // from which a shard's log may contain it
	version uint64                   // in control
	copied  func(*room.Shard) uint64 // returns the version in a shard
	command *rpc.Command             // replaces the shard's copy
}

// A tableCopy identifies one shard's copy of a controlTable.
type tableCopy struct {
	shard uint32
	name  string
}

// Sync writes control's tables to the log of a shard that this node leads, if the shard has older ones.
func (d *Tables) Sync(shard *replica.Shard) {
	if !shard.IsLeader() {
		return
	}

	state := d.shards.State()
	policies := state.GetPolicies()
	sanctions := state.GetSanctions()
	hooks := state.GetWebhooks()

	d.syncTable(shard, controlTable{
		name: "policies", level: 1, version: policies.GetVersion(), copied: (*room.Shard).PoliciesVersion,
		command: &rpc.Command{Op: &rpc.Command_Policies{Policies: policies}},
	})
	d.syncTable(shard, controlTable{
		name: "sanctions of patterns", level: rpc.LevelPattern, version: sanctions.GetVersion(), copied: (*room.Shard).PatternsVersion,
		command: &rpc.Command{Op: &rpc.Command_PatternSanctions{PatternSanctions: sanctions}},
	})
	d.syncTable(shard, controlTable{
		name: "webhooks", level: hooks.Level(), version: hooks.GetVersion(), copied: (*room.Shard).WebhooksVersion,
		command: &rpc.Command{Op: &rpc.Command_Webhooks{Webhooks: hooks}},
	})
	d.reclaim(shard)
}

// reclaim wakes the idle rooms whose policy has changed, if the disk is nearly full. A retention that was lowered
// before rpc.LevelIdleRetention has not reached them.
func (d *Tables) reclaim(shard *replica.Shard) {
	if !shard.NearlyFull() || !shard.Allows(rpc.LevelDiskFull) {
		return
	}

	var version uint64
	shards.ViewRooms(shard, func(rooms *room.Shard) { version = rooms.PoliciesVersion() })
	if before, _ := d.reclaimed.Swap(shard.ID(), version); before == version {
		return
	}

	shard.Submit(shards.LeaderBatch(&rpc.Command{Op: &rpc.Command_Tick{Tick: &rpc.Tick{Reclaim: true}}}), func(_ int, _ any, err error) {
		if err != nil {
			d.reclaimed.Delete(shard.ID())
		}
	})
}

func (d *Tables) syncTable(shard *replica.Shard, t controlTable) {
	if t.version == 0 || !shard.Allows(t.level) {
		return
	}

	var copiedVersion uint64
	shards.ViewRooms(shard, func(rooms *room.Shard) { copiedVersion = t.copied(rooms) })
	if copiedVersion >= t.version {
		return
	}

	key := tableCopy{shard.ID(), t.name}
	if requested, ok := d.requested.Load(key); ok && requested.(uint64) >= t.version {
		return
	}
	d.requested.Store(key, t.version)

	shard.Submit(shards.LeaderBatch(t.command), func(_ int, _ any, err error) {
		d.requested.Delete(key) // applied, or to be retried
		if err != nil {
			d.log.Warn("could not write a table to the shard's log", "table", t.name, "shard", shard.ID(), "version", t.version, "error", err)
		}
	})
}
