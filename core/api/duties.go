package api

import (
	"time"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// followShard follows the leadership of a shard. It resets lanes that wait for a former leader. While this node leads
// the shard, it writes the current policies, level and webhooks to the shard's log.
func (s *Server) followShard(shard *replica.Shard) {
	tick := time.NewTicker(dutyEvery)
	defer tick.Stop()
	compared := comparison{began: time.Now(), cancel: func() {}}
	for {
		s.compare(shard, &compared)
		moved := shard.LeaderChanges()
		_, changed := s.state.get()
		if shard.ID() == ControlShard {
			s.checkHealth()
			s.carryDecision()
			s.raiseLevel(shard)
			s.reportLevel()
		} else {
			s.resetStale(shard)
			s.syncTables(shard)
			s.raiseShardLevel(shard)
			s.logDelivered(shard)
		}
		select {
		case <-s.ctx.Done():
			return
		case <-moved:
		case <-changed:
		case <-tick.C:
		}
	}
}

// resetStale resets the lanes whose proposals were sent to a node that is no longer the shard's leader. It does not
// wait for the relay to break, because the connections to a node that was cut off stay open for a while.
func (s *Server) resetStale(shard *replica.Shard) {
	_, address, ok := shard.Leader()
	if !ok {
		return // the next leader may be the same node
	}
	s.eachEdge(func(e *edge) {
		e.lanes.resetVia(func(via *relay) bool { return via != nil && via.address != address }, shard.ID())
	})
}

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

// syncTables writes control's tables to the log of a shard that this node leads, if the shard has older ones.
func (s *Server) syncTables(shard *replica.Shard) {
	if !shard.IsLeader() {
		return
	}
	state := s.state.now()
	policies, sanctions, hooks := state.GetPolicies(), state.GetSanctions(), state.GetWebhooks()
	s.syncTable(shard, controlTable{
		name: "policies", level: 1, version: policies.GetVersion(), copied: (*room.Shard).PoliciesVersion,
		command: &rpc.Command{Op: &rpc.Command_Policies{Policies: policies}},
	})
	s.syncTable(shard, controlTable{
		name: "sanctions of patterns", level: rpc.LevelPattern, version: sanctions.GetVersion(), copied: (*room.Shard).PatternsVersion,
		command: &rpc.Command{Op: &rpc.Command_PatternSanctions{PatternSanctions: sanctions}},
	})
	s.syncTable(shard, controlTable{
		name: "webhooks", level: rpc.LevelWebhooks, version: hooks.GetVersion(), copied: (*room.Shard).WebhooksVersion,
		command: &rpc.Command{Op: &rpc.Command_Webhooks{Webhooks: hooks}},
	})
}

func (s *Server) syncTable(shard *replica.Shard, t controlTable) {
	if t.version == 0 || !shard.Allows(t.level) {
		return
	}
	var have uint64
	viewRooms(shard, func(rooms *room.Shard) { have = t.copied(rooms) })
	if have >= t.version {
		return
	}
	key := tableCopy{shard.ID(), t.name}
	if asked, ok := s.tablesAsked.Load(key); ok && asked.(uint64) >= t.version {
		return
	}
	s.tablesAsked.Store(key, t.version)
	shard.Submit(leaderSection(t.command), func(_ int, _ any, err error) {
		s.tablesAsked.Delete(key) // applied, or to be retried
		if err != nil {
			s.log.Warn("could not write a table to the shard's log", "table", t.name, "shard", shard.ID(), "version", t.version, "error", err)
		}
	})
}
