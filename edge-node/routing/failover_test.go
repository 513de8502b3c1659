package routing

import (
	"fmt"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestFailoverEndpointsNameAnotherRegionSecond(t *testing.T) {
	r := &Router{cluster: &upstream.Client{}}
	var own []string
	for i := range 2 * maxHints {
		own = append(own, fmt.Sprint("ws://eu-", i))
		r.last.Store(&routes{own: own, others: []string{"tcp://us", "ws://us"}})

		urls := r.FailoverEndpoints(false)
		want := min(len(own)+2, maxHints)
		if len(urls) != want {
			t.Fatalf("%d local edges: got %v, want %d URLs", len(own), urls, want)
		}
		if len(distinct(slices.Clone(urls))) != want {
			t.Errorf("%d local edges: got %v, want no duplicates", len(own), urls)
		}
		if !slices.Contains(own, urls[0]) {
			t.Errorf("first URL = %s, want one of %v", urls[0], own)
		}
		if urls[1] != "ws://us" {
			t.Errorf("%d local edges: second URL = %s, want ws://us", len(own), urls[1])
		}
	}
}

// An edge that has restarted in another region still finds its old lease, and keeps it while it is disconnected from core.
func TestEndpointsWhileDisconnectedDoNotBeginWithOwnURL(t *testing.T) {
	r := &Router{cluster: &upstream.Client{}}
	o := newRoutes(&rpc.ControlState{Edges: []*rpc.Edge{
		{Incarnation: 1, Name: "e1", Region: "eu", Endpoints: []string{"ws://e1"}},
		{Incarnation: 2, Name: "e2", Region: "eu", Endpoints: []string{"ws://e2"}},
		{Incarnation: 3, Name: "e2", Region: "ap", Endpoints: []string{"ws://e2"}},
	}}, "ap", 3)
	o.state = nil // that of the client
	r.last.Store(o)
	for range 50 {
		if urls := r.EndpointsWhileDisconnected(false); urls[0] != "ws://e1" {
			t.Fatalf("clients are sent to %v, want ws://e1 first", urls)
		}
	}
}
