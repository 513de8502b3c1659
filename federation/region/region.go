// Package region describes the regions of a cluster: their nodes, edges and leaders,
// the reasons not to drain a region, whether a drain is complete, and the endpoints
// for clients. It only evaluates what core knows, and changes nothing.
package region

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/headroom"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// View is a cluster by regions, at one moment.
type View struct {
	Regions []Region `json:"regions"` // by name
	Shards  []Shard  `json:"shards"`  // by number
}

// Region is a region with its nodes and edges.
type Region struct {
	Name      string     `json:"name"`
	State     string     `json:"state" enum:"state" doc:"active, draining, drained or lost"`
	Since     *time.Time `json:"since,omitempty" doc:"when it entered this state; absent: it was never in another one"`
	Reason    string     `json:"reason,omitempty"`
	Endpoints []string   `json:"endpoints" doc:"client URLs: those of the region's load balancers or, if there are none, those of its edges"`
	Sessions  uint64     `json:"sessions" doc:"clients connected to its edges"`
	Leads     int        `json:"leads" doc:"number of shards whose leader is in this region"`
	Obstacles []Obstacle `json:"obstacles" doc:"reasons not to drain it or switch it off"`
	Failover  Failover   `json:"failover"`
	Emptied   bool       `json:"emptied" doc:"it is draining, and has no clients and leaders left"`
	Nodes     []Node     `json:"nodes"`
	Edges     []Edge     `json:"edges"`

	Rebalancing string `json:"rebalancing" doc:"on, paused, or off while the cluster's level is below 3"`

	balanced bool // Endpoints are those of load balancers
}

// Node is a core node.
type Node struct {
	ID        string `json:"id"`
	Region    string `json:"region"`
	Address   string `json:"address"`
	Version   string `json:"version,omitempty"`
	Reachable bool   `json:"reachable"`
	Voter     bool   `json:"voter"`
	Leads     int    `json:"leads" doc:"number of shards that it leads"`
	Problem   string `json:"problem,omitempty" doc:"why it cannot serve edges well"`
}

// Edge is an edge that is attached to core.
type Edge struct {
	Name      string   `json:"name"`
	Region    string   `json:"region"`
	Endpoints []string `json:"endpoints"`
	Sessions  uint64   `json:"sessions"`
	Draining  bool     `json:"draining,omitempty" doc:"it redirects its clients, because it is stopping or its region is not active"`

	Rebalancing string `json:"rebalancing" doc:"idle; moving: it asks clients to move; waiting: it has too many, and none may be asked; stuck: they do not reach the emptier edges; unavailable: core does not serve it; off"`
}

// Shard is a group of replicas; number 0 is control.
type Shard struct {
	Shard    uint32   `json:"shard" doc:"0: control"`
	Leader   string   `json:"leader" doc:"empty: it has none"`
	Region   string   `json:"region,omitempty" doc:"region of the leader"`
	Voters   []string `json:"voters"`
	Learners []string `json:"learners"`
	Rooms    uint64   `json:"rooms"`

	// placement names the shard's placement if that limits it to some nodes. It is empty for control, and for a shard
	// that every node has.
	placement string
	// working is the result of survey.WorkingVoters.
	working []string
}

// regionsByName contains the regions of a view while it is being built.
type regionsByName map[string]*Region

// getOrAdd returns a region. A new one is active, because nodes and edges may be in a region that has no stored state.
func (regions regionsByName) getOrAdd(state *rpc.ControlState, name string) *Region {
	r := regions[name]
	if r == nil {
		r = &Region{Name: name, State: rpc.RegionActive, Endpoints: []string{}, Obstacles: []Obstacle{}, Nodes: []Node{}, Edges: []Edge{}}
		r.Rebalancing = rebalancing(state, name)
		regions[name] = r
	}
	return r
}

// NewView makes a view from the control state and the responses of the nodes.
func NewView(state *rpc.ControlState, responses []*rpc.NodeStatus) *View {
	regions := regionsByName{}
	for _, stored := range state.GetRegions() {
		r := regions.getOrAdd(state, stored.GetName())
		r.State = stored.GetState()
		r.Reason = stored.GetReason()
		r.Endpoints = append(r.Endpoints, stored.GetEndpoints()...)
		r.balanced = len(r.Endpoints) > 0
		if stored.GetSinceMs() > 0 {
			r.Since = new(time.UnixMilli(stored.GetSinceMs()).UTC())
		}
	}

	regionOf := map[string]string{} // by node id
	for _, n := range state.GetNodes() {
		if !n.GetRemoved() {
			regionOf[n.GetId()] = n.GetRegion()
		}
	}
	shards := shardsOf(state, responses, regionOf)

	for _, n := range state.GetNodes() {
		if n.GetRemoved() {
			continue
		}
		node := newNode(n, responses, shards)
		r := regions.getOrAdd(state, node.Region)
		r.Nodes = append(r.Nodes, node)
		r.Leads += node.Leads
	}

	for _, e := range state.GetEdges() {
		r := regions.getOrAdd(state, e.GetRegion())
		r.Edges = append(r.Edges, Edge{
			Name: e.GetName(), Region: e.GetRegion(), Endpoints: append([]string{}, e.GetEndpoints()...),
			Sessions: uint64(e.GetSessions()), Draining: e.GetDraining(), Rebalancing: strings.ToLower(e.GetLoad().GetState().String()),
		})
		r.Sessions += uint64(e.GetSessions())
	}

	// A region whose last edge has died must stay known, so that an operator can drain it.
	for _, response := range responses {
		for _, name := range response.GetLapsedRegions() {
			regions.getOrAdd(state, name)
		}
	}

	v := &View{Regions: []Region{}, Shards: shards}
	for _, r := range regions {
		slices.SortFunc(r.Nodes, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
		slices.SortStableFunc(r.Edges, func(a, b Edge) int { return cmp.Compare(a.Name, b.Name) })
		if !r.balanced {
			for _, e := range r.Edges {
				r.Endpoints = append(r.Endpoints, e.Endpoints...)
			}
		}
		v.Regions = append(v.Regions, *r)
	}
	slices.SortFunc(v.Regions, func(a, b Region) int { return cmp.Compare(a.Name, b.Name) })

	// These results depend on the other regions, so they need the complete view.
	capacity := headroom.FromStatus(state, responses)
	for i := range v.Regions {
		r := &v.Regions[i]
		r.Obstacles = append(r.Obstacles, v.obstacles(r)...)
		r.Failover = newFailover(capacity.Without(r.Name), r)
		r.Emptied = v.isEmpty(r)
	}
	return v
}

// newNode describes a core node. It is reachable if one of the responses is its own.
func newNode(n *rpc.Node, responses []*rpc.NodeStatus, shards []Shard) Node {
	node := Node{ID: n.GetId(), Region: n.GetRegion(), Address: n.GetAddress(), Version: n.GetVersion(), Voter: n.GetVoter()}
	if i := slices.IndexFunc(responses, func(s *rpc.NodeStatus) bool { return s.GetNode().GetId() == node.ID }); i >= 0 {
		node.Reachable = true
		node.Problem = responses[i].GetProblem()
	}

	for _, s := range shards {
		if s.Leader == node.ID {
			node.Leads++
		}
	}
	return node
}

func rebalancing(state *rpc.ControlState, region string) string {
	switch {
	case state.GetLevel() < rpc.LevelRebalancing:
		return "off"
	case rpc.RegionOf(state, region).GetRebalancingPaused():
		return "paused"
	}
	return "on"
}

// Region returns a region by name; nil if there is none.
func (v *View) Region(name string) *Region {
	i := slices.IndexFunc(v.Regions, func(r Region) bool { return r.Name == name })
	if i < 0 {
		return nil
	}
	return &v.Regions[i]
}

// isEmpty reports whether a draining region has no leaders and no clients left. An
// edge counts until it reports that it redirects its clients, because its number of
// sessions may be out of date before that. If a shard's leader is not known, it may
// still be in the region, unless the shard has no voter there.
func (v *View) isEmpty(r *Region) bool {
	if r.State != rpc.RegionDraining {
		return false
	}

	mayHaveClients := r.Sessions > 0 || r.liveEdges() > 0
	leaderUnknown := len(v.Shards) == 0 || slices.ContainsFunc(v.Shards, func(s Shard) bool { return s.Leader == "" && r.MayLead(s) })
	return !mayHaveClients && r.Leads == 0 && !leaderUnknown
}

// MayLead reports whether a shard's leader can be in the region.
func (r *Region) MayLead(s Shard) bool {
	return s.placement == "" || slices.ContainsFunc(r.Nodes, func(n Node) bool { return slices.Contains(s.Voters, n.ID) })
}

// shardsOf returns the shards with the region from which each is led.
func shardsOf(state *rpc.ControlState, responses []*rpc.NodeStatus, regionOf map[string]string) []Shard {
	shards := []Shard{}
	for _, s := range rpc.AllShards(state, responses) {
		placement := ""
		if p := rpc.PlacementOf(state, s.GetShard()); p.GetVoters() > 0 || len(p.GetRegions()) > 0 {
			placement = p.GetName()
		}
		shards = append(shards, Shard{
			placement: placement,
			working:   survey.WorkingVoters(s, responses),
			Shard:     s.GetShard(), Leader: s.GetLeader(), Region: regionOf[s.GetLeader()], Rooms: s.GetRooms(),
			Voters: append([]string{}, s.GetVoters()...), Learners: append([]string{}, s.GetNonvoters()...),
		})
	}
	return shards
}
