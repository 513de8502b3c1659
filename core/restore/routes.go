package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The new cluster takes its routes from the newest copy of the control shard. A source may be older than some splits in
// those routes. The missing splits are then applied to the source's shards while they are read.

// findRoutes sets p.splits and p.ids from control's routes. A shard carries out a split before control publishes it.
// So the split that control has only planned is included too, if any source shows that it was carried out.
func (p *Plan) findRoutes(sources []*Source) {
	state := p.control().state
	p.splits = state.GetRoutes().GetCuts()
	p.ids = rpc.RoomShards(state)

	planned := state.GetLayout().GetPlanned().GetCut()
	for _, s := range sources {
		i := slices.IndexFunc(s.Shards, func(part *Part) bool { return part.Problem == "" && part.carriedOut().GetId() == planned.GetId() })
		if planned == nil || s.Cluster != state.GetCluster() || i < 0 {
			continue
		}

		split := s.Shards[i].carriedOut()
		p.unpublished = s.Shards[i].decided
		p.splits = append(slices.Clip(p.splits), split)
		if split.GetSplit() {
			p.ids = append(p.ids, split.GetTo())
		}
		return
	}
}

// carriedOut returns the last split of a part; nil if there is none, or a later one was cancelled.
func (p *Part) carriedOut() *rpc.Cut {
	if split := p.decided.GetCut(); split.GetId() == p.LastSplit {
		return split
	}
	return nil
}

// lastSplit returns the newest split that a shard must have carried out, or that has made it; nil if there is none.
func (p *Plan) lastSplit(shard uint32) *rpc.Cut {
	for _, split := range slices.Backward(p.splits) {
		if split.GetFrom() == shard || split.GetSplit() && split.GetTo() == shard {
			return split
		}
	}
	return nil
}

// partOf returns the data that a source has for a shard's rooms, or nil if it has none. The data may come from the parent
// from which the shard was later split off.
func (p *Plan) partOf(s *Source, shard uint32) *Part {
	part := s.part(shard)
	if part != nil && part.Problem == "" && !p.fits(part) {
		return &Part{Problem: "it has gone through a split that the newest control data does not have"}
	}

	// A source from before the split that created the shard has its names in the parent.
	splitIndex := slices.IndexFunc(p.splits, func(c *rpc.Cut) bool { return c.GetSplit() && c.GetTo() == shard })
	usable := part != nil && part.Problem == ""
	if !usable && splitIndex >= 0 {
		split := p.splits[splitIndex]
		earlier := Plan{splits: p.splits[:splitIndex]}
		if parent := earlier.partOf(s, split.GetFrom()); parent != nil && parent.Problem == "" {
			part = parent.divided(split, shard)
		}
	}

	// Leave out the names that later splits have taken away.
	for _, split := range p.splits {
		if part != nil && part.Problem == "" && split.GetFrom() == shard && split.GetId() > part.LastSplit {
			part = part.divided(split, shard)
		}
	}
	return part
}

// fits reports whether the splits that a part has gone through are those of the routes. After an earlier restore, two
// different splits may have the same id.
func (p *Plan) fits(part *Part) bool {
	// A split that the part has not carried out yet cannot conflict with the routes.
	compatible := func(split *rpc.Cut) bool {
		return split.GetId() > part.LastSplit || slices.ContainsFunc(p.splits, func(c *rpc.Cut) bool { return proto.Equal(c, split) })
	}
	for _, split := range part.source.Shards[0].state.GetRoutes().GetCuts() {
		if !compatible(split) {
			return false
		}
	}

	// The source's control may be damaged, or behind the shard.
	return part.LastSplit <= p.lastSplit(part.ID).GetId() && (part.carriedOut() == nil || compatible(part.carriedOut()))
}

// divided applies a split to a part, and returns the rooms that end up in the given shard. The result's counts are not
// valid until recount is called.
func (p *Part) divided(split *rpc.Cut, shard uint32) *Part {
	side := *p
	side.ID = shard
	side.uncounted = true
	side.read = func(visit visitor) error { return room.DivideStream(split, shard, p.read, visit) }
	return &side
}

// recount counts a divided part. It keeps the time and the last split of its source. p may be nil.
func (p *Part) recount(ctx context.Context) error {
	if p == nil || !p.uncounted {
		return nil
	}

	at := p.Time
	lastSplit := p.LastSplit
	err := p.count(func(visit visitor) error { return p.each(ctx, visit) })
	p.Time = at
	p.LastSplit = lastSplit
	p.uncounted = false
	return err
}

func (s *Source) part(shard uint32) *Part {
	if i := slices.IndexFunc(s.Shards, func(p *Part) bool { return p.ID == shard }); i >= 0 {
		return s.Shards[i]
	}
	return nil
}

var abandonedSource = &Source{Name: "nothing: it is abandoned"}

// emptyPart stands for a shard that the operator has given up.
func (p *Plan) emptyPart(shard uint32) *Part {
	return &Part{
		Shard: backup.Shard{ID: shard}, Time: p.control().Time, source: abandonedSource,
		read: func(visitor) error { return nil },
	}
}

// whereIs says where the data of a shard was.
func (p *Plan) whereIs(shard uint32) string {
	state := p.control().state
	if split := p.unpublished.GetCut(); split.GetSplit() && split.GetTo() == shard {
		shard = split.GetFrom()
	}

	var nodes []string
	for _, n := range rpc.Holders(state, shard) {
		nodes = append(nodes, n.GetId())
	}
	return fmt.Sprintf("placement %s, on %s", rpc.PlacementOf(state, shard).GetName(), strings.Join(nodes, " "))
}

// describeLayout warns of what the placements lose.
func (p *Plan) describeLayout() {
	state := p.control().state
	for _, placement := range state.GetPlacements() {
		if regions := placement.GetRegions(); len(regions) > 0 {
			p.Warnings = append(p.Warnings, fmt.Sprintf("the first node stores all rooms, also those of placement %s: they are not confined to %s until barrage placement says so again",
				placement.GetName(), strings.Join(regions, ", ")))
		}
	}
	if state.GetLayout().GetPaused() {
		p.Warnings = append(p.Warnings, "the work on placements is paused, so all shards stay on the first node until you run barrage placement resume")
	}
}
