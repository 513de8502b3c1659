package directory

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// reportEvery is the longest time between two reports of a node.
	reportEvery = 500 * time.Millisecond
	// silentAfter is when a node counts as lost. It is shorter than edges wait for a response before they suspect their
	// own node.
	silentAfter = 2 * time.Second
)

// A node is another node, and what it has last reported.
type node struct {
	*rpc.Node
	stop context.CancelFunc

	reports    map[uint32]*rpc.ReplicaReport // nil: it cannot be reached
	reportedAt time.Time
	roundTrip  time.Duration
	lost       <-chan struct{} // closed when the stream of the reports ends
	tried      bool            // whether the node has reported, or was found unreachable, at least once
}

// Run follows the other nodes until ctx ends.
func (d *Directory) Run(ctx context.Context) {
	var watching sync.WaitGroup
	defer watching.Wait()

	var previous *rpc.ControlState
	ownReplicasChanged := d.shards.StandingChanges()
	d.changed.Wake() // covers the changes from before this goroutine began to watch
	for {
		state, stateChanged := d.shards.Watch()
		if state.GetLayout() != nil {
			for _, n := range d.syncNodes(state) {
				ctx, stop := context.WithCancel(ctx)
				n.stop = stop
				watching.Go(func() { d.watch(ctx, n) })
			}
		}

		layoutChanged := state.GetLayout().GetRevision() != previous.GetLayout().GetRevision()
		routesChanged := rpc.NewestReshard(state) != rpc.NewestReshard(previous)
		if state.GetCluster() != previous.GetCluster() || layoutChanged || routesChanged {
			d.changed.Wake()
		}
		previous = state

		select {
		case <-ctx.Done():
			return
		case <-stateChanged:
		case <-ownReplicasChanged:
			ownReplicasChanged = d.shards.StandingChanges()
			d.changed.Wake()
		}
	}
}

// syncNodes updates d.nodes to match the nodes in the state, and returns those that it has added.
func (d *Directory) syncNodes(state *rpc.ControlState) (added []*node) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, n := range d.nodes {
		if shards.NodeOf(state, id).GetAddress() != n.GetAddress() {
			n.stop()
			delete(d.nodes, id)
		}
	}

	for _, record := range state.GetNodes() {
		if id := record.GetId(); !record.GetRemoved() && id != d.shards.Self().GetId() && d.nodes[id] == nil {
			d.nodes[id] = &node{Node: record}
			added = append(added, d.nodes[id])
		}
	}
	d.settleLocked()
	return added
}

// settleLocked marks the directory as settled once every other node has reported or was found unreachable.
func (d *Directory) settleLocked() {
	for _, n := range d.nodes {
		if !n.tried {
			return
		}
	}
	d.settled.Store(true)
}

func (d *Directory) watch(ctx context.Context, n *node) {
	for {
		d.listen(ctx, n)
		d.storeReports(n, nil, nil) // the stream has ended, so the node counts as lost
		select {
		case <-ctx.Done():
			return
		case <-time.After(call.RetryBackoff):
		}
	}
}

// listen receives a node's reports until its stream breaks or falls silent. It ignores errors, because other calls to that
// node report them.
func (d *Directory) listen(ctx context.Context, n *node) {
	conn, err := d.peers.Conn(n.GetAddress())
	if err != nil {
		return
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silent := time.AfterFunc(silentAfter, cancel)
	defer silent.Stop()

	peer := rpc.NewPeerClient(conn)
	stream, err := peer.WatchReplicas(ctx, &rpc.StatusRequest{})
	if err != nil {
		return
	}

	opened := time.Now()
	for first := true; ; first = false {
		m, err := stream.Recv()
		if err != nil {
			return
		}
		silent.Reset(silentAfter)
		if first {
			d.mu.Lock()
			n.roundTrip = time.Since(opened)
			d.mu.Unlock()
		}

		reports := make(map[uint32]*rpc.ReplicaReport, len(m.GetReplicas()))
		for _, r := range m.GetReplicas() {
			reports[r.GetShard()] = r
		}
		d.storeReports(n, reports, ctx.Done())
	}
}

// storeReports stores a node's reports, and wakes the watchers if they change a route. Nil reports mean that the node is lost.
func (d *Directory) storeReports(n *node, reports map[uint32]*rpc.ReplicaReport, lost <-chan struct{}) {
	d.mu.Lock()
	same := n.tried && maps.EqualFunc(n.reports, reports, func(a, b *rpc.ReplicaReport) bool {
		return a.GetServes() == b.GetServes() && a.GetTroubled() == b.GetTroubled() && a.GetLeadsTerm() == b.GetLeadsTerm()
	})
	n.reports = reports
	n.reportedAt = time.Now()
	n.lost = lost
	n.tried = true
	if !same {
		d.settleLocked()
	}
	d.mu.Unlock()

	if !same {
		d.changed.Wake()
	}
}

// Report sends the reports about this node's replicas to another node, until the stream or ctx ends.
func (d *Directory) Report(ctx context.Context, stream rpc.Peer_WatchReplicasServer) error {
	beat := time.NewTicker(reportEvery)
	defer beat.Stop()
	for {
		reports, changed := d.shards.Reports()
		if err := stream.Send(&rpc.ReplicaReports{Replicas: reports}); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-beat.C:
		case <-stream.Context().Done():
			return nil
		case <-ctx.Done():
			return call.ErrClosing
		}
	}
}
