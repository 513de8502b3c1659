package control

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// changeLayout applies change to a copy of the layout, and stores the copy, because State shares the original. The layout
// says which nodes have which shards. A new cluster has none, so the first call creates it, together with the routes.
func (c *Control) changeLayout(change func(*rpc.Layout)) {
	l := proto.CloneOf(c.layout)
	if l == nil {
		l = c.firstLayout()
	}

	l.Revision++
	change(l)
	c.layout = l
	c.changed = true
	c.putMessage([]byte{keyLayout}, l)
}

// firstLayout returns the layout of a cluster that has every shard on every node, and stores its routes.
func (c *Control) firstLayout() *rpc.Layout {
	state := &rpc.ControlState{Placements: c.init.Placements, Routes: c.routes}
	l := &rpc.Layout{LastCut: rpc.NewestReshard(state)}
	for _, shard := range rpc.RoomShards(state) {
		r := &rpc.Replicas{Shard: shard, Revision: 1}
		for _, n := range c.nodes {
			if n.Voter {
				r.Voters = append(r.Voters, n.Id)
			} else if !n.Removed {
				r.Learners = append(r.Learners, n.Id)
			}
		}
		l.Replicas = append(l.Replicas, r)
		l.LastShard = shard
	}

	c.storeRoutes(&rpc.Routes{First: rpc.FirstShards(state), Cuts: c.routes.GetCuts()})
	return l
}

func (c *Control) storeRoutes(routes *rpc.Routes) {
	c.routes = routes
	c.putMessage([]byte{keyRoutes}, routes)
}

// changeDesiredLayout changes the layout, and increments its generation (Layout.Wish), so that control's leader plans again.
func (c *Control) changeDesiredLayout(change func(*rpc.Layout)) {
	c.changeLayout(func(l *rpc.Layout) {
		l.Wish++
		change(l)
	})
}

// cancelSplit marks the planned split as cancelled, if there is one and the caller's change affects it. If the split
// is still needed, it is planned again.
func cancelSplit(l *rpc.Layout, affected bool) {
	if l.Planned != nil && affected {
		l.Planned.Cancelled = true
	}
}

// nodeChanged updates the layout after a node's record has changed. A removed node cannot confirm that it has deleted its
// replicas, so it is taken off all lists at once.
func (c *Control) nodeChanged(n *rpc.Node) {
	if c.layout == nil {
		return
	}
	c.changeDesiredLayout(func(l *rpc.Layout) {
		if !n.Removed {
			return // the new generation is enough to make the leader plan again
		}

		for _, r := range l.Replicas {
			if r.Holds(n.Id) {
				r.Revision = l.Revision
				r.Settled = false
			}
			for _, list := range []*[]string{&r.Voters, &r.Learners, &r.Leaving, &r.Deleting} {
				*list = except(*list, n.Id)
			}
		}
	})
}

// except removes x from list, in place.
func except[T comparable](list []T, x T) []T {
	return slices.DeleteFunc(list, func(y T) bool { return x == y })
}

func (c *Control) requestSplit(actor string, in *rpc.SplitShard) *protocol.Error {
	if err := rpc.FeaturePlacements.Require(c.Level()); err != nil {
		return err
	}

	c.build() // so that c.state includes the earlier commands of this entry
	shard := in.GetShard()
	switch requested := slices.Contains(c.layout.GetSplits(), shard); {
	case rpc.PlacementOf(c.state, shard) == nil:
		return protocol.Errorf(protocol.NotFound, "there is no room shard %d; barrage core status lists the shards", shard)
	case in.GetCancel() && !requested:
		return protocol.Errorf(protocol.NotFound, "no split of shard %d is waiting; one that is done cannot be taken back", shard)
	case in.GetCancel():
		c.changeDesiredLayout(func(l *rpc.Layout) {
			l.Splits = except(l.Splits, shard)
			cancelSplit(l, l.GetPlanned().GetCut().GetFrom() == shard)
		})
		c.record(actor, "cancel_split", fmt.Sprint("shard ", shard))
		return nil
	case requested:
		return protocol.Errorf(protocol.Forbidden, "shard %d is already being split: wait until that is done", shard)
	case len(rpc.RoomShards(c.state))+len(c.layout.GetSplits()) >= maxShards:
		return errTooManyShards
	}

	c.changeDesiredLayout(func(l *rpc.Layout) { l.Splits = append(l.Splits, shard) })
	c.record(actor, "request_split", fmt.Sprint("shard ", shard))
	return nil
}

var errTooManyShards = protocol.Errorf(protocol.Overloaded, "the cluster has %d shards, which is the limit", maxShards)

func (c *Control) pauseLayout(actor string, paused bool) *protocol.Error {
	if err := rpc.FeaturePlacements.Require(c.Level()); err != nil || paused == c.layout.GetPaused() {
		return err
	}

	c.changeDesiredLayout(func(l *rpc.Layout) {
		l.Paused = paused
		cancelSplit(l, paused)
	})

	action := "resume_placements"
	if paused {
		action = "pause_placements"
	}
	c.record(actor, action, "")
	return nil
}
