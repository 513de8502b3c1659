// Package networks shares among all edges what each has learned for its adaptive heartbeat. Core only adds up the
// reports and passes them on; it does not write them to a log.
package networks

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// MaxClasses bounds the known classes of client networks, at about 100 bytes each. maxNetworkShare bounds the
	// classes in one message.
	MaxClasses      = 20_000
	maxNetworkShare = rpc.MaxHeartbeatShare
	// networksEvery is the shortest interval at which the other nodes are informed. The longest one is twice as long.
	networksEvery = 30 * time.Second
)

// A Store keeps what edges have learned about their clients' networks: how long each class of networks keeps a silent
// connection open. It exists only in memory. Each report of an edge is sent to every other node once. A node that was
// down at that time has less data for a day; a node that restarts gets everything again from its edges.
type Store struct {
	run uint64 // a random ID of this store; versions are comparable only within one run

	mu      sync.Mutex // guards the fields below
	version uint64     // of the newest change
	classes map[string]*network
	unsent  map[string]*idle.Counts // reported by this node's edges, not yet sent to the other nodes
}

type network struct {
	counts  idle.Counts
	version uint64
}

// New returns an empty store.
func New() *Store {
	// The run is never 0, which callers of Since use for "none".
	return &Store{run: rand.Uint64() | 1, classes: map[string]*network{}, unsent: map[string]*idle.Counts{}}
}

// Add adds a report. If it is from an edge, it will also be sent to the other nodes.
func (n *Store) Add(share *rpc.HeartbeatShare, fromEdge bool, now time.Time) error {
	if len(share.GetClasses()) > maxNetworkShare {
		return status.Errorf(codes.InvalidArgument, "the message has %d classes of networks; send at most %d at a time", len(share.GetClasses()), maxNetworkShare)
	}

	// Parse everything first, so that an invalid report changes nothing.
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
		stored := n.classes[c.GetClass()]
		if stored == nil {
			if len(n.classes) >= MaxClasses {
				continue // full, until the counts of other classes have expired
			}
			stored = &network{}
			n.classes[c.GetClass()] = stored
		}

		// A report with Known has totals that the edge received from core earlier, and that this node seems to lack.
		// Adding them would count them twice, so Raise keeps the larger of the stored and the reported counts.
		if share.GetKnown() {
			if !stored.counts.Raise(counts[i], now) {
				continue
			}
		} else {
			stored.counts.Add(counts[i], now)
		}
		n.version++
		stored.version = n.version

		if !fromEdge || share.GetKnown() {
			continue
		}
		if n.unsent[c.GetClass()] == nil {
			n.unsent[c.GetClass()] = &idle.Counts{}
		}
		n.unsent[c.GetClass()].Add(counts[i], now)
	}
	return nil
}

// Since returns the totals of up to limit classes that have changed after a version, the oldest change first. run and
// version are the Memory and the Version of the caller's previous response. If that came from another node or from before
// a restart, all classes count as changed.
func (n *Store) Since(run, version uint64, limit int) *rpc.HeartbeatShare {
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
	for class, stored := range n.classes {
		if stored.version > version {
			changed = append(changed, change{class, stored})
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

// takeUnsent returns the reports that the other nodes have not received yet, and deletes expired classes.
func (n *Store) takeUnsent(now time.Time) (shares []*rpc.HeartbeatShare) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for class, stored := range n.classes {
		if stored.counts.Spent(now) {
			delete(n.classes, class)
		}
	}

	share := &rpc.HeartbeatShare{}
	for class, counts := range n.unsent {
		share.Classes = append(share.Classes, &rpc.HeartbeatClass{Class: class, Counts: counts.Append(nil)})
		if len(share.Classes) == maxNetworkShare {
			shares = append(shares, share)
			share = &rpc.HeartbeatShare{}
		}
	}
	clear(n.unsent)
	if len(share.Classes) > 0 {
		shares = append(shares, share)
	}
	return shares
}

// Spread sends the reports of this node's edges to the other nodes, in all regions, until ctx ends. It does not retry
// nodes that are down or do not support the call.
func (n *Store) Spread(ctx context.Context, pool *peers.Pool) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(networksEvery + rand.N(networksEvery)):
		}
		for _, share := range n.takeUnsent(time.Now()) {
			peers.CallOthers(ctx, pool, func(ctx context.Context, peer rpc.PeerClient) (*rpc.HeartbeatShare, error) {
				return peer.ShareHeartbeats(ctx, share)
			})
		}
	}
}
