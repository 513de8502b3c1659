package control

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// maxRouteBytes bounds the routes, which every edge gets in one message with the rest of the state.
	maxRouteBytes = 512 << 10
	// maxShardNumber is the highest number that the replicas' store has space for.
	maxShardNumber = math.MaxUint16 - 2
)

var errBadStep = protocol.Errorf(protocol.BadCommand, "the step does not fit the layout")

// layoutStep records a step of control's leader. What the step should be is decided there (core/layout), so that a
// later release may decide differently.
func (c *Control) layoutStep(in *rpc.LayoutStep) *protocol.Error {
	if c.layout == nil || in.GetRevision() != c.layout.Revision {
		return protocol.Errorf(protocol.EpochChanged, "the layout has revision %d, not %d", c.layout.GetRevision(), in.GetRevision())
	}

	c.build() // so that c.state includes the earlier commands of this entry
	planned := c.layout.Planned
	switch step := in.Step.(type) {
	case *rpc.LayoutStep_Plan:
		return c.planSplit(step.Plan)
	case *rpc.LayoutStep_MustSplit:
		// A reassignment was planned, but the shard has data for those room names. Data can move only to a new shard.
		if planned == nil || planned.Cut.Split {
			return errBadStep
		}
		if err := c.checkNewShard(); err != nil {
			return err
		}
		c.changeLayout(reserveShard)
	case *rpc.LayoutStep_Prepared:
		if planned == nil {
			return errBadStep
		}
		c.changeLayout(func(l *rpc.Layout) { l.Planned.Prepared = true })
	case *rpc.LayoutStep_Decided:
		return c.splitDecided(step.Decided)
	case *rpc.LayoutStep_Reassign:
		return c.reassign(step.Reassign)
	case *rpc.LayoutStep_Want:
		return c.wantReplicas(step.Want)
	case *rpc.LayoutStep_Settled:
		// The Raft group now has exactly the wanted members, so the nodes that have left it may delete their replicas.
		return c.changeReplicas(step.Settled, func(r *rpc.Replicas) {
			r.Settled = true
			r.Deleting = sortedUnion(r.Deleting, r.Leaving)
			r.Leaving = nil
		})
	case *rpc.LayoutStep_Deleted:
		return c.changeReplicas(step.Deleted.GetShard(), func(r *rpc.Replicas) { r.Deleting = except(r.Deleting, step.Deleted.GetNode()) })
	case *rpc.LayoutStep_Progress:
		c.changeLayout(func(l *rpc.Layout) { l.Progress = step.Progress })
	case *rpc.LayoutStep_Confined:
		p := rpc.FindPlacement(c.state, step.Confined)
		if len(p.GetRegions()) == 0 {
			return errBadStep
		}
		c.changeLayout(func(*rpc.Layout) {}) // only a new revision
		c.editPlacement(p.Name, func(p *rpc.Placement) { p.ConfinedMs = c.WallTimeMS() })
		c.record("control", "placement_confined", fmt.Sprintf("%s is stored only in %s", p.Name, strings.Join(p.Regions, ", ")))
	default:
		return errBadStep
	}
	return nil
}

func sortedUnion[T cmp.Ordered](lists ...[]T) []T {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

func (c *Control) editPlacement(name string, change func(*rpc.Placement)) {
	c.editPlacements(func(init *rpc.Init) { change(rpc.FindPlacement(&rpc.ControlState{Placements: init.Placements}, name)) })
}

func (c *Control) planSplit(plan *rpc.PlannedCut) *protocol.Error {
	split := plan.GetCut()
	sourceAndTargetExist := rpc.PlacementOf(c.state, split.GetFrom()) != nil && rpc.FindPlacement(c.state, plan.GetPlacement()) != nil
	if c.layout.Planned != nil || !sourceAndTargetExist {
		return errBadStep
	}

	// Unless it creates a shard, a split is a reassignment: the room names go to another shard that the placement
	// already has.
	validReassignment := split.To != split.From && rpc.PlacementOf(c.state, split.To).GetName() == plan.Placement
	switch {
	case !split.Split && !validReassignment:
		return errBadStep
	case proto.Size(c.routes)+proto.Size(split) > maxRouteBytes:
		return protocol.Errorf(protocol.Overloaded, "the routes have reached their limit of %d KiB", maxRouteBytes>>10)
	}
	if err := c.checkNewShard(); err != nil && split.Split {
		return err
	}

	c.changeLayout(func(l *rpc.Layout) {
		l.LastCut++
		l.Planned = plan
		split.Id = l.LastCut
		if split.Split {
			reserveShard(l)
		}
	})
	return nil
}

func (c *Control) checkNewShard() *protocol.Error {
	if len(c.layout.Replicas) >= maxShards || c.layout.LastShard >= maxShardNumber {
		return errTooManyShards
	}
	return nil
}

// reserveShard makes the planned split create a new shard.
func reserveShard(l *rpc.Layout) {
	l.LastShard++
	l.Planned.Cut.Split = true
	l.Planned.Cut.To = l.LastShard
}

// splitDecided records a shard's decision about the planned split, and publishes the route if the shard has carried it
// out. The decision may differ from the plan: the shard may have done a reassignment that has since got a new shard in
// the plan, or a split that was cancelled too late.
func (c *Control) splitDecided(d *rpc.CutShard) *protocol.Error {
	planned := c.layout.Planned
	split := d.GetCut()
	isPlanned := planned != nil && split.GetId() == planned.Cut.Id && split.From == planned.Cut.From
	createsShard := !d.GetCancel() && split.GetSplit()
	if !isPlanned || createsShard && split.To != planned.Cut.To {
		return errBadStep
	}

	c.changeLayout(func(l *rpc.Layout) {
		l.Planned = nil
		if !createsShard {
			return
		}

		r := &rpc.Replicas{Shard: split.To, Revision: l.Revision}
		for _, m := range d.Members {
			if i, ok := c.findNode(m.Id); !ok || c.nodes[i].Removed {
				continue
			}
			if m.Voter {
				r.Voters = sortedUnion(r.Voters, []string{m.Id})
			} else {
				r.Learners = sortedUnion(r.Learners, []string{m.Id})
			}
		}

		l.Replicas = append(l.Replicas, r) // the list stays sorted, because the new shard has the highest number

		// A split with a Share divides the rooms by hash, not by pattern. That fulfils an operator's request for a split.
		if split.Share != 0 {
			l.Splits = except(l.Splits, split.From)
		}
	})
	if d.Cancel {
		return nil
	}

	c.storeRoutes(&rpc.Routes{First: c.routes.First, Cuts: append(slices.Clip(c.routes.Cuts), split)})
	if !split.Split {
		c.record("control", "hand_over", fmt.Sprintf("names of shard %d go to shard %d of %s", split.From, split.To, planned.Placement))
		return nil
	}

	c.editPlacement(planned.Placement, func(p *rpc.Placement) { p.Shards = append(p.Shards, split.To) })
	c.record("control", "split", fmt.Sprintf("rooms of shard %d go to the new shard %d of %s", split.From, split.To, planned.Placement))
	return nil
}

func (c *Control) reassign(in *rpc.Reassign) *protocol.Error {
	from := rpc.PlacementOf(c.state, in.GetShard())
	if from == nil || rpc.FindPlacement(c.state, in.GetPlacement()) == nil || c.layout.Planned != nil {
		return errBadStep
	}

	c.changeLayout(func(*rpc.Layout) {}) // only a new revision
	c.editPlacement(from.Name, func(p *rpc.Placement) { p.Shards = except(p.Shards, in.Shard) })
	c.editPlacement(in.Placement, func(p *rpc.Placement) { p.Shards = sortedUnion(p.Shards, []uint32{in.Shard}) })
	c.record("control", "reassign_shard", fmt.Sprintf("shard %d goes from %s to %s", in.Shard, from.Name, in.Placement))
	return nil
}

// wantReplicas records which nodes should have a shard. It refuses a node that may be deleting its replica at this moment.
func (c *Control) wantReplicas(in *rpc.Replicas) *protocol.Error {
	if len(in.GetVoters()) == 0 || slices.ContainsFunc(rpc.ReplicasOf(c.state, in.Shard).GetDeleting(), in.Wants) {
		return errBadStep
	}

	err := c.changeReplicas(in.Shard, func(r *rpc.Replicas) {
		r.Leaving = slices.DeleteFunc(sortedUnion(r.Voters, r.Learners, r.Leaving), in.Wants)
		r.Voters = sortedUnion(in.Voters)
		r.Learners = sortedUnion(in.Learners)
		r.Revision = c.layout.Revision + 1 // the revision that this change creates
		r.Settled = false
	})
	if err == nil {
		c.record("control", "move_shard", fmt.Sprintf("shard %d: voters %s, learners %s",
			in.Shard, strings.Join(in.Voters, " "), cmp.Or(strings.Join(in.Learners, " "), "none")))
	}
	return err
}

func (c *Control) changeReplicas(shard uint32, change func(*rpc.Replicas)) *protocol.Error {
	if rpc.ReplicasOf(c.state, shard) == nil {
		return errBadStep
	}
	c.changeLayout(func(l *rpc.Layout) { change(rpc.ReplicasOf(&rpc.ControlState{Layout: l}, shard)) })
	return nil
}
