package control

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// CheckRecovery returns an error if the shard cannot be recovered in this state.
func CheckRecovery(state *rpc.ControlState, shard uint32) *protocol.Error {
	switch {
	case shard == 0:
		return protocol.Errorf(protocol.BadArgument, "the control shard cannot be recovered alone: follow the runbook lost-majority")
	case rpc.Successor(state, shard) != shard:
		return protocol.Errorf(protocol.NotFound, "shard %d has already been recovered, as shard %d", shard, rpc.Successor(state, shard))
	case rpc.PlacementOf(state, shard) == nil:
		return protocol.Errorf(protocol.NotFound, "there is no room shard %d; barrage core status lists the shards", shard)
	}

	if err := rpc.FeatureRecovery.Require(state.GetLevel()); err != nil {
		return err
	}

	// A recovery is a kind of split, and splits are published in order. So it cannot overtake that of another shard.
	planned := state.GetLayout().GetPlanned().GetCut()
	if planned != nil && planned.GetFrom() != shard {
		return protocol.Errorf(protocol.Forbidden, "shard %d is being split: wait, or run barrage placement pause; if that shard is lost too, recover it first", planned.GetFrom())
	}
	return nil
}

// NextShard returns the number that the next new shard gets.
func NextShard(state *rpc.ControlState) uint32 {
	return slices.Max(append(rpc.RoomShards(state), state.GetLayout().GetLastShard())) + 1
}

// recoveryAction identifies the audit record of a recovery.
const recoveryAction = "recover_shard"

// recoveries applies the steps by which a new shard replaces one that has lost its quorum. Reserve sets a number aside for
// the new shard. Then either Commit routes the rooms to it, or Abort ends the reservation.
type recoveries struct{ *Control }

var errConcurrentSplit = protocol.Errorf(protocol.EpochChanged, "a split or another recovery began meanwhile, so nothing was changed: run barrage placement pause, and try again")

func (c recoveries) step(actor string, in *rpc.RecoveryStep) *protocol.Error {
	if c.Level() < rpc.LevelRecovery {
		return errBadStep
	}

	c.build() // so that c.state includes the earlier commands of this entry
	switch step := in.GetStep().(type) {
	case *rpc.RecoveryStep_Reserve:
		if step.Reserve != NextShard(c.state) {
			return errConcurrentSplit
		}
		if step.Reserve > maxShardNumber {
			return errTooManyShards
		}
		c.changeLayout(func(l *rpc.Layout) { l.LastShard, l.Recovering = step.Reserve, step.Reserve })
	case *rpc.RecoveryStep_Abort:
		if c.layout != nil && c.layout.Recovering == step.Abort {
			c.changeLayout(func(l *rpc.Layout) { l.Recovering = 0 })
		}
	case *rpc.RecoveryStep_Commit:
		return c.commit(actor, in)
	default:
		return errBadStep
	}
	return nil
}

func (c recoveries) commit(actor string, in *rpc.RecoveryStep) *protocol.Error {
	split := in.GetCommit()
	if !split.GetRecovery() || split.To == 0 {
		return errBadStep
	}
	if rpc.Successor(c.state, split.From) == split.To {
		return nil // a retry
	}
	if err := CheckRecovery(c.state, split.From); err != nil {
		return err
	}

	i, known := c.findNode(in.Node)
	isMember := known && !c.nodes[i].Removed
	stillReserved := c.layout.GetRecovering() == split.To && split.Id == c.layout.LastCut+1
	if !isMember || !stillReserved {
		return errConcurrentSplit
	}

	c.changeDesiredLayout(func(l *rpc.Layout) {
		l.Recovering = 0
		l.Planned = nil
		l.LastCut = split.Id
		l.Splits = except(l.Splits, split.From)
		l.Replicas = slices.DeleteFunc(l.Replicas, func(r *rpc.Replicas) bool { return r.Shard == split.From })
		l.Replicas = append(l.Replicas, &rpc.Replicas{Shard: split.To, Revision: l.Revision, Voters: []string{in.Node}, Settled: true})
	})

	c.storeRoutes(&rpc.Routes{First: c.routes.First, Cuts: append(slices.Clip(c.routes.Cuts), split)})
	c.editPlacement(rpc.PlacementOf(c.state, split.From).Name, func(p *rpc.Placement) { p.Shards = append(except(p.Shards, split.From), split.To) })
	c.record(actor, recoveryAction, fmt.Sprintf("shard %d is replaced by shard %d on %s; source: %s", split.From, split.To, in.Node, in.Source))
	return nil
}
