package core_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A brokenLink keeps two nodes from reaching each other.
type brokenLink struct {
	mu    sync.Mutex // guards the fields below
	ends  [2]string  // addresses
	conns map[[2]string][]net.Conn
}

// dialer returns the function with which a node connects to the others.
func (l *brokenLink) dialer(from *node) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		l.mu.Lock()
		defer l.mu.Unlock()

		ends := linkEnds(from.cfg.Advertise, address)
		if ends == l.ends {
			return nil, errors.New("no route to host")
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err == nil {
			l.conns[ends] = append(l.conns[ends], conn)
		}
		return conn, err
	}
}

// moveTo breaks the link between two nodes, and repairs the one that was broken before.
func (l *brokenLink) moveTo(a, b *node) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.ends = linkEnds(a.cfg.Advertise, b.cfg.Advertise)
	for _, conn := range l.conns[l.ends] {
		_ = conn.Close() // it may be closed already
	}
}

func linkEnds(a, b string) [2]string { return [2]string{min(a, b), max(a, b)} }

// Kubernetes knows only which pods are ready, so a ready node must be one that its shards can count on.
func TestVoterThatMissesItsLeaderIsNeitherCountedNorReady(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	link := &brokenLink{conns: map[[2]string][]net.Conn{}}
	c := startRegions(t, "eu", "eu", "eu")
	for _, n := range c.nodes {
		n.kill(t)
		n.dial = link.dialer(n)
		c.start(n)
		c.ready(n)
	}
	c.place(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Survive: new(rpc.SurviveZone), Voters: new(uint32(3))})
	c.settle()

	// Leadership may move meanwhile, so the break follows control's leader.
	eventually(t, "the follower is neither counted nor ready, although it still serves rooms", func() bool {
		leader, follower := c.roles(shards.ControlID)
		link.moveTo(leader, follower)
		third := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n != leader && n != follower })]

		status, err := c.operator(third).ClusterStatus(t.Context(), &rpc.StatusRequest{})
		if err != nil || len(status.GetNodes()) < 3 {
			return false
		}
		control := rpc.AllShards(status.GetState(), status.GetNodes())[0]
		if !slices.Contains(control.GetNotFollowing(), follower.Node()) || len(survey.WorkingVoters(control, status.GetNodes())) != 2 {
			return false
		}

		// One room shard must work on the follower. Without any, it would be unready for that reason.
		roomShard := follower.Shard(1)
		if roomLeader := c.leads(1); roomLeader == leader {
			_ = leader.Shard(1).Transfer(t.Context(), third.Node()) // the next round sees the result
			return false
		}
		_, _, knowsLeader := follower.Shard(shards.ControlID).Leader()
		return !knowsLeader && roomShard.Problem() == nil && follower.Ready() != nil
	})
}
