// Package lanes orders the commands of edges. Each edge incarnation has one lane in a shard, with a lease, a generation
// and the ordinal of its next command. An edge batch of a log entry is applied only if it continues its lane exactly.
package lanes

import (
	"cmp"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of lanes.
const (
	// MaxLanes bounds the edge incarnations that a shard knows. A further one is refused with a reset (overloaded).
	MaxLanes = 1 << 14
	// MaxSuspended bounds the rooms in which a lane is suspended, and the commands of an edge batch. A batch that could exceed it is
	// reset (overloaded), and the lane's next generation begins without any.
	MaxSuspended = 1 << 16

	minTTL = 1_000   // ms; with a shorter lease, a garbage collection could end it
	maxTTL = 600_000 // ms; members of a dead edge stay visible for this long
)

// ended is the value of Lane.nextOrdinal after a split has ended the lane's generation. Real ordinals begin at 1.
const ended = 0

// A Lane is what the shard knows about one edge incarnation. The zero Lane stands for the shard's leader.
type Lane struct {
	edge         uint64
	name, region string
	ttl          int64 // ms
	leaseEnd     int64 // the lease is valid while time <= leaseEnd
	generation   uint64
	nextOrdinal  uint64              // ordinal of the generation's next command; >= 2, or ended
	suspended    map[string]struct{} // rooms in which a publish was refused temporarily, and users in rooms (slow mode)

	rooms map[string]struct{} // rooms in which the edge has sessions
	peak  shrink.Peak         // of rooms
	dirty bool
}

// Edge returns the edge incarnation.
func (l *Lane) Edge() uint64 { return l.edge }

// IsLeader reports whether the shard itself, and not an edge, is the author of a command.
func (l *Lane) IsLeader() bool { return l.edge == 0 }

// Join records that the edge has sessions in a room, for Table.Expire.
func (l *Lane) Join(room string) { l.rooms[room] = struct{}{} }

// Leave undoes Join.
func (l *Lane) Leave(room string) { shrink.Delete(&l.rooms, &l.peak, room) }

// A Table contains the lanes of a shard.
type Table struct {
	LaneLimit, SuspendLimit int // MaxLanes and MaxSuspended, except in tests

	tx           *txn.Tx
	byEdge       map[uint64]*Lane
	nextLeaseEnd int64   // no lease expires before this
	dirty        []*Lane // not written yet
}

// New returns an empty table.
func New(tx *txn.Tx) *Table {
	return &Table{LaneLimit: MaxLanes, SuspendLimit: MaxSuspended, tx: tx, byEdge: make(map[uint64]*Lane), nextLeaseEnd: txn.Never}
}

// Get returns the lane of an edge incarnation, or nil.
func (t *Table) Get(edge uint64) *Lane { return t.byEdge[edge] }

// Len returns the number of lanes.
func (t *Table) Len() int { return len(t.byEdge) }

// An EdgeBatch describes consecutive commands of one edge.
type EdgeBatch struct {
	Edge, Generation uint64
	First            uint64 // ordinal of the first command
	Commands         int
	Lease            *rpc.Lease // set if ordinal 1 is a valid lease, which starts a generation
}

// Accept decides whether an edge batch of a lane may be applied, and creates or renews the lane. fresh reports whether
// the lane is new.
func (t *Table) Accept(batch EdgeBatch, lastSplit uint64) (l *Lane, fresh bool, reset protocol.Code) {
	lease := batch.Lease
	startsGeneration := batch.Lease != nil
	l = t.byEdge[batch.Edge]

	switch {
	case startsGeneration && lease.Cut < lastSplit:
		// The edge's routes are from before the last split, so its rooms may have moved.
		if l != nil && l.nextOrdinal == ended {
			t.extend(l) // the edge is alive, and waits for the route
		}
		return nil, false, protocol.Fenced
	case l == nil && !startsGeneration:
		return nil, false, protocol.LaneUnknown
	case l == nil && len(t.byEdge) >= t.LaneLimit, batch.Commands > t.SuspendLimit:
		return nil, false, protocol.Overloaded
	case l == nil:
		l = &Lane{edge: batch.Edge, rooms: make(map[string]struct{})}
		t.byEdge[batch.Edge] = l
		fresh = true
	case batch.Generation < l.generation:
		return nil, false, protocol.Fenced
	case batch.Generation > l.generation && !startsGeneration:
		return nil, false, protocol.Fenced
	case batch.Generation == l.generation && (batch.First != l.nextOrdinal || l.nextOrdinal == ended):
		// The edge batch repeats or skips commands, or a split has ended its generation.
		return nil, false, protocol.Fenced
	case batch.Generation == l.generation && len(l.suspended)+batch.Commands > t.SuspendLimit:
		return nil, false, protocol.Overloaded
	}

	if fresh || batch.Generation > l.generation {
		l.generation = batch.Generation
		l.nextOrdinal = 1
		t.releaseAll(l)
		l.renew(lease)
	}

	l.nextOrdinal += uint64(batch.Commands)
	t.extend(l)
	return l, fresh, protocol.OK
}

func (t *Table) sorted() []*Lane {
	return slices.SortedFunc(maps.Values(t.byEdge), func(a, b *Lane) int { return cmp.Compare(a.edge, b.edge) })
}

// EndGenerations makes every edge begin again with a Lease. The members stay.
func (t *Table) EndGenerations() {
	for _, l := range t.sorted() {
		l.nextOrdinal = ended
		t.releaseAll(l)
		t.extend(l)
	}
}
