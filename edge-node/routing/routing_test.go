package routing

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
)

func TestRoutingDestinations(t *testing.T) {
	const self = 1
	edge := func(incarnation uint64, region string, urls ...string) *rpc.Edge {
		return &rpc.Edge{Incarnation: incarnation, Region: region, Endpoints: urls}
	}
	eu1, eu2, us, ap := edge(self, "eu", "ws://eu-1"), edge(2, "eu", "ws://eu-2"), edge(3, "us", "ws://us"), edge(4, "ap", "ws://ap")
	stopping := edge(5, "ap", "ws://ap-2")
	stopping.Draining = true
	region := func(name, state string, urls ...string) *rpc.Region {
		return &rpc.Region{Name: name, State: state, Endpoints: urls}
	}
	named := func(name string, e *rpc.Edge) *rpc.Edge { e.Name = name; return e }

	type list = []string
	for name, c := range map[string]struct {
		edges       []*rpc.Edge
		regions     []*rpc.Region
		left        bool
		own, others list
	}{
		"no other edge": {edges: []*rpc.Edge{eu1}},
		"all active":    {edges: []*rpc.Edge{eu1, eu2, us, ap, stopping}, own: list{"ws://eu-2"}, others: list{"ws://ap", "ws://us"}},
		"our earlier life": {
			edges: []*rpc.Edge{named("a", edge(self, "eu", "ws://a")), named("a", edge(7, "eu", "ws://a")), eu2}, own: list{"ws://eu-2"},
		},
		"a neighbour with our URL": {
			edges: []*rpc.Edge{named("a", edge(self, "eu", "ws://eu")), named("b", edge(7, "eu", "ws://eu"))}, own: list{"ws://eu"},
		},
		"ours is drained":             {[]*rpc.Edge{eu1, eu2, us}, []*rpc.Region{region("eu", "drained")}, true, nil, list{"ws://us"}},
		"ours is being drained":       {[]*rpc.Edge{eu1, us}, []*rpc.Region{region("eu", "draining")}, true, nil, list{"ws://us"}},
		"ours is lost":                {[]*rpc.Edge{eu1, us}, []*rpc.Region{region("eu", "lost")}, true, nil, list{"ws://us"}},
		"another one is drained":      {[]*rpc.Edge{eu1, eu2, us, ap}, []*rpc.Region{region("us", "draining")}, false, list{"ws://eu-2"}, list{"ws://ap"}},
		"no other region has edges":   {[]*rpc.Edge{eu1, eu2, stopping}, []*rpc.Region{region("eu", "drained")}, false, list{"ws://eu-2"}, nil},
		"no region with edges active": {[]*rpc.Edge{eu1, us}, []*rpc.Region{region("eu", "drained"), region("us", "lost")}, false, nil, list{"ws://us"}},
		"we alone are active":         {[]*rpc.Edge{eu1, us}, []*rpc.Region{region("us", "drained")}, false, nil, nil},
		"behind load balancers": {
			[]*rpc.Edge{eu1, eu2, us, edge(6, "us", "ws://us-2"), ap},
			[]*rpc.Region{region("eu", "active", "wss://eu"), region("us", "active", "wss://us"), region("moon", "active", "wss://moon")},
			false,
			list{"wss://eu"},
			list{"ws://ap", "wss://us"},
		},
	} {
		got := newRoutes(&rpc.ControlState{Edges: c.edges, Regions: c.regions}, "eu", self)
		if got.mustLeave != c.left {
			t.Errorf("%s: mustLeave = %t, want %t", name, got.mustLeave, c.left)
		}
		if !slices.Equal(got.own, c.own) {
			t.Errorf("%s: own = %v, want %v", name, got.own, c.own)
		}
		if !slices.Equal(got.others, c.others) {
			t.Errorf("%s: others = %v, want %v", name, got.others, c.others)
		}
	}
}

func TestClientsAreSpreadOverTheOthers(t *testing.T) {
	s := &Router{cluster: &upstream.Client{}}
	s.last.Store(&routes{own: []string{"o1", "o2"}, others: []string{"a", "b", "c", "d", "e", "f", "g", "h", "i"}})
	first := map[string]int{}
	for range 1000 {
		urls := s.OtherEndpoints(true)
		if len(urls) != maxHints {
			t.Fatalf("got %v, want %d URLs", urls, maxHints)
		}
		if urls[0][0] != 'o' || urls[1][0] != 'o' {
			t.Fatalf("got %v, want o1 and o2 first", urls)
		}
		if len(distinct(slices.Clone(urls))) != maxHints {
			t.Fatalf("got %v, want no duplicates", urls)
		}

		first[urls[0]]++
		first[urls[2]]++
	}
	if len(first) != 11 {
		t.Errorf("some endpoints are never first: %v", first)
	}
}

// An edge that serves UDP too has three URLs, and a client gets at most maxHints URLs.
func TestTCPClientsAreNotSentToUDP(t *testing.T) {
	s := &Router{cluster: &upstream.Client{}}
	o := &routes{}
	for _, host := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
		o.others = append(o.others, "https://"+host+"/v1/wt", "quic://"+host+":443", "wss://"+host+"/v1/ws")
	}
	s.last.Store(o)
	for range 100 {
		if urls := s.OtherEndpoints(false); len(urls) != maxHints || slices.ContainsFunc(urls, transport.OverUDP) {
			t.Fatalf("a TCP client got %v, want %d URLs without UDP", urls, maxHints)
		}
		if urls := s.OtherEndpoints(true); !slices.ContainsFunc(urls, transport.OverUDP) {
			t.Fatalf("a UDP client got %v, want some URLs with UDP", urls)
		}
	}
}
