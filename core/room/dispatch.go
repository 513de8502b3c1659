package room

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room/lanes"
	"github.com/barrage-im/barrage/core/room/policy"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func (s *Shard) applyEdgeBatch(batch *edgeBatch, effects *Effects) EdgeBatchResult {
	out := EdgeBatchResult{Edge: batch.edge, Generation: batch.generation, First: batch.first}
	if batch.bad {
		out.Reset = protocol.BadCommand
		return out
	}

	// A batch without an edge is the leader's own, and needs no lane.
	var lane *lanes.Lane
	isNewLane := false
	if batch.edge != 0 {
		lane, isNewLane, out.Reset = s.lanes.Accept(batch.header(), s.splitter.lastID)
		if out.Reset != protocol.OK {
			return out
		}
	}

	s.rooms.shortage = rpc.Shortage_SHORTAGE_NONE
	if s.tx.Level >= rpc.LevelMemory {
		s.rooms.shortage = batch.shortage
	}

	results := make([]rpc.Result, len(batch.commands))
	out.Results = make([]*rpc.Result, len(batch.commands))
	for i, c := range batch.commands {
		res := &results[i]
		out.Results[i] = res
		if lane == nil {
			res.Code = uint32(s.leaderCommand(c, res))
			continue
		}
		res.Code = uint32(s.laneCommand(lane, c, res, effects))
		if len(batch.traces) > 0 {
			s.publisher.addTrace(batch, i, res)
		}
	}

	// The first command of a new lane is its lease. A Seq of 1 in that result tells the edge that the lane was unknown.
	if isNewLane {
		results[0].Seq = 1
	}
	return out
}

// laneCommand applies a command of an edge.
func (s *Shard) laneCommand(l *lanes.Lane, c command, res *rpc.Result, effects *Effects) protocol.Code {
	switch c.op {
	case opPublish:
		return s.publisher.apply(l, c.body, res)
	case opPresence:
		return s.membership.setPresence(l, c.body, res)
	case opReact:
		return s.membership.react(l, c.body, res, effects)
	case opModerate:
		maxRank := rpc.Rank_OWNER
		if s.tx.Level >= rpc.LevelBackEnd {
			maxRank = rpc.Rank_BACK_END
		}
		return s.moderator.apply(c.body, maxRank, 0, res) // the lane's routes were checked when its generation began
	case opLease:
		return s.lanes.Renew(l, c.body)
	case opRelease:
		return s.lanes.Release(l, c.body)
	default:
		return protocol.BadCommand
	}
}

// leaderCommand applies a command of the shard's leader.
func (s *Shard) leaderCommand(c command, res *rpc.Result) protocol.Code {
	switch c.op {
	case opTerm: // expire has already renewed the leases
		return protocol.OK
	case opTick:
		s.applyTick(c.body)
		return protocol.OK
	case opRaiseLevel:
		return s.applyRaiseLevel(c.body)
	case opPolicies:
		return s.applyPolicies(c.body)
	case opModerate:
		return s.moderator.apply(c.body, rpc.Rank_OPERATOR, s.splitter.lastID, res)
	case opEraseName:
		return s.moderator.deleter.eraseUser(c.body, s.splitter.lastID)
	case opPatterns:
		return s.sanctions.SetPatterns(c.body)
	case opWebhooks:
		return s.outbox.SetWebhooks(c.body)
	case opEventsDelivered:
		return s.outbox.Delivered(c.body)
	case opReplayEvents:
		return s.outbox.Replay(c.body, res)
	case opSplit:
		s.splitter.request(c.body, res) // the end of the entry sets the result
		return protocol.OK
	default:
		return protocol.BadCommand
	}
}

// applyTick does what a tick asks for besides advancing the time. A tick cannot fail, so an unreadable one asks for nothing.
func (s *Shard) applyTick(body []byte) {
	if s.tx.Level < rpc.LevelDiskFull {
		return
	}

	tick := &rpc.Tick{}
	err := proto.Unmarshal(body, tick)
	if err == nil && tick.Reclaim {
		s.rooms.wakeOutdated()
	}
}

// applyRaiseLevel raises the shard's level, and lets the rooms use it.
func (s *Shard) applyRaiseLevel(body []byte) protocol.Code {
	raised, code := raiseLevel(s.tx, body)
	if raised {
		s.logs.LevelRaised(s.rooms.allLogs)
		s.rooms.wakeFeeds()
	}
	return code
}

// applyPolicies replaces the policies, and wakes the rooms that must not wait for their next command to follow them.
func (s *Shard) applyPolicies(body []byte) protocol.Code {
	before := s.policies.All()
	changed, code := s.policies.Set(body)
	if changed {
		s.rooms.wakeReleased()
		s.rooms.wakeFeeds()
		s.rooms.wakeOverRetention(policy.RetentionEdits(before, s.policies.All()))
	}
	return code
}
