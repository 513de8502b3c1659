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

// The new cluster has the routes of the newest control. A source may be from before some of their cuts. Then these are
// carried out on its shards while they are read.

// findRoutes sets the routes. A cut that one of its two shards has gone through counts, even if control has not
// published it.
func (p *Plan) findRoutes(sources []*Source) {
	state := p.control().state
	p.cuts, p.ids = state.GetRoutes().GetCuts(), rpc.RoomShards(state)
	planned := state.GetLayout().GetPlanned().GetCut()
	for _, s := range sources {
		i := slices.IndexFunc(s.Shards, func(part *Part) bool { return part.Problem == "" && part.carriedOut().GetId() == planned.GetId() })
		if planned == nil || s.Cluster != state.GetCluster() || i < 0 {
			continue
		}
		cut := s.Shards[i].carriedOut()
		if p.unpublished, p.cuts = s.Shards[i].decided, append(slices.Clip(p.cuts), cut); cut.GetSplit() {
			p.ids = append(p.ids, cut.GetTo())
		}
		return
	}
}

// carriedOut returns the last cut of a part; nil if there is none, or a later one was cancelled.
func (p *Part) carriedOut() *rpc.Cut {
	if cut := p.decided.GetCut(); cut.GetId() == p.LastCut {
		return cut
	}
	return nil
}

// lastCut returns the newest cut that a shard must have carried out, or that has made it; nil if there is none.
func (p *Plan) lastCut(shard uint32) *rpc.Cut {
	for _, cut := range slices.Backward(p.cuts) {
		if cut.GetFrom() == shard || cut.GetSplit() && cut.GetTo() == shard {
			return cut
		}
	}
	return nil
}

// partOf returns what a source has of a shard's names, perhaps from the shard that it was split off; nil if nothing.
func (p *Plan) partOf(s *Source, shard uint32) *Part {
	part := s.part(shard)
	if part != nil && part.Problem == "" && !p.fits(part) {
		return &Part{Problem: "it has gone through a cut that the newest control data does not have"}
	}
	if born := slices.IndexFunc(p.cuts, func(c *rpc.Cut) bool { return c.GetSplit() && c.GetTo() == shard }); born >= 0 && (part == nil || part.Problem != "") {
		cut := p.cuts[born]
		earlier := Plan{cuts: p.cuts[:born]}
		if parent := earlier.partOf(s, cut.GetFrom()); parent != nil && parent.Problem == "" {
			part = parent.divided(cut, shard)
		}
	}
	for _, cut := range p.cuts {
		if part != nil && part.Problem == "" && cut.GetFrom() == shard && cut.GetId() > part.LastCut {
			part = part.divided(cut, shard)
		}
	}
	return part
}

// fits reports whether the cuts that a part has gone through are those of the routes. After an earlier restore, two
// different cuts may have the same id.
func (p *Plan) fits(part *Part) bool {
	known := func(cut *rpc.Cut) bool {
		return cut.GetId() > part.LastCut || slices.ContainsFunc(p.cuts, func(c *rpc.Cut) bool { return proto.Equal(c, cut) })
	}
	for _, cut := range part.source.Shards[0].state.GetRoutes().GetCuts() {
		if !known(cut) {
			return false
		}
	}
	// The source's control may be damaged, or behind the shard.
	return part.LastCut <= p.lastCut(part.ID).GetId() && (part.carriedOut() == nil || known(part.carriedOut()))
}

// divided returns the side of a cut that belongs to a shard. Its counts are missing until recount.
func (p *Part) divided(cut *rpc.Cut, shard uint32) *Part {
	side := *p
	side.ID, side.uncounted = shard, true
	side.read = func(visit visitor) error { return room.DividePairs(cut, shard, p.read, visit) }
	return &side
}

func (p *Part) recount(ctx context.Context) error {
	if p == nil || !p.uncounted {
		return nil
	}
	at, lastCut := p.Time, p.LastCut
	err := p.count(func(visit visitor) error { return p.each(ctx, visit) })
	p.Time, p.LastCut, p.uncounted = at, lastCut, false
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
	if cut := p.unpublished.GetCut(); cut.GetSplit() && cut.GetTo() == shard {
		shard = cut.GetFrom()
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
