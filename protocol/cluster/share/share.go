// Package share calculates each edge's fair share of its region's clients. Core nodes send the
// result to their edges, which decide what to do about it. The package is pure.
package share

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxTargets is how many emptier edges one share names, however large the region is.
const maxTargets = 8

// A Table has the shares of all edges in one control state. It is never changed.
type Table struct {
	members map[uint64]*member // by incarnation
}

// A pool is the edges of a region that serve the same transports.
type pool struct {
	members []*member
	id      uint64 // the sum of the members' incarnations, so it changes when the members do
	paused  bool   // rebalancing is paused in the region
	moving  bool   // a member is moving clients
	left    uint32 // clients that were asked to move and have left any member, in the last ten seconds
	arrived uint32 // moved clients that have arrived at the targets in that time

	targets           []uint64 // incarnations of the members below their share
	cumulativeDeficit []uint64 // element i is the total number of sessions that targets 0 to i lack
	spare             []uint64 // incarnations of the members that are neither busy nor full
}

type member struct {
	*rpc.Edge
	pool      *pool
	fairShare uint32
}

// New calculates the shares.
func New(state *rpc.ControlState) *Table {
	paused := map[string]bool{}
	for _, r := range state.GetRegions() {
		paused[r.GetName()] = r.GetRebalancingPaused() || r.GetState() != rpc.RegionActive
	}

	type key struct{ region, schemes string }
	t := &Table{members: map[uint64]*member{}}
	pools := map[key]*pool{}
	for _, e := range state.GetEdges() {
		if e.GetDraining() { // its clients are about to change all numbers
			paused[e.GetRegion()] = true
			continue
		}
		if s := e.GetLoad().GetState(); s == rpc.EdgeLoad_OFF || s == rpc.EdgeLoad_UNAVAILABLE {
			continue
		}

		k := key{e.GetRegion(), schemes(e.GetEndpoints())}
		if pools[k] == nil {
			pools[k] = &pool{}
		}
		m := &member{Edge: e, pool: pools[k]}
		m.pool.members = append(m.pool.members, m)
		t.members[e.GetIncarnation()] = m
	}

	for k, p := range pools {
		p.paused = paused[k.region]
		p.divide()
	}
	return t
}

// schemes returns the distinct URL schemes in sorted order, such as "tcp ws".
func schemes(urls []string) string {
	list := make([]string, len(urls))
	for i, url := range urls {
		list[i], _, _ = strings.Cut(url, ":")
	}
	slices.Sort(list)
	return strings.Join(slices.Compact(list), " ")
}

// divide shares out the sessions by capacity. An edge without a limit counts like the largest one.
func (p *pool) divide() {
	largest := uint32(1)
	for _, m := range p.members {
		largest = max(largest, m.GetLoad().GetCapacity())
	}
	weight := func(m *member) float64 { return float64(cmp.Or(m.GetLoad().GetCapacity(), largest)) }

	var sessions, weights float64
	for _, m := range p.members {
		sessions += float64(m.GetSessions())
		weights += weight(m)
	}

	var deficit uint64
	for _, m := range p.members {
		m.fairShare = uint32(sessions * weight(m) / weights)
		p.id += m.GetIncarnation()
		p.moving = p.moving || m.GetLoad().GetState() == rpc.EdgeLoad_MOVING
		p.left += m.GetLoad().GetLeft()

		if m.GetLoad().GetBusy() {
			continue
		}
		if limit := m.GetLoad().GetCapacity(); limit == 0 || m.GetSessions() < limit {
			p.spare = append(p.spare, m.GetIncarnation())
		}
		// An edge should get its fair share, but no more than its capacity. A capacity of 0 means no limit.
		if wanted := min(m.fairShare, cmp.Or(m.GetLoad().GetCapacity(), m.fairShare)); m.GetSessions() < wanted {
			deficit += uint64(wanted - m.GetSessions())
			p.targets = append(p.targets, m.GetIncarnation())
			p.cumulativeDeficit = append(p.cumulativeDeficit, deficit)
			p.arrived += m.GetLoad().GetArrived()
		}
	}
}

// Of returns the share of an edge, or nil if the edge takes no part in rebalancing.
func (t *Table) Of(incarnation uint64, random *rand.Rand) *rpc.Share {
	m := t.members[incarnation]
	if m == nil {
		return nil
	}

	p := m.pool
	s := &rpc.Share{
		Fair:     m.fairShare,
		Sessions: m.GetSessions(),
		Pool:     p.id,
		Hold:     p.paused,
		Moving:   p.moving,
		Left:     p.left,
		Arrived:  p.arrived,
	}

	// Draw targets at random, in proportion to the sessions that they lack.
	if s.Sessions > s.Fair && len(p.targets) > 0 {
		for range maxTargets {
			i, _ := slices.BinarySearch(p.cumulativeDeficit, 1+random.Uint64N(p.cumulativeDeficit[len(p.cumulativeDeficit)-1]))
			s.Targets = append(s.Targets, p.targets[i])
		}
	}

	// A busy edge also learns of edges that can accept clients, even if they already have their share.
	if m.GetLoad().GetBusy() && !p.paused && len(p.spare) > 0 {
		for range maxTargets {
			s.Spare = append(s.Spare, p.spare[random.IntN(len(p.spare))])
		}
	}
	return s
}
