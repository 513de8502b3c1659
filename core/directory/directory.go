// Package directory knows where a shard's leader and its nearest replica are, also if this node does not have the shard.
// Every node streams reports about its replicas to the others. In a cluster without a layout there are no such streams,
// and all responses come from this node's own replicas.
package directory

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/survival"
)

// A Directory combines this node's replicas with the reports of the other nodes.
type Directory struct {
	shards  *shards.Set
	peers   *peers.Pool
	changed shards.Signal
	settled atomic.Bool

	mu    sync.RWMutex     // guards the field below, and the state of the nodes in it
	nodes map[string]*node // the other ones, by id
}

// New returns a directory that knows no other node until Run is called.
func New(set *shards.Set, pool *peers.Pool) *Directory {
	return &Directory{shards: set, peers: pool, nodes: map[string]*node{}}
}

// Changes returns a channel that is closed when a response of the directory, or a route, may have changed. Without a
// layout, that does not include changes of leaders.
func (d *Directory) Changes() <-chan struct{} { return d.changed.Next() }

// Settled reports whether this node, since it started, has either heard from every other node or found it unreachable.
func (d *Directory) Settled() bool { return d.settled.Load() }

// Leader returns a shard's leader, as far as this node knows. It may be this node.
func (d *Directory) Leader(shard uint32) (id, address string, ok bool) {
	if own := d.shards.Get(shard); own != nil && (own.IsLeader() || d.shards.Serving(shard) != nil) {
		return own.Leader()
	}
	if n, _ := d.leading(shard); n != nil {
		return n.GetId(), n.GetAddress(), true
	}
	return "", "", false
}

// LedElsewhere reports whether another node, which this one can reach, says that it leads a shard.
func (d *Directory) LedElsewhere(shard uint32) bool {
	n, _ := d.leading(shard)
	return n != nil
}

// WorksElsewhere reports whether another node, which this one can reach, has a replica of a shard without a problem. The shard
// then has a leader, even if this node cannot reach it.
func (d *Directory) WorksElsewhere(shard uint32) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, n := range d.nodes {
		if r := n.reports[shard]; r.GetServes() && !r.GetTroubled() {
			return true
		}
	}
	return false
}

// leading returns the other node that reports leading a shard in the highest Raft term, and its report, or nil for both.
func (d *Directory) leading(shard uint32) (leader *node, report *rpc.ReplicaReport) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, n := range d.nodes {
		if r := n.reports[shard]; r.GetLeadsTerm() > report.GetLeadsTerm() {
			leader, report = n, r
		}
	}
	return leader, report
}

// Current reports whether a member of one of this node's shards keeps up with it. Without a layout, only the leader can
// know that one does not.
func (d *Directory) Current(shard *replica.Shard, member string) bool {
	if d.shards.State().GetLayout() == nil || member == d.shards.Self().GetId() {
		return !shard.IsLeader() || shard.Responds(member)
	}

	d.mu.RLock()
	defer d.mu.RUnlock()
	n := d.nodes[member]
	return n != nil && n.reports[shard.ID()].GetServes() && !n.reports[shard.ID()].GetTroubled()
}

// Open returns this node's replica of a room shard if it serves or leads, or nil.
func (d *Directory) Open(shard uint32) *replica.Shard {
	if own := d.shards.RoomShard(shard); own != nil && (own.IsLeader() || d.shards.Serving(shard) != nil) {
		return own
	}
	return nil
}

// Level returns the level that a shard has reached; ok is false if no replica can be reached.
func (d *Directory) Level(shard uint32) (level uint32, ok bool) {
	if own := d.shards.Serving(shard); own != nil {
		return own.Level(), true
	}
	r := d.report(shard)
	return r.GetLevel(), r != nil
}

// Survives returns the loss that a shard survives: region, zone or nothing.
func (d *Directory) Survives(shard uint32) string {
	if own := d.shards.Serving(shard); own != nil {
		return d.shards.Survives(own)
	}
	if r := d.report(shard); r != nil {
		return survival.Decode(r)
	}

	// No replica can be reached, so go by the voters in the layout.
	state := d.shards.State()
	var regions []string
	for _, id := range rpc.ReplicasOf(state, shard).GetVoters() {
		regions = append(regions, shards.NodeOf(state, id).GetRegion())
	}
	return rpc.SurvivesWith(rpc.Survives(regions), len(regions))
}

// PlacementSurvives returns the loss that the weakest shard of the default placement survives.
func (d *Directory) PlacementSurvives(state *rpc.ControlState) string {
	var losses []string
	for _, shard := range rpc.FindPlacement(state, rpc.DefaultPlacement).GetShards() {
		losses = append(losses, d.Survives(shard))
	}

	for _, loss := range []string{rpc.SurviveNothing, rpc.SurviveZone, rpc.SurviveRegion} {
		if slices.Contains(losses, loss) {
			return loss
		}
	}
	return ""
}

// report returns what the leader of a shard says about it, or else what any serving replica says; nil: there is none.
func (d *Directory) report(shard uint32) *rpc.ReplicaReport {
	if _, r := d.leading(shard); r != nil {
		return r
	}

	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, n := range d.nodes {
		if r := n.reports[shard]; r.GetServes() {
			return r
		}
	}
	return nil
}

// Time returns a shard's time, or a little less: see replica.Shard.Time. Without a replica that knows it, ms is 0.
func (d *Directory) Time(shard uint32) (ms int64, sure bool) {
	if own := d.shards.Serving(shard); own != nil {
		return own.Time()
	}
	d.mu.RLock()
	defer d.mu.RUnlock()

	// Prefer the time of the newest leader. A leader leaves outages out of the shard's time, so a replica that it cannot
	// reach may be ahead.
	var leadsTerm uint64
	for _, n := range d.nodes {
		report := n.reports[shard]
		if report.GetTimeMs() == 0 || report.GetLeadsTerm() < leadsTerm {
			continue
		}

		if report.GetLeadsTerm() > leadsTerm {
			leadsTerm = report.GetLeadsTerm()
			ms = 0
		}
		ms = max(ms, report.GetTimeMs()+time.Since(n.reportedAt).Milliseconds())
	}
	return ms, ms != 0
}

// Times returns the times of all shards of which this node is sure.
func (d *Directory) Times() (out []*rpc.ShardTime) {
	for _, shard := range append([]uint32{shards.ControlID}, rpc.RoomShards(d.shards.State())...) {
		if ms, sure := d.Time(shard); sure {
			out = append(out, &rpc.ShardTime{Shard: shard, TimeMs: ms})
		}
	}
	return out
}
