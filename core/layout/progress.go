package layout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxSteps bounds the steps that are listed for a placement.
const maxSteps = 12

// failureGrace is how long a step may fail before its error is shown. Every move has a moment without a leader.
const failureGrace = 2 * time.Second

// progress lists what remains to be done, with what each job is waiting for.
func (c *Coordinator) progress(state *rpc.ControlState) *rpc.Progress {
	out := &rpc.Progress{Wish: state.GetLayout().GetWish()}
	for _, p := range state.GetPlacements() {
		steps, blocked := c.stepsOf(state, p)
		if len(steps) == 0 && len(p.GetRegions()) > 0 && p.GetConfinedMs() == 0 {
			n := c.noteOf(confineJob)
			steps = []string{n.annotate("erasing what other regions have left of its rooms")}
			blocked = n.blocked
		}
		if len(steps) == 0 {
			continue
		}

		if more := len(steps) - maxSteps; more > 1 {
			steps = append(steps[:maxSteps], fmt.Sprintf("and %d more steps", more))
		}
		if state.GetLayout().GetPaused() {
			steps = slices.Insert(steps, 0, "paused: barrage placement resume goes on")
			blocked = true
		}
		out.Placements = append(out.Placements, &rpc.PlacementProgress{Placement: p.GetName(), Steps: steps, Blocked: blocked})
	}
	return out
}

func (c *Coordinator) noteOf(job string) note {
	c.mu.Lock()
	defer c.mu.Unlock()
	return *cmp.Or(c.notes[job], &note{})
}

// annotate appends the note to the description of a step.
func (n note) annotate(step string) string {
	if n.text == "" || !n.failingSince.IsZero() && time.Since(n.failingSince) < failureGrace {
		return step
	}
	return step + ": " + n.text
}

// stepsOf lists the splits and moves that a placement needs. Those that need an operator come first.
func (c *Coordinator) stepsOf(state *rpc.ControlState, p *rpc.Placement) (steps []string, blocked bool) {
	add := func(n note, format string, args ...any) {
		at := len(steps)
		if n.blocked {
			at = 0
			blocked = true
		}
		steps = slices.Insert(steps, at, n.annotate(fmt.Sprintf(format, args...)))
	}

	changes, err := c.changes(state)
	if err = cmp.Or(err, plan.Check(state, p)); err != nil {
		add(note{blocked: true}, "%v", err)
	}
	if p.GetName() == rpc.DefaultPlacement && !c.controlIsSpread(state) {
		add(c.noteOf(controlJob), "choosing the voters of control")
	}

	planned := state.GetLayout().GetPlanned()
	if split := planned.GetCut(); planned != nil && planned.GetCancelled() && planned.GetPlacement() == p.GetName() {
		add(c.noteOf(splitJob), "cancelling the split of shard %d", split.GetFrom())
	}

	for _, change := range changes {
		// Only one split runs at a time, and only on a shard that is not moving.
		var n note
		switch from := planned.GetCut().GetFrom(); {
		case planned == nil || from == change.Shard:
			n = c.noteOf(splitJob)
		case c.noteOf(splitJob).blocked:
			n = note{text: c.noteOf(splitJob).annotate(fmt.Sprint("waiting for shard ", from)), blocked: true}
		}
		if r := rpc.ReplicasOf(state, change.Shard); !r.GetSettled() && planned == nil {
			n = c.noteOf(moveJob(change.Shard))
		}

		switch {
		case change.Placement == p.GetName() && change.Split.GetShare() != 0:
			add(n, "splitting shard %d", change.Shard)
		case change.Placement == p.GetName():
			add(n, "taking its rooms from shard %d", change.Shard)
		case slices.Contains(p.GetShards(), change.Shard):
			add(n, "giving rooms of shard %d to %s", change.Shard, change.Placement)
		}
	}

	chooser := plan.NewChooser(state, nil)
	for _, shard := range p.GetShards() {
		r := rpc.ReplicasOf(state, shard)
		n := c.noteOf(moveJob(shard))
		switch {
		case !r.GetSettled():
			add(n, "moving shard %d to %s", shard, strings.Join(slices.Concat(r.GetVoters(), r.GetLearners()), ", "))
		case len(r.GetDeleting()) > 0:
			add(n, "deleting shard %d on %s", shard, strings.Join(r.GetDeleting(), ", "))
		case chooser.Needed(r) != nil:
			add(note{}, "shard %d is to move", shard)
		case n.blocked:
			add(n, "checking shard %d", shard)
		}
	}
	return steps, blocked
}

// confine finishes the placements that are limited to certain regions. Once their shards have moved there, it asks the
// nodes to scrub leftover data from their files, and then records the placement as confined.
func (c *Coordinator) confine(ctx context.Context, state *rpc.ControlState) (firstPending *note) {
	for _, p := range state.GetPlacements() {
		if len(p.GetRegions()) == 0 || p.GetConfinedMs() != 0 || state.GetLayout().GetPaused() {
			continue
		}

		var inside, outside []*rpc.Node
		for _, node := range rpc.Holders(state, shards.ControlID) {
			if !slices.Contains(p.GetRegions(), node.GetRegion()) {
				outside = append(outside, node)
			} else if hasSplitShard(state, node.GetId()) {
				inside = append(inside, node)
			}
		}
		if steps, _ := c.stepsOf(state, p); len(steps) > 0 {
			continue
		}

		scrub := func(ctx context.Context, peer Peer) (*rpc.StepResult, error) {
			return peer.CleanUp(ctx, &rpc.CleanUpRequest{Revision: state.GetLayout().GetRevision(), Scrub: true})
		}
		// Scrub the nodes inside the regions first. Otherwise a leader there could send its old log, which still has the
		// rooms that were split off, to the next node that joins.
		_, pending := c.callAll(ctx, inside, scrub)
		if pending == nil {
			_, pending = c.callAll(ctx, outside, scrub)
		}

		if pending == nil {
			pending = failed(c.record(ctx, func(current *rpc.ControlState) *rpc.LayoutStep {
				// Wish grows when an operator changes the desired layout. The checks above are then out of date.
				if current.GetLayout().GetWish() != state.GetLayout().GetWish() {
					return nil
				}
				return &rpc.LayoutStep{Step: &rpc.LayoutStep_Confined{Confined: p.GetName()}}
			}))
		}
		firstPending = cmp.Or(firstPending, pending)
	}
	return firstPending
}

func hasSplitShard(state *rpc.ControlState, node string) bool {
	return slices.ContainsFunc(state.GetRoutes().GetCuts(), func(split *rpc.Cut) bool { return rpc.ReplicasOf(state, split.GetFrom()).Holds(node) })
}
