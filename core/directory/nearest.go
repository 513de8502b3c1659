package directory

import (
	"context"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Remote is another node that serves a shard.
type Remote struct {
	ID, Address string

	grade grade
	lost  <-chan struct{}
}

// Bind returns a context that also ends when the node falls silent. Its connection would take much longer to notice.
func (r Remote) Bind(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-r.lost:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// A grade is the sum of the drawbacks of a replica; lower is better.
type grade int

// Each drawback outweighs all earlier ones together.
const (
	otherRegion grade = 1 << iota // the replica is outside this node's region
	leaving                       // the layout no longer wants the replica on its node
	troubled                      // its node reports a problem with it
)

// Local returns this node's replica if reads of a shard should use it, or nil. A replica that is about to be deleted is
// used only until another node has a healthy replica that will stay.
func (d *Directory) Local(shard uint32) *replica.Shard {
	own := d.shards.Serving(shard)
	if listed := rpc.ReplicasOf(d.shards.State(), shard); own == nil || listed == nil || listed.Wants(d.shards.Self().GetId()) {
		return own
	}

	if other, ok := d.Nearest(shard, ""); ok && other.grade < leaving {
		return nil
	}
	return own
}

// Nearest returns the best other node to read a shard from. current is the id of the node that the caller reads from
// now, if any. It is kept unless another one has fewer drawbacks.
func (d *Directory) Nearest(shard uint32, current string) (best Remote, ok bool) {
	self := d.shards.Self()
	listed := rpc.ReplicasOf(d.shards.State(), shard)
	var minDistance time.Duration

	d.mu.RLock()
	defer d.mu.RUnlock()
	for id, n := range d.nodes {
		report := n.reports[shard]
		if !report.GetServes() {
			continue
		}

		r := Remote{ID: id, Address: n.GetAddress(), lost: n.lost}
		// The replicas of one region are equally near. A fixed offset spreads the nodes over them.
		distance := time.Duration(crc32.ChecksumIEEE(fmt.Append(nil, id, shard, self.GetId()))) % regionSpread
		if n.GetRegion() != self.GetRegion() {
			r.grade = otherRegion
			distance = distance + n.roundTrip
		}
		if listed != nil && !listed.Wants(id) {
			r.grade += leaving
		}
		if report.GetTroubled() {
			r.grade += troubled
		}
		if id == current {
			distance = -1 // nearer than any other node, so that the caller stays where it is
		}

		if !ok || r.grade < best.grade || r.grade == best.grade && distance < minDistance {
			best = r
			minDistance = distance
			ok = true
		}
	}
	return best, ok
}

// regionSpread bounds the offset that spreads readers over replicas. It is larger than the differences between the
// round-trip times to the nodes of one region.
const regionSpread = 5 * time.Millisecond
