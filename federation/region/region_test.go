package region_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol/rpc"
)

var noon = time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)

// A world is a cluster for a test. Each region NAME has the node c-NAME and the edge
// e-NAME. leader leads shard 1.
type world struct {
	regions []string
	states  map[string]string // state by region, since a minute ago
	clients map[string]uint32 // sessions of a region's edge, by region
	leader  string
	voters  []string // empty: all nodes
	down    []string // nodes that do not respond
	missed  []string // nodes that respond, but do not follow the leader
	noEdge  []string // regions without an edge
	deaf    bool     // edges have not received the change of their region's state
}

func (w world) view() *region.View {
	state := &rpc.ControlState{Cluster: "test"}
	var all []string
	for _, r := range w.regions {
		all = append(all, "c-"+r)
		state.Nodes = append(state.Nodes, &rpc.Node{Id: "c-" + r, Region: r, Address: r + ":7000", Voter: true})
		if !slices.Contains(w.noEdge, r) {
			state.Edges = append(state.Edges, &rpc.Edge{
				Name: "e-" + r, Region: r, Endpoints: []string{"wss://" + r}, Sessions: w.clients[r],
				Draining: !w.deaf && w.states[r] != "" && w.states[r] != "active",
			})
		}
		if s := w.states[r]; s != "" {
			state.Regions = append(state.Regions, &rpc.Region{Name: r, State: s, SinceMs: noon.Add(-time.Minute).UnixMilli(), Reason: "a test"})
		}
	}
	if w.voters != nil {
		all = w.voters
	}
	var responses []*rpc.NodeStatus
	for _, n := range state.Nodes {
		if !slices.Contains(w.down, n.Id) {
			replica := &rpc.ShardStatus{Shard: 1, Term: 2, Leader: w.leader, Voters: all}
			if n.Id == w.leader {
				replica.State = "leader"
				replica.NotFollowing = w.missed
			}
			responses = append(responses, &rpc.NodeStatus{Node: n, Shards: []*rpc.ShardStatus{replica}})
		}
	}
	return region.NewView(state, responses)
}

func kinds(r *region.Region) string {
	var list []string
	for _, o := range r.Obstacles {
		list = append(list, o.Kind)
	}
	return strings.Join(list, " ")
}

func TestDrainObstacles(t *testing.T) {
	three := []string{"ap", "eu", "us"}
	for name, c := range map[string]struct {
		world world
		want  string
		text  string
	}{
		"three regions":                 {world{regions: three, leader: "c-eu"}, "", ""},
		"the only region":               {world{regions: []string{"eu"}, leader: "c-eu"}, "last_active no_leader", "could not connect anywhere"},
		"of two, the majority goes":     {world{regions: []string{"eu", "us"}, leader: "c-eu"}, "no_majority", "shard 1 would have no majority"},
		"the others are drained":        {world{regions: three, leader: "c-eu", states: map[string]string{"us": "drained", "ap": "lost"}}, "last_active no_leader", "return another region"},
		"another one is drained":        {world{regions: three, leader: "c-eu", states: map[string]string{"us": "drained"}}, "no_majority", "the inactive ones"},
		"another node is down":          {world{regions: three, leader: "c-eu", down: []string{"c-us"}}, "no_majority", "must keep running"},
		"another node does not follow":  {world{regions: three, leader: "c-eu", missed: []string{"c-us"}}, "no_majority", "must keep running"},
		"no edges elsewhere":            {world{regions: three, leader: "c-eu", noEdge: []string{"us", "ap"}}, "no_edge", "start edges"},
		"all voters stand here":         {world{regions: three, leader: "c-eu", voters: []string{"c-eu"}}, "no_leader", "start voters in other regions"},
		"it has no voter":               {world{regions: three, leader: "c-us", voters: []string{"c-us"}}, "", ""},
		"is drained already":            {world{regions: three, leader: "c-us", states: map[string]string{"eu": "drained"}, down: []string{"c-us"}}, "", ""},
		"is draining, and could return": {world{regions: []string{"eu", "us"}, leader: "c-us", states: map[string]string{"eu": "draining"}}, "no_majority", ""},
	} {
		r := c.world.view().Region("eu")
		if got := kinds(r); got != c.want || !strings.Contains(fmt.Sprint(r.Obstacles), c.text) {
			t.Errorf("%s: %v, want %q and %q", name, r.Obstacles, c.want, c.text)
		}
	}
}

func TestRegionEmptied(t *testing.T) {
	draining := map[string]string{"eu": "draining"}
	for name, c := range map[string]struct {
		world world
		want  bool
	}{
		"left":                {world{leader: "c-us", states: draining}, true},
		"clients are there":   {world{leader: "c-us", states: draining, clients: map[string]uint32{"eu": 1}}, false},
		"clients elsewhere":   {world{leader: "c-us", states: draining, clients: map[string]uint32{"us": 1}}, true},
		"an edge takes more":  {world{leader: "c-us", states: draining, deaf: true}, false},
		"a leader is there":   {world{leader: "c-eu", states: draining}, false},
		"no leader is known":  {world{states: draining}, false},
		"nobody answers":      {world{leader: "c-us", states: draining, down: []string{"c-eu", "c-us", "c-ap"}}, false},
		"its node is off":     {world{leader: "c-us", states: draining, down: []string{"c-eu"}}, true},
		"it is active":        {world{leader: "c-us"}, false},
		"it is drained since": {world{leader: "c-us", states: map[string]string{"eu": "drained"}}, false},
	} {
		c.world.regions = []string{"eu", "us", "ap"}
		if got := c.world.view().Region("eu").Emptied; got != c.want {
			t.Errorf("%s: Emptied = %t, want %t", name, got, c.want)
		}
	}
}

func TestViewPrefersNewestReplica(t *testing.T) {
	state := &rpc.ControlState{Nodes: []*rpc.Node{{Id: "a", Region: "eu"}, {Id: "b", Region: "us"}, {Id: "old", Region: "eu", Removed: true}}}
	nodeStatus := func(id, leader string, term uint64) *rpc.NodeStatus {
		return &rpc.NodeStatus{Node: &rpc.Node{Id: id}, Shards: []*rpc.ShardStatus{{Shard: 1, Leader: leader, Term: term}}}
	}

	v := region.NewView(state, []*rpc.NodeStatus{nodeStatus("a", "a", 4), nodeStatus("b", "b", 5)})
	if got := v.Shards[0].Leader; got != "b" {
		t.Errorf("leader = %q, want b", got)
	}
	if got := v.Shards[0].Region; got != "us" {
		t.Errorf("leader's region = %q, want us", got)
	}
	for name, want := range map[string]int{"us": 1, "eu": 0} {
		if got := v.Region(name).Leads; got != want {
			t.Errorf("%s leads %d shards, want %d", name, got, want)
		}
	}
	if n := len(v.Region("eu").Nodes); n != 1 {
		t.Errorf("%d nodes in eu: one is removed", n)
	}

	v = region.NewView(state, []*rpc.NodeStatus{nodeStatus("a", "b", 5), nodeStatus("b", "", 5)})
	if v.Shards[0].Leader != "b" {
		t.Error("the answer of a node without a leader was used")
	}
}

func TestEndpointsPreferLoadBalancers(t *testing.T) {
	state := &rpc.ControlState{
		Edges: []*rpc.Edge{
			{Name: "a", Region: "eu", Endpoints: []string{"wss://a"}},
			{Name: "b", Region: "us", Endpoints: []string{"wss://b"}},
			{Name: "b2", Region: "us", Endpoints: []string{"wss://b"}}, // behind the same balancer
			{Name: "c", Region: "us", Endpoints: []string{"wss://c"}, Draining: true},
			{Name: "d", Region: "ap", Endpoints: []string{"wss://d"}, Draining: true},
		},
		Regions: []*rpc.Region{
			{Name: "eu", State: "active", Endpoints: []string{"wss://eu.example.com", "wss://eu2.example.com"}},
			{Name: "none", State: "active", Endpoints: []string{"wss://none.example.com"}},
		},
	}
	dice := rand.New(rand.NewPCG(1, 1))
	for from, want := range map[string]string{
		"eu": "[wss://eu.example.com wss://eu2.example.com wss://b]",
		"us": "[wss://b wss://eu.example.com wss://eu2.example.com]",
	} {
		if got := fmt.Sprint(region.NewView(state, nil).Endpoints(from, dice)); got != want {
			t.Errorf("from %s: %s, want %s", from, got, want)
		}
	}
}

// TestEndpointSelection: in every state of the cluster, clients only get endpoints of
// active regions, unless none of those has an edge. Their own region comes first, and every other one is included.
func TestEndpointSelection(t *testing.T) {
	names := []string{"ap", "eu", "sa", "us"}
	rapid.Check(t, func(t *rapid.T) {
		w := world{regions: names, states: map[string]string{}}
		for _, r := range names {
			w.states[r] = rapid.SampledFrom([]string{"", "active", "draining", "drained", "lost"}).Draw(t, r)
			if rapid.Bool().Draw(t, r+" has no edge") {
				w.noEdge = append(w.noEdge, r)
			}
		}

		hasEdge := func(r string) bool { return !slices.Contains(w.noEdge, r) }
		hasActiveEdge := func(r string) bool { return (w.states[r] == "" || w.states[r] == "active") && hasEdge(r) }
		allAccept := !slices.ContainsFunc(names, hasActiveEdge)
		w.deaf = allAccept // the edges then ignore the state of their region

		from := rapid.SampledFrom(append([]string{"", "moon"}, names...)).Draw(t, "from")
		urls := w.view().Endpoints(from, rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)))
		for _, r := range names {
			open := hasActiveEdge(r) || hasEdge(r) && allAccept
			at := slices.Index(urls, "wss://"+r)
			if listed := at >= 0; listed != open {
				t.Errorf("%s listed in %v = %t, want %t", r, urls, listed, open)
			}
			if wantFirst := open && r == from; wantFirst && at != 0 {
				t.Errorf("the client's own region %s is at index %d of %v, want 0", r, at, urls)
			}
		}
	})
}

func TestLostClientsAreSpread(t *testing.T) {
	w := world{regions: []string{"ap", "eu", "sa", "us"}, states: map[string]string{"eu": "lost"}}
	v, dice, first := w.view(), rand.New(rand.NewPCG(7, 7)), map[string]int{}
	for range 3000 {
		first[v.Endpoints("eu", dice)[0]]++
	}
	for url, n := range first {
		if n < 800 || n > 1200 {
			t.Errorf("%s is first for %d of 3000 clients of a lost region", url, n)
		}
	}
}

// Status asks the operator to drain such a region, if its edge will not come back.
func TestRegionWhoseLastEdgeHasDiedIsKnown(t *testing.T) {
	view := region.NewView(&rpc.ControlState{}, []*rpc.NodeStatus{{LapsedRegions: []string{"ap"}}})

	if view.Region("ap") == nil {
		t.Errorf("got the regions %v, want ap", view.Regions)
	}
}
