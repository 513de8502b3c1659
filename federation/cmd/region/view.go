package region

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	regions "github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// regionView is a region as this command shows it; its JSON is for scripts.
type regionView struct {
	Region    string     `json:"region"`
	State     string     `json:"state"`
	Since     *time.Time `json:"since,omitempty"`
	Reason    string     `json:"reason,omitempty"`
	Endpoints []string   `json:"endpoints"` // empty: the endpoints of its edges
	Sessions  uint32     `json:"sessions"`
	Leads     []uint32   `json:"leads"` // shards
	Bound     []uint32   `json:"bound"` // the shards in Leads that have no voter in another active region
	Nodes     []nodeView `json:"nodes"`
	Edges     []edgeView `json:"edges"`

	Rebalancing string             `json:"rebalancing"`
	Obstacles   []regions.Obstacle `json:"obstacles"` // reasons not to drain it
	Failover    regions.Failover   `json:"failover"`

	source     service.Region // for changes; set by find
	emptied    bool           // it is draining, and nothing is left
	leaderless int            // shards of the cluster without a known leader, which may be here
}

type nodeView struct {
	Node  string   `json:"node"`
	Votes bool     `json:"votes"`
	Leads []uint32 `json:"leads"`

	problem string // empty: it is healthy
}

type edgeView struct {
	Edge     string `json:"edge"`
	Sessions uint32 `json:"sessions"`
	Draining bool   `json:"draining"` // it redirects its clients

	Rebalancing string `json:"rebalancing"`
}

// viewRegions returns all regions, by name, that have a node, an edge or a state.
func viewRegions(st *rpc.ClusterStatusResponse) []regionView {
	state := st.GetState()
	cluster := regions.NewView(state, st.GetNodes())
	views := make([]regionView, 0, len(cluster.Regions))
	for _, r := range cluster.Regions {
		views = append(views, viewRegion(cluster, state, &r))
	}
	return views
}

func viewRegion(cluster *regions.View, state *rpc.ControlState, r *regions.Region) regionView {
	leaderless := 0
	for _, s := range cluster.Shards {
		if s.Leader == "" && r.MayLead(s) {
			leaderless++
		}
	}

	v := regionView{
		Region: r.Name, State: r.State, Since: r.Since, Reason: r.Reason, Sessions: uint32(r.Sessions),
		Endpoints: append([]string{}, rpc.RegionOf(state, r.Name).GetEndpoints()...),
		Leads:     []uint32{}, Bound: []uint32{}, Nodes: []nodeView{}, Edges: []edgeView{},
		Rebalancing: r.Rebalancing, Obstacles: r.Obstacles, Failover: r.Failover, emptied: r.Emptied, leaderless: leaderless,
	}

	for _, n := range r.Nodes {
		node := nodeView{Node: n.ID, Votes: n.Voter, Leads: []uint32{}, problem: n.Problem}
		if !n.Reachable {
			node.problem = "it cannot be reached"
		}

		for _, s := range cluster.Shards {
			if s.Leader != n.ID {
				continue
			}
			node.Leads = append(node.Leads, s.Shard)
			if !votesElsewhere(state, s.Voters, r.Name) {
				v.Bound = append(v.Bound, s.Shard)
			}
		}
		v.Nodes = append(v.Nodes, node)
		v.Leads = append(v.Leads, node.Leads...)
	}
	for _, e := range r.Edges {
		v.Edges = append(v.Edges, edgeView{Edge: e.Name, Sessions: uint32(e.Sessions), Draining: e.Draining, Rebalancing: e.Rebalancing})
	}

	slices.Sort(v.Leads)
	slices.Sort(v.Bound)
	return v
}

// votesElsewhere reports whether one of the voters is in another active region.
func votesElsewhere(state *rpc.ControlState, voters []string, region string) bool {
	return slices.ContainsFunc(state.GetNodes(), func(n *rpc.Node) bool {
		return slices.Contains(voters, n.GetId()) && n.GetRegion() != region && rpc.InActiveRegion(state, n.GetRegion())
	})
}

func writeRegions(w io.Writer, views []regionView) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "REGION\tSTATE\tSINCE\tNODES\tLEADS\tEDGES\tSESSIONS\tREASON") // Flush returns any error
	for _, v := range views {
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%d\t%d\t%d\t%s\n", operator.Printable(v.Region), v.State, since(v), len(v.Nodes), len(v.Leads),
			len(v.Edges), v.Sessions, cmp.Or(operator.Printable(v.Reason), "-"))
	}
	for _, v := range views {
		if v.Failover.Missing > 0 && len(views) > 1 {
			_, _ = fmt.Fprintf(t, "note: without %s: %s\n", operator.Printable(v.Region), v.Failover.Message)
		}
	}
	return t.Flush()
}

// canLose says whether the cluster could lose the region right now.
func canLose(f regions.Failover) string {
	switch {
	case f.Safe:
		return "yes: " + f.Message
	case f.Missing > 0:
		return "no: " + f.Message
	}
	return "no, because of its obstacles; " + f.Message
}

func since(v regionView) string {
	if v.Since == nil {
		return "-"
	}
	return human.Time(*v.Since)
}

var rebalancingNotes = map[string]string{
	"off":         ", takes no part in rebalancing",
	"unavailable": ", is not served well by core",
	"moving":      ", asks some to move",
	"waiting":     ", has too many, but none can be asked to move now",
	"stuck":       ", has too many, but moved clients do not reach the emptier edges: check the load balancer",
}

func writeRegion(w io.Writer, v regionView) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	row := func(name, format string, args ...any) { _, _ = fmt.Fprintf(t, name+"\t"+format+"\n", args...) } // Flush returns any error
	row("region", "%s", operator.Printable(v.Region))
	row("state", "%s", v.State)
	row("since", "%s", since(v))
	row("reason", "%s", cmp.Or(operator.Printable(v.Reason), "-"))
	row("endpoints", "%s", cmp.Or(operator.Printable(strings.Join(v.Endpoints, " ")), "those of its edges"))
	row("rebalance", "%s", v.Rebalancing)

	for _, n := range v.Nodes {
		votes := "voter"
		if !n.Votes {
			votes = "learner"
		}
		text := fmt.Sprintf("%s, %s, leads %s", n.Node, votes, human.Count(len(n.Leads), "shard", "shards"))
		if n.problem != "" {
			text += "; " + n.problem
		}
		row("node", "%s", operator.Printable(text))
	}
	for _, e := range v.Edges {
		takes := "accepts clients"
		if e.Draining {
			takes = "redirects clients"
		}
		if v.Rebalancing != "off" {
			takes += rebalancingNotes[e.Rebalancing]
		}
		row("edge", "%s, %s, %s", operator.Printable(e.Edge), human.Count(e.Sessions, "session", "sessions"), takes)
	}

	row("can lose", "%s", canLose(v.Failover))
	for _, o := range v.Obstacles {
		row("obstacle", "%s", operator.Printable(o.Message))
	}
	return t.Flush()
}
