// Package impact computes what a change of the policies, or of a placement's patterns, does to rooms, and whether an
// operator must confirm it. The patterns say which effects are possible, and on which shards. Those shards then count
// their rooms. The package changes nothing and makes no requests.
package impact

import (
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Change leads from one control state to another. It is not safe for concurrent use.
type Change struct {
	before, after side
	removed       []*rpc.Policy // the old policies whose pattern is gone
	transitions   map[[2]*rpc.Policy]*transition
}

// side is the configuration before or after a change.
type side struct {
	state    *rpc.ControlState
	policies []*rpc.Policy
	placing  []*rpc.Policy  // decides the placement of a room: the placements' own patterns, followed by policies
	index    map[string]int // the position of each pattern in policies
}

// New returns the change between two valid states.
func New(before, after *rpc.ControlState) *Change {
	c := &Change{before: newSide(before), after: newSide(after), transitions: map[[2]*rpc.Policy]*transition{}}
	for _, p := range c.before.policies {
		if _, ok := c.after.index[p.GetPattern()]; !ok {
			c.removed = append(c.removed, p)
		}
	}
	return c
}

func newSide(state *rpc.ControlState) side {
	s := side{state: state, policies: state.GetPolicies().GetPolicies(), placing: rpc.PlacementPolicies(state), index: map[string]int{}}
	for i, p := range s.policies {
		s.index[p.GetPattern()] = i
	}
	return s
}

// policy returns the policy with exactly this pattern, or nil.
func (s side) policy(pattern string) *rpc.Policy {
	if i, ok := s.index[pattern]; ok {
		return s.policies[i]
	}
	return nil
}

// Query returns what a shard needs to know about the change.
func (c *Change) Query() *rpc.PlanQuery {
	strip := func(s *rpc.ControlState) *rpc.ControlState {
		return &rpc.ControlState{Policies: s.GetPolicies(), Placements: s.GetPlacements()}
	}
	return &rpc.PlanQuery{Before: strip(c.before.state), After: strip(c.after.state)}
}

// isExplicit reports whether the operator has deliberately set a value for the rooms that go from one policy to another. A
// value is deliberate if it is set in the policy that the rooms already had, or in a new, narrower policy for some of
// them. Otherwise the rooms may have reached the policy by accident, because a pattern was removed, hidden or edited.
func isExplicit[T comparable](c *Change, from, to *rpc.Policy, value func(*rpc.Policy) T) bool {
	var unset T
	if value(to) == unset {
		return false
	}
	if from.GetPattern() == to.GetPattern() {
		return true
	}

	_, existed := c.before.index[to.GetPattern()]
	narrowsOld := from == nil || protocol.MatchPattern(from.GetPattern(), to.GetPattern())
	if existed || !narrowsOld {
		return false
	}

	// The new policy is narrower than the old one. That is deliberate if it names a single room. But if it has a wildcard
	// and a removed policy had the same value, it may be that policy with an edited pattern.
	return !rpc.IsPattern(to.GetPattern()) || !slices.ContainsFunc(c.removed, func(p *rpc.Policy) bool { return value(p) == value(to) })
}

// effectOn returns the effect on a room, or nil if there is none, and the transition between the room's policies. The
// effect has no counts yet, and NeedsConfirmation is set only for reasons that do not depend on the room's history.
func (c *Change) effectOn(name string, keptForever bool) (*rpc.PolicyEffect, *transition) {
	t := c.transition(rpc.MatchPolicy(c.before.policies, name), rpc.MatchPolicy(c.after.policies, name))
	e := &rpc.PolicyEffect{FromPattern: t.from.GetPattern(), ToPattern: t.to.GetPattern()}
	switch {
	case rpc.KeepsForever(t.to, name, keptForever):
		// The room keeps all its messages, so lower limits do not affect it.
	case rpc.KeepsForever(t.from, name, keptForever):
		e.EndsForever = true
	default:
		e.LowerLimits = t.loweredLimits
	}

	if !protocol.IsFeed(name) { // users cannot write to a moderation feed, and it follows its room
		e.LostChecks = t.lostChecks
		c.addMove(e, t, name)
	}

	if !losesOrMoves(e) && !t.changesPolicyOf(name) {
		return nil, t
	}
	return e, t
}

// addMove records in e that the room moves to another placement, if it does. A move out of the regions to which the room
// was confined needs confirmation, unless the operator has explicitly named the new placement in its policy.
func (c *Change) addMove(e *rpc.PolicyEffect, t *transition, name string) {
	from := rpc.WantedPlacement(c.before.placing, name)
	to := rpc.WantedPlacement(c.after.placing, name)
	if from == to {
		return
	}
	e.FromPlacement, e.ToPlacement = from, to

	oldRegions := rpc.FindPlacement(c.before.state, from).GetRegions()
	newRegions := rpc.FindPlacement(c.after.state, to).GetRegions()
	// The move is harmless if the room was not confined to regions, or stays within them.
	if len(oldRegions) == 0 || len(newRegions) > 0 && !hasOthers(newRegions, oldRegions) {
		return
	}

	e.LeavesRegions = oldRegions
	explicit := t.to.GetPlacement() == to && t.from.GetPlacement() != to && isExplicit(c, t.from, t.to, (*rpc.Policy).GetPlacement)
	e.NeedsConfirmation = !explicit
}

// losesOrMoves reports whether an effect can delete messages, weakens a check or moves rooms.
func losesOrMoves(e *rpc.PolicyEffect) bool {
	return shortens(e) || len(e.GetLostChecks()) > 0 || e.GetToPlacement() != ""
}

// shortens reports whether an effect can delete messages.
func shortens(e *rpc.PolicyEffect) bool { return e.GetEndsForever() || len(e.GetLowerLimits()) > 0 }

// hasOthers reports whether list has an element that known lacks.
func hasOthers(list, known []string) bool {
	return slices.ContainsFunc(list, func(s string) bool { return !slices.Contains(known, s) })
}
