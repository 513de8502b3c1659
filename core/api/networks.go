package api

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/peer/idle"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// networks is what edges have learned about their clients' networks: how long each class of networks keeps a silent
// connection open. It exists only in memory. Each report of an edge is sent to every other node once. A node that was
// down at that time has less data for a day; a node that restarts gets everything again from its edges.
type networks struct {
	run uint64 // random, so that it differs between nodes and between restarts

	mu      sync.Mutex // guards the fields below
	version uint64     // of the newest change
	classes map[string]*network
	fresh   map[string]*idle.Counts // reported by this node's edges, not yet sent to the other nodes
}

type network struct {
	counts  idle.Counts
	version uint64
}

func newNetworks() *networks {
	return &networks{run: rand.Uint64() | 1, classes: map[string]*network{}, fresh: map[string]*idle.Counts{}}
}

// add adds a report. If it is from an edge, it will also be sent to the other nodes.
func (n *networks) add(share *rpc.HeartbeatShare, edge bool, now time.Time) error {
	if len(share.GetClasses()) > maxNetworkShare {
		return status.Errorf(codes.InvalidArgument, "the message has %d classes of networks; send at most %d at a time", len(share.GetClasses()), maxNetworkShare)
	}
	counts := make([]idle.Counts, len(share.GetClasses()))
	for i, c := range share.GetClasses() {
		if _, err := idle.ParseClass(c.GetClass()); err != nil {
			return status.Error(codes.InvalidArgument, err.Error())
		}
		var err error
		if counts[i], err = idle.Parse(c.GetCounts()); err != nil {
			return status.Error(codes.InvalidArgument, err.Error())
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, c := range share.GetClasses() {
		at := n.classes[c.GetClass()]
		if at == nil {
			if len(n.classes) >= maxNetworks {
				continue // full, until the counts of other classes have expired
			}
			at = &network{}
			n.classes[c.GetClass()] = at
		}
		if share.GetKnown() {
			if !at.counts.Raise(counts[i], now) {
				continue
			}
		} else {
			at.counts.Add(counts[i], now)
		}
		n.version++
		at.version = n.version
		if !edge || share.GetKnown() {
			continue
		}
		if n.fresh[c.GetClass()] == nil {
			n.fresh[c.GetClass()] = &idle.Counts{}
		}
		n.fresh[c.GetClass()].Add(counts[i], now)
	}
	return nil
}

// since returns the totals that have changed after a version. If that version is of another run, it returns all
// totals.
func (n *networks) since(run, version uint64, limit int) *rpc.HeartbeatShare {
	if run != n.run {
		version = 0
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	type change struct {
		class string
		*network
	}
	var changed []change
	for class, at := range n.classes {
		if at.version > version {
			changed = append(changed, change{class, at})
		}
	}
	slices.SortFunc(changed, func(a, b change) int { return cmp.Compare(a.version, b.version) })
	out := &rpc.HeartbeatShare{Memory: n.run, Version: n.version, More: len(changed) > limit}
	if out.More {
		changed = changed[:limit]
		out.Version = changed[limit-1].version
	}
	for _, c := range changed {
		out.Classes = append(out.Classes, &rpc.HeartbeatClass{Class: c.class, Counts: c.counts.Append(nil)})
	}
	return out
}

// news returns the reports that the other nodes have not received yet, and deletes expired classes.
func (n *networks) news(now time.Time) (shares []*rpc.HeartbeatShare) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for class, at := range n.classes {
		if at.counts.Spent(now) {
			delete(n.classes, class)
		}
	}
	share := &rpc.HeartbeatShare{}
	for class, counts := range n.fresh {
		share.Classes = append(share.Classes, &rpc.HeartbeatClass{Class: class, Counts: counts.Append(nil)})
		if len(share.Classes) == maxNetworkShare {
			shares, share = append(shares, share), &rpc.HeartbeatShare{}
		}
	}
	clear(n.fresh)
	if len(share.Classes) > 0 {
		shares = append(shares, share)
	}
	return shares
}

// ShareHeartbeats adds an edge's report, and returns what all edges have reported.
func (c coreService) ShareHeartbeats(_ context.Context, share *rpc.HeartbeatShare) (*rpc.HeartbeatShare, error) {
	if err := c.s.networks.add(share, true, time.Now()); err != nil {
		return nil, err
	}
	return c.s.networks.since(share.GetMemory(), share.GetVersion(), maxNetworkShare), nil
}

// ShareHeartbeats adds what the edges of another node have reported.
func (p peerService) ShareHeartbeats(_ context.Context, share *rpc.HeartbeatShare) (*rpc.HeartbeatShare, error) {
	return &rpc.HeartbeatShare{}, p.s.networks.add(share, false, time.Now())
}

// HeartbeatClasses returns all classes that this node knows, for operators.
func (o operatorService) HeartbeatClasses(context.Context, *rpc.StatusRequest) (*rpc.HeartbeatShare, error) {
	return o.s.networks.since(0, 0, maxNetworks), nil
}

// spreadNetworks sends the reports of this node's edges to the other nodes, in all regions. It is a goroutine.
func (s *Server) spreadNetworks() {
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-time.After(networksEvery + rand.N(networksEvery)):
		}
		for _, share := range s.networks.news(time.Now()) {
			s.sendNetworks(share)
		}
	}
}

// sendNetworks sends a report to all other nodes at once. It does not retry nodes that are down or do not support the
// call.
func (s *Server) sendNetworks(share *rpc.HeartbeatShare) {
	askOthers(s.ctx, s, func(ctx context.Context, peer rpc.PeerClient) (*rpc.HeartbeatShare, error) {
		return peer.ShareHeartbeats(ctx, share)
	})
}
